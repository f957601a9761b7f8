package plan

import (
	"bytes"
	"slices"

	"quinto/fsm"
)

// An editor has record:write on a collection. He can change the data of its records, and no permissions.

// collectionAt is the place of the collection in the path of a record.
const collectionAt = 1

// asEditor returns the way to be allowed a write as an editor. Only records have one.
func (a *access) asEditor() []pathGrant {
	if a.Kind.Name != "record" {
		return nil
	}
	return []pathGrant{{collectionAt, fsm.RecordWrite}}
}

// onlyEdits reports whether the sender is an editor who may not write the record otherwise.
func (w *write) onlyEdits() (bool, error) {
	if w.Kind.Name != "record" {
		return false, nil
	}
	collection, err := w.load(collectionAt)
	if err != nil || !bytes.Contains(collection.ACL, []byte(fsm.RecordWrite)) || !w.who.May(collection.ACL, fsm.RecordWrite) {
		return false, err
	}
	writes, err := w.allowed(w.toWrite())
	return !writes, err
}

// checkEditor refuses the permissions that an editor sends. It does not compare them with those of the
// record, which he cannot see.
func (w *write) checkEditor() error {
	if len(w.sent.permissions) == 0 {
		return nil
	}
	if !w.current.Exists() {
		ways, required := w.toCreate()
		creates, err := w.allowed(slices.DeleteFunc(ways, func(g pathGrant) bool { return g.permission == fsm.RecordWrite }), required)
		if creates || err != nil || len(fsm.NewACL(w.sent.permissions)) == 0 {
			return err
		}
	}
	return forbidden("With record:write you can change the data of records, but not their permissions.")
}
