package expr

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"

	"quinto/fsm/canon"
)

// valueBytes is what a value costs besides its text.
const valueBytes = 64

// fromJSON returns a value for CEL. Whole numbers are ints, however they are written, because
// JavaScript cannot tell 2.0 from 2.
func (s *Scope) fromJSON(v canon.Value) ref.Val {
	if s.err = cmp.Or(s.err, s.Change.Work.Spend(valueBytes+len(v))); s.err != nil {
		return types.NullValue
	}
	switch v.Kind() {
	case canon.Bool:
		b, _ := v.Bool()
		return types.Bool(b)
	case canon.String:
		text, _ := v.String()
		return types.String(text)
	case canon.Number:
		if n, fits := v.Int(); fits {
			return types.Int(n)
		}
		f, _ := v.Float()
		if isWhole(f) {
			return types.Int(f)
		}
		return types.Double(f)
	case canon.Array:
		var all []ref.Val
		for e := range v.Elements {
			all = append(all, s.fromJSON(e))
		}
		return types.NewRefValList(types.DefaultTypeAdapter, all)
	case canon.Object:
		return types.NewStringInterfaceMap(types.DefaultTypeAdapter, s.fields(v))
	}
	return types.NullValue
}

func isWhole(f float64) bool { return f == math.Trunc(f) && math.Abs(f) <= canon.MaxExact }

func (s *Scope) fields(object canon.Value) map[string]any {
	all := map[string]any{}
	for name, value := range object.Each {
		all[name] = s.fromJSON(value)
	}
	return all
}

// sizeOf returns the bytes of a value with all that is in it. It stops counting above most, because a
// list can hold the same list many times.
func sizeOf(v ref.Val, most int) int {
	size := valueBytes
	switch v := v.(type) {
	case types.String:
		size += len(v)
	case types.Bytes:
		size += len(v)
	case *types.Optional:
		if v.HasValue() {
			size += sizeOf(v.GetValue(), most-size)
		}
	case traits.Iterable:
		if size > most { // an iterator copies the keys of a map
			break
		}
		for it := v.Iterator(); size <= most && it.HasNext() == types.True; {
			e := it.Next()
			size += sizeOf(e, most-size)
			if m, ok := v.(traits.Mapper); ok {
				size += sizeOf(m.Get(e), most-size)
			}
		}
	}
	return size
}

// toJSON returns the JSON of a result. CEL's own conversion would turn large ints into texts.
func toJSON(v ref.Val) (canon.Value, error) {
	switch v := v.(type) {
	case types.Null:
		return canon.Value("null"), nil
	case types.Bool:
		return strconv.AppendBool(nil, bool(v)), nil
	case types.Int:
		return strconv.AppendInt(nil, int64(v), 10), nil
	case types.Double:
		switch f := float64(v); {
		case isWhole(f):
			return toJSON(types.Int(f))
		case !math.IsNaN(f) && !math.IsInf(f, 0):
			return canon.AppendFloat(nil, f), nil
		}
	case types.String:
		return canon.AppendString(nil, strings.ToValidUTF8(string(v), "\ufffd")), nil
	case traits.Lister:
		var all canon.ArrayBuilder
		for it := v.Iterator(); it.HasNext() == types.True; {
			e, err := toJSON(it.Next())
			if err != nil {
				return nil, err
			}
			all.Add(e)
		}
		return all.Value(), nil
	case traits.Mapper:
		return mapToJSON(v)
	}
	return nil, Error("JSON cannot hold this result of the type " + v.Type().TypeName())
}

func mapToJSON(m traits.Mapper) (_ canon.Value, err error) {
	members := map[string]canon.Value{}
	for it := m.Iterator(); it.HasNext() == types.True; {
		key, ok := it.Next().(types.String)
		if !ok {
			return nil, Error("the keys of a map must be texts")
		}
		if members[string(key)], err = toJSON(m.Get(key)); err != nil {
			return nil, err
		}
	}
	var all canon.ObjectBuilder
	for _, key := range slices.Sorted(maps.Keys(members)) {
		all.Add(key, members[key])
	}
	return all.Value(), nil
}
