package jsonpatch

import "quinto/fsm/canon"

// Merge applies a JSON Merge Patch that is an object. It recurses as deep as the patch is nested,
// which the parser of the body bounds.
func Merge(target, patch canon.Value) canon.Value {
	var changes canon.ObjectBuilder
	removed := map[string]bool{}
	old := target.Members()
	patch.Each(func(key string, val canon.Value) bool {
		switch val.Kind() {
		case canon.Null:
			removed[key] = true
		case canon.Object:
			changes.Add(key, Merge(old[key], val))
		default:
			changes.Add(key, val)
		}
		return true
	})
	merged := canon.Merge(target, changes.Value())
	if len(removed) == 0 {
		return merged
	}
	var out canon.ObjectBuilder
	merged.Each(func(key string, val canon.Value) bool {
		if !removed[key] {
			out.Add(key, val)
		}
		return true
	})
	return out.Value()
}
