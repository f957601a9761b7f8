package expr

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/interpreter"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/defaults"
)

// Limits for all expressions that run in one Scope.
const (
	MaxSteps = 10_000  // in CEL's units of cost: about one for each name and operator that is evaluated
	MaxBytes = 4 << 20 // of operands and results, see sizeOf
	MaxGets  = 5       // different records
)

// stepWork is what fsm.Work is charged for a step.
const stepWork = 256

// The errors for these limits. They quote nothing.
const (
	ErrCost = Error("it costs more than the limit allows")
	ErrGets = Error("get() reads more than five records")
)

// Scope is what expressions see of one write of a record. It is for one goroutine.
type Scope struct {
	// Change has the sender, the path and the state.
	Change *plugins.Change
	// Old and New are the data. nil is null. They must not change after the first Eval.
	Old, New canon.Value
	// Now is the time, in ms.
	Now fsm.Timestamp

	old, new, changed ref.Val // nil: not needed yet
	got               map[fsm.Path]ref.Val
	steps, bytes      int
	err               error // no operator can swallow this one, as || does with others
}

// Eval returns the result as JSON. The error is an Error, which can quote what the expression has read,
// or that of the state.
func (s *Scope) Eval(p *Program) (canon.Value, error) {
	if s.err != nil {
		return nil, s.err
	}
	result, details, err := p.program.Eval(activation{s: s})
	steps := 1
	if cost := details.ActualCost(); cost != nil {
		steps += int(min(*cost, MaxSteps))
	}
	s.err = cmp.Or(s.err, s.Change.Work.Spend(steps*stepWork))
	if s.steps += steps; s.steps > MaxSteps {
		s.err = cmp.Or[error](s.err, ErrCost)
	}
	if err != nil {
		return nil, cmp.Or[error](s.err, Error(plainer.Replace(fmt.Sprintf("%.200s", err))))
	}
	if !s.spend(result, 1) {
		return nil, s.err
	}
	return toJSON(result)
}

// plainer takes out of CEL's errors what the author has not written.
var plainer = strings.NewReplacer("member(null_type, ", "member(", "get(null_type, ", "get(", "internal error: runtime error: ", "")

// spend charges for weight times the size of a value, and reports whether the work can go on.
func (s *Scope) spend(v ref.Val, weight int) bool {
	if s.err != nil {
		return false
	}
	size := sizeOf(v, 0)
	if weight > 0 {
		size = weight * sizeOf(v, (MaxBytes-s.bytes)/weight)
	}
	if s.bytes += size; s.bytes > MaxBytes {
		s.err = ErrCost
	}
	s.err = cmp.Or(s.Change.Work.Spend(size), s.err)
	return s.err == nil
}

// activation gives CEL the variables of a Scope. It is also the value of scopeName.
type activation struct {
	types.Null
	s *Scope
}

// Parent implements interpreter.Activation.
func (activation) Parent() interpreter.Activation { return nil }

// ResolveName implements interpreter.Activation.
func (a activation) ResolveName(name string) (any, bool) {
	s, c := a.s, a.s.Change
	switch name {
	case scopeName:
		return a, true
	case "user":
		if c.UserID == "" {
			return types.NullValue, true
		}
		return types.String(c.UserID), true
	case "id":
		return types.String(c.Path.ID()), true
	case "now":
		return types.Int(s.Now), true
	case "shares":
		return types.Bool(c.Shares), true
	case "old":
		return once(&s.old, func() ref.Val { return s.record(c.Path, s.Old) }), true
	case "new":
		return once(&s.new, func() ref.Val { return s.record(c.Path, s.New) }), true
	case "changed":
		return once(&s.changed, s.changedFields), true
	}
	return nil, false
}

func once(v *ref.Val, compute func() ref.Val) ref.Val {
	if *v == nil {
		*v = compute()
	}
	return *v
}

func (s *Scope) record(at fsm.Path, data canon.Value) ref.Val {
	if data == nil {
		return types.NullValue
	}
	fields := s.fields(data)
	fields["id"] = types.String(at.ID())
	return types.NewStringInterfaceMap(types.DefaultTypeAdapter, fields)
}

func (s *Scope) changedFields() ref.Val {
	differing := map[string]canon.Value{}
	maps.Insert(differing, s.Old.Each)
	for name, value := range s.New.Each {
		if old, had := differing[name]; had && canon.Equal(old, value) {
			delete(differing, name)
		} else {
			differing[name] = value
		}
	}
	s.err = cmp.Or(s.err, s.Change.Work.Spend(len(s.Old)+len(s.New)))
	return types.NewStringList(types.DefaultTypeAdapter, slices.Sorted(maps.Keys(differing)))
}

// inBucket returns the path below the record's bucket with these segments, or "" if one is no id.
func (s *Scope) inBucket(segments ...string) fsm.Path {
	at, _ := fsm.Scopes(s.Change.Path)
	for _, segment := range segments {
		if len(segment) > fsm.MaxPathBytes || strings.Contains(segment, "/") {
			return ""
		}
		at = at.Child(segment)
	}
	return at
}

// CEL has checked the types of the arguments of these functions.

func spend(args ...ref.Val) ref.Val {
	if s := args[0].(activation).s; !s.spend(args[1], int(args[2].(types.Int))) {
		return types.WrapErr(s.err)
	}
	return args[1]
}

// groupSteps is the cost of member(), which can read a group.
const groupSteps = 50

func member(scope, group ref.Val) ref.Val {
	s := scope.(activation).s
	if s.steps += groupSteps; s.steps > MaxSteps {
		return types.WrapErr(ErrCost)
	}
	at := s.inBucket("groups", string(group.(types.String)))
	return types.Bool(at.IsObject() && s.Change.Is(string(at)))
}

func get(args ...ref.Val) ref.Val {
	s := args[0].(activation).s
	at := s.inBucket("collections", string(args[1].(types.String)), "records", string(args[2].(types.String)))
	if known, ok := s.got[at]; ok {
		return known
	}
	if len(s.got) == MaxGets {
		s.err = cmp.Or[error](s.err, ErrGets)
		return types.WrapErr(s.err)
	}
	o, err := s.Change.View.Get(at)
	if s.err = cmp.Or(s.err, err); s.got == nil {
		s.got = map[fsm.Path]ref.Val{}
	}
	if s.got[at] = types.NullValue; o.Exists() {
		data, err := defaults.Of(s.Change.View, at, o.Data)
		s.err = cmp.Or(s.err, err)
		s.got[at] = s.record(at, data)
	}
	return s.got[at]
}
