// Package jsonschema validates JSON with JSON Schemas of the drafts 4, 6, 7, 2019-09 and
// 2020-12, like Python's jsonschema, which Kinto uses: it reports the same one of several
// faults, in the same words. What Python does not limit is limited here: references are never
// fetched, patterns are RE2, and a validation takes a bounded number of steps. docs/adr says
// why this is not a library. Its API is not stable.
package jsonschema

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"quinto/fsm/canon"
)

// Limits of one schema and of one validation.
const (
	// MaxValues bounds the number of values in a schema, and in the JSON that is validated.
	MaxValues = 200_000
	// MaxDepth bounds how deeply schemas are nested when they are applied, including
	// references.
	MaxDepth = 1500
	// MaxSteps bounds the work of a validation. A step takes about 100 ns.
	MaxSteps = 1_000_000
	// stepsPerValue is added to MaxSteps for each value of the schema or the instance.
	stepsPerValue = 100
	// MaxPatternSize bounds all patterns of a schema together, in RE2 instructions.
	MaxPatternSize = 50_000
	// MaxMessageBytes bounds the length of a message.
	MaxMessageBytes = 8 << 10
)

// Unresolvable is the error for a reference to something that the schema does not contain. Its
// text is that of Python's referencing.
type Unresolvable struct{ text string }

// Error implements error.
func (u *Unresolvable) Error() string { return shorten(u.text) }

// Unusable is the error for a schema that cannot validate anything: it breaks the rules of its
// draft, needs something that RE2 does not support, or exceeds a limit.
type Unusable struct{ text string }

// Error implements error.
func (u *Unusable) Error() string { return shorten(u.text) }

// Fault says why a value is not valid. It is the first fault that Python finds.
type Fault struct {
	// Field is what Kinto names: the last step of the path to the faulty value, otherwise the
	// last part of the keyword's value, otherwise the keyword. It is a JSON value.
	Field canon.Value
	// Message is Python's message.
	Message string
}

// Schema is a compiled schema. Several goroutines may use it at once.
type Schema struct {
	root     *node
	size     int
	at       place
	registry *registry
	patterns map[string]*pattern
}

// Size returns the number of values in the schema plus the instructions of its patterns, as a
// measure of its memory.
func (s *Schema) Size() int { return s.size }

// CheckDefinition validates a schema with the meta-schema of draft 7. It returns "", or what is
// wrong, as in Kinto's 400 answer: the last step of the path to the faulty value, and Python's
// message. With usable, a pattern that RE2 does not support is a fault too. v must be an
// object. The error is *Unusable.
func CheckDefinition(v canon.Value, usable bool) (string, error) {
	root, size, err := tree(v)
	if err != nil {
		return "", &Unusable{"The schema has " + err.Error()}
	}
	f, err := checkAgainst(draft07, root, size, usable)
	if f == nil || err != nil {
		return "", err
	}
	at := f.step
	text := at.name
	if at.index {
		text = strconv.Itoa(at.n)
	}
	return shorten(text + f.message), nil
}

// checkAgainst validates a schema with the meta-schema of a draft.
func checkAgainst(d *draft, root *node, size int, usable bool) (*fault, error) {
	metas, err := metaSchemas()
	if err != nil {
		return nil, err
	}
	r := &run{registry: metas, steps: MaxSteps + size*stepsPerValue, formats: true, usable: usable}
	f := r.descend(root, metas.resource(d.uri), place{base: d.uri, draft: d}, step{}, step{})
	if r.stop != nil {
		return nil, r.stop
	}
	return f, nil
}

// Compile prepares a schema for Validate. Its draft is the one that $schema names, or otherwise
// 2020-12, as in Python's jsonschema. The error is *Unusable.
func Compile(v canon.Value) (*Schema, error) {
	root, size, err := tree(v)
	if err != nil {
		return nil, &Unusable{"The schema has " + err.Error()}
	}
	if name := root.get("$schema"); name.is(canon.String) && strings.TrimSuffix(name.text, "#") == draft03 {
		return nil, &Unusable{"JSON Schema draft 3 is not supported"}
	}
	d := draftOf(root, draft2020)
	f, err := checkAgainst(d, root, size, false)
	if err != nil {
		return nil, err
	}
	if f != nil {
		return nil, &Unusable{"The schema is not valid by " + d.uri + ": " + f.message}
	}
	metas, err := metaSchemas()
	if err != nil {
		return nil, err
	}
	s := &Schema{root: root, size: size, registry: newRegistry(metas), patterns: map[string]*pattern{}}
	s.at = place{base: s.registry.add(root, d), draft: d}
	left := MaxPatternSize
	s.collect(root, &left)
	s.size += MaxPatternSize - max(left, 0)
	return s, nil
}

// Validate returns why v is not valid, or nil if it is. After an error, which is *Unresolvable
// or *Unusable, it is not known whether v is valid. spend, unless nil, is called now and then
// with the number of steps that were taken. If it returns an error, the validation ends with
// it.
func (s *Schema) Validate(v canon.Value, spend func(steps int) error) (*Fault, error) {
	instance, size, err := tree(v)
	if err != nil {
		return nil, &Unusable{"The object has " + err.Error()}
	}
	r := &run{registry: s.registry, patterns: s.patterns, steps: MaxSteps + size*stepsPerValue, ask: spend}
	f := r.apply(instance, s.root, s.at, step{}, step{})
	if r.stop != nil {
		return nil, r.stop
	}
	if f == nil {
		return nil, nil
	}
	return &Fault{Field: f.field(), Message: shorten(f.message)}, nil
}

