// Package importexport imports and exports data: from any Kinto server over HTTP, from Kinto's
// PostgreSQL tables, and from and to a file of JSON lines.
//
// A source returns items: objects, tombstones and the timestamps of lists. Parents come before
// their content, and each list is in the order of last_modified. Plan turns items into log
// operations on a node. Run does the import and checks the result. Clients can go on from their
// last `_since`, because ids, last_modified, tombstones and the timestamps of lists stay the
// same. Each object keeps its origin, so that a further import reads only what has changed, and
// removes what the source no longer has. Its API is not stable.
package importexport

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// Item is one line of an export: an object, a tombstone, or, with List, the timestamp of the
// list at Path. With File it is a file of the record at Path. These come last.
type Item struct {
	Path         fsm.Path            `json:"path"`
	LastModified fsm.Timestamp       `json:"last_modified"` // ms; for a list, 0 means that it has none yet
	List         bool                `json:"list,omitempty"`
	Deleted      bool                `json:"deleted,omitempty"`
	Data         json.RawMessage     `json:"data,omitempty"` // without id and last_modified
	Permissions  map[string][]string `json:"permissions,omitempty"`
	File         *Attachment         `json:"file,omitempty"`
	// Version changes with the object or its permissions in Kinto. An export has one only in a
	// frozen bucket: the revision of a record, and for the bucket that of its freeze.
	Version uint64 `json:"version,omitempty"`
	// Warnings say what a move leaves behind.
	Warnings []string `json:"warnings,omitempty"`
	// Revision is that of the write in this cluster. Only the answer to a Survey has it.
	Revision fsm.Revision `json:"revision,omitempty"`
	// Gone says that the source has neither the object nor a tombstone any more. No source returns it.
	Gone bool `json:"gone,omitempty"`
	// Refused says why a source could not read the object. It is only for the report.
	Refused string `json:"-"`

	written  fsm.Revision // in the state that is exported
	skipped  bool         // the cluster has this Version, so the source has not read the object
	onlyFile bool         // the record is only returned for its file, and may come again
	part     *part        // with List: the source has skipped objects
}

// part describes a list that a source has not read completely.
type part struct {
	sum     Sum    // of the whole list
	read    []Span // in which the source has returned all that it has
	checked bool   // the inventory was refreshed after the last object
}

// list returns the list that an item belongs to.
func (i *Item) list() fsm.Path {
	if i.List {
		return i.Path
	}
	return i.Path.List()
}

// errNoObject is the reason to refuse data that are not a JSON object.
var errNoObject = errors.New("the data is not a JSON object")

// canonical returns the data as they are stored.
func (i *Item) canonical(lim canon.Limits) (canon.Value, error) {
	data, err := canon.Canonical(i.Data, lim)
	if err != nil {
		return nil, err
	}
	v := canon.Value(data)
	if v.Kind() != canon.Object {
		return nil, errNoObject
	}
	return canon.Delete(canon.Delete(v, "id"), "last_modified"), nil
}

// Digest summarizes the content of a list. It does not depend on the order in which the list
// was read.
type Digest struct {
	Objects    int64         `json:"objects"`
	Tombstones int64         `json:"tombstones"`
	Sum        [4]uint64     `json:"sum"` // sum of the objects' SHA-256
	Timestamp  fsm.Timestamp `json:"timestamp"`
}

// add counts one object or tombstone, with its data as they are stored.
func (d *Digest) add(path fsm.Path, modified fsm.Timestamp, deleted bool, data []byte, acl fsm.ACL) {
	if deleted {
		d.Tombstones++
	} else {
		d.Objects++
	}
	h := sha256.New()
	var n [8]byte
	for _, part := range [][]byte{[]byte(path), data, acl} {
		binary.BigEndian.PutUint64(n[:], uint64(len(part)))
		h.Write(n[:])
		h.Write(part)
	}
	binary.BigEndian.PutUint64(n[:], uint64(modified))
	h.Write(n[:])
	if deleted {
		h.Write([]byte{1})
	}
	sum := h.Sum(nil)
	for i := range d.Sum {
		d.Sum[i] += binary.BigEndian.Uint64(sum[8*i:])
	}
}

// addItem counts an item. It returns false if its data cannot be stored.
func (d *Digest) addItem(i *Item, lim canon.Limits) bool {
	if i.Deleted {
		d.add(i.Path, i.LastModified, true, nil, nil)
		return true
	}
	data, err := i.canonical(lim)
	if err == nil {
		d.add(i.Path, i.LastModified, false, data, fsm.NewACL(i.Permissions))
	}
	return err == nil
}

// Selection lists the buckets to import or export. Empty means everything, including accounts.
type Selection []string

// Check returns an error that names the first bucket which v does not have, or the error of v.
func (s Selection) Check(v *fsm.View) error {
	for _, b := range s {
		if o, err := v.Get(fsm.Path("/buckets/" + b)); err != nil {
			return err
		} else if !o.Exists() || strings.Contains(b, "/") {
			return fmt.Errorf("at revision %d there is no bucket %q", v.Revision(), b)
		}
	}
	return nil
}

// Wants reports whether the object or list at path belongs to the selection.
func (s Selection) Wants(path fsm.Path) bool {
	if len(s) == 0 {
		return true
	}
	rest, ok := strings.CutPrefix(string(path), "/buckets/")
	if !ok {
		return false
	}
	bucket, _, _ := strings.Cut(rest, "/")
	return slices.Contains(s, bucket)
}

// refusal is an error that concerns one object only.
type refusal struct{ text string }

// Error returns the reason.
func (r refusal) Error() string { return r.text }

func refusef(format string, args ...any) error { return refusal{fmt.Sprintf(format, args...)} }
