package history

import (
	"bytes"
	"encoding/json"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// An erasure takes the data out of the versions that entries refer to. The entries stay, and still
// say who wrote and when. Only an imported entry has a copy of its own.

// imported returns the data of an imported entry, without what was erased.
func imported(r fsm.Reader, o *fsm.Object) ([]byte, error) {
	if !r.Erasing() {
		return o.Data, nil
	}
	var entry struct {
		URI    fsm.Path `json:"uri"`
		Target struct {
			Data struct {
				LastModified fsm.Timestamp `json:"last_modified"`
			} `json:"data"`
			Permissions map[string][]string `json:"permissions"`
		} `json:"target"`
	}
	_ = json.Unmarshal(o.Data, &entry) // a member of another type stays empty
	if erased, err := r.Erased(entry.URI, o.Revision, fsm.NewACL(entry.Target.Permissions)); !erased || err != nil {
		return o.Data, err
	}
	left := appendData([]byte(`{"data":`), &fsm.Object{Path: entry.URI, LastModified: entry.Target.Data.LastModified, Deleted: true})
	value, err := canon.Canonical(append(left, `,"permissions":{}}`...), canon.Limits{})
	return canon.Set(o.Data, target, value), err
}

// Copies implements plugins.Eraser.
func (h *History) Copies(list fsm.Path) bool { return list.ID() == plural && list.Depth() == 3 }

// Erase implements plugins.Eraser. An imported entry is an object, so it has a past of its own.
func (h *History) Erase(r fsm.Reader, row *fsm.Object) ([]fsm.Op, error) {
	if row.Of != nil {
		return nil, nil
	}
	data, err := imported(r, row)
	if err != nil || bytes.Equal(data, row.Data) {
		return nil, err
	}
	return []fsm.Op{
		{Type: fsm.OpPut, Path: row.Path, Data: data, ACL: row.ACL, LastModified: row.LastModified, HasTime: true, Exact: true},
		{Type: fsm.OpErase, Members: []string{string(row.Path)}, Revision: row.Revision + 1},
	}, nil
}