func shorten(s string) string {
	if len(s) <= MaxMessageBytes {
		return s
	}
	return strings.ToValidUTF8(s[:MaxMessageBytes], "") + "…"
}

// run is one validation.
type run struct {
	registry *registry
	patterns map[string]*pattern // of the schema; nil: they are compiled when needed
	steps    int                 // steps that are left
	ask      func(int) error     // the spend of Validate
	taken    int                 // steps since the last call of ask
	depth    int
	quiet    int   // above 0, it only matters whether there is a fault, not which one
	formats  bool  // check the format "regex", as the meta-schemas demand
	usable   bool  // with formats: RE2 must support the pattern
	stop     error // ends the run without a result
}

// stepsPerAsk is how many steps a run takes between two calls of ask.
const stepsPerAsk = 1000

// spend takes n steps, and returns false if that stops the run.
func (r *run) spend(n int) bool {
	if r.taken += n; r.taken >= stepsPerAsk && r.ask != nil && r.stop == nil {
		r.stop, r.taken = r.ask(r.taken), 0
	}
	if r.steps -= n; r.steps < 0 && r.stop == nil {
		r.stop = &Unusable{fmt.Sprintf("The validation takes more than %d steps", MaxSteps)}
	}
	return r.stop == nil
}

// halt stops the run with err, which must be *Unresolvable or *Unusable.
func (r *run) halt(err error) *fault {
	if r.stop == nil {
		r.stop = err
	}
	return nil
}

// fail returns a fault. It only makes the message if that may be shown.
func (r *run) fail(message func() string) *fault {
	if r.quiet > 0 {
		return &fault{}
	}
	return &fault{message: message()}
}

// fails is fail with a message that begins with a value.
func (r *run) fails(v *node, does string) *fault {
	return r.fail(func() string { return v.repr() + " " + does })
}

// step is one step of a path: a member or an index. The zero step means that there is none.
type step struct {
	set, index bool
	name       string
	n          int
}

func member(name string) step { return step{set: true, name: name} }
func element(n int) step      { return step{set: true, index: true, n: n} }

func (s step) value() canon.Value {
	if s.index {
		return strconv.AppendInt(nil, int64(s.n), 10)
	}
	return canon.AppendString(nil, s.name)
}

// fault is a Fault that is not complete yet.
type fault struct {
	message string
	known   bool  // demand is set, also if it is nil
	demand  *node // value of the keyword; nil for the schema false
	step    step  // deepest step in the instance
	rule    step  // deepest step in the schema
}

// field returns the name that Kinto gives a fault (validate_schema). For a number or an object,
// Kinto would ask for its last element and answer 500; here the result is the keyword.
func (f *fault) field() canon.Value {
	if f.step.set {
		return f.step.value()
	}
	if f.demand.truthy() {
		switch f.demand.kind {
		case canon.String:
			letters := []rune(f.demand.text)
			return canon.AppendString(nil, string(letters[len(letters)-1]))
		case canon.Array:
			return f.demand.elems[len(f.demand.elems)-1].val
		}
	}
	if f.rule.set {
		return f.rule.value()
	}
	return canon.Value(`"schema"`)
}

// valid reports whether instance is valid, without a message.
func (r *run) valid(instance, schema *node, at place) bool {
	r.quiet++
	f := r.descend(instance, schema, at, step{}, step{})
	r.quiet--
	return f == nil
}

// descend applies a schema that is inside the schema at place at.
func (r *run) descend(instance, schema *node, at place, to, rule step) *fault {
	if schema.is(canon.Object) {
		at = at.into(schema)
	}
	return r.apply(instance, schema, at, to, rule)
}

// errNoSchema: a reference leads to something that is not a schema.
var errNoSchema = errors.New("a reference leads to a value that is no schema")

// apply applies schema, which is at place at, to instance. to and rule are the last steps on
// the way to instance and to schema.
func (r *run) apply(instance, schema *node, at place, to, rule step) *fault {
	switch {
	case schema.isTrue(), !r.spend(1):
		return nil
	case schema.isFalse():
		f := r.fail(func() string { return "False schema does not allow " + instance.repr() })
		f.known = true
		return f
	case !schema.is(canon.Object):
		return r.halt(&Unusable{errNoSchema.Error()})
	case r.depth >= MaxDepth:
		return r.halt(&Unusable{fmt.Sprintf("Schemas apply inside each other to a depth of more than %d", MaxDepth)})
	}
	r.depth++
	defer func() { r.depth-- }()
	keys := schema.keys
	if ref := schema.get("$ref"); ref != nil && at.draft.legacy && ref.kind != canon.Null {
		keys = []string{"$ref"}
	}
	for _, key := range keys {
		apply := at.draft.keywords[key]
		if apply == nil {
			continue
		}
		demand := schema.members[key]
		f := apply(r, demand, instance, schema, at)
		if r.stop != nil {
			return nil
		}
		if f == nil {
			continue
		}
		if !f.known {
			f.known, f.demand = true, demand
		}
		if key != "if" && key != "$ref" && !f.rule.set {
			f.rule = member(key)
		}
		if !f.step.set {
			f.step = to
		}
		if !f.rule.set {
			f.rule = rule
		}
		return f
	}
	return nil
}
