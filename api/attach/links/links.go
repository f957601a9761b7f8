// Package links ties files to records. It has the Rules for their names and locations, and the system
// rows below /files (docs/adr/0020-rows-of-files.md). Those make no events, name no principal, and no
// URL leads to them.
//
//	/files/locations/entries/H(location)      the file at a location
//	/files/H(collection)/attachments/H(id)    the file of a record: the same row again
//	/files/small/bytes/NAME                   the bytes of a small file
//	/files/usage/H(account)/…                 bytes that a user or a bucket has: see Account
//	/files/uploads/H(user)/H(record)          an unfinished upload: see Resumable and Piece
//
// A file has to exist for as long as it has the first row. Without the second it is an old file
// that is kept. Its API is not stable.
package links

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"quinto/fsm"
)

const (
	// Root is above all rows.
	Root fsm.Path = "/files"
	// Locations is the list with a row for each file. Rows are never changed, and a new one is later
	// than all others.
	Locations = Root + "/locations/entries"

	// PrivateSetting is the replicated setting that exists while files are private.
	PrivateSetting = "need/private-files"

	// ImportedUser has the quota for files from Kinto, which does not say who uploaded them. Nobody can
	// have this id, because it names no policy.
	ImportedUser = "imported"

	// recordsList ends the lists with the rows of records. /__counters__ counts lists by this name.
	recordsList = "attachments"
)

// Row describes a file. It is stored as JSON: the names are permanent.
type Row struct {
	Location string   `json:"location"` // without base_url, not escaped: "b/c/0957cbd5.jpg"
	File     string   `json:"file"`     // its name in the store
	Size     int64    `json:"size"`     // bytes
	Type     string   `json:"type"`     // media type, with the charset of a text; "": the upload had none
	Filename string   `json:"filename"` // as the client called it
	Record   fsm.Path `json:"record"`
	User     string   `json:"user"`  // whose quota it counts for; "": anonymous users together
	Small    bool     `json:"small"` // its bytes are in the state, and in no store

	// Content has the bytes of a Small file for Link, and after ReadContent.
	Content string `json:"-"`
	// Private is set for a download: it needs the right to read the record.
	Private bool `json:"-"`
	// Published is set for a download if anybody can read a copy of the record.
	Published bool `json:"-"`

	revision fsm.Revision // that stored it
}

// digest makes a segment of a path from any text.
func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}

func locationPath(location string) fsm.Path { return Locations.Child(digest(location)) }

func listOf(collection fsm.Path) fsm.Path {
	return Root.Child(digest(string(collection))).Child(recordsList)
}

func recordPath(record fsm.Path) fsm.Path { return listOf(record.Parent()).Child(digest(record.ID())) }

func decode(o *fsm.Object) (*Row, error) {
	row := &Row{revision: o.Revision}
	if err := json.Unmarshal(o.Data, row); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", fsm.ErrCorrupt, o.Path, err)
	}
	return row, nil
}

func get(r fsm.Reader, p fsm.Path) (*Row, error) {
	o, err := r.Get(p)
	if err != nil || !o.Exists() {
		return nil, err
	}
	return decode(&o)
}

// At returns the file at a location; nil: there is none. It may be Abandoned.
func At(r fsm.Reader, location string) (*Row, error) { return get(r, locationPath(location)) }

// Of returns the file of a record; nil: there is none. It may be Abandoned.
func Of(r fsm.Reader, record fsm.Path) (*Row, error) { return get(r, recordPath(record)) }

// AnyIn reports whether a record of a collection may have a file. It reads one cached row.
func AnyIn(r fsm.Reader, collection fsm.Path) (bool, error) {
	l, err := r.List(listOf(collection))
	return l.Count > 0, err
}

// State says how a file is related to its record.
type State int

// The states of a file.
const (
	Attached  State = iota // it is the file of its record
	Kept                   // it was replaced or removed, and stays because of keep_old_files or Copies
	Abandoned              // its record was deleted with a tree, and Sweep has not come by yet
)

// State returns the state of a row that was read from r.
func (row *Row) State(r fsm.Reader) (State, error) {
	if row.Record == "" { // a Piece
		return Kept, nil
	}
	current, err := Of(r, row.Record)
	if err != nil || current == nil || current.Location != row.Location {
		return Kept, err
	}
	if same, err := row.SameCollection(r); !same {
		return Abandoned, err
	}
	if o, err := r.Get(row.Record); err != nil || !o.Exists() {
		return Abandoned, err
	}
	return Attached, nil
}

// SameCollection reports whether the collection that got the file still exists. One that was created
// again with the same name is another one.
func (row *Row) SameCollection(r fsm.Reader) (bool, error) {
	l, err := r.List(row.Record.List())
	return err == nil && l.ExistedAt(row.revision), err
}

// Each calls f for every file that has to exist, in any State, the oldest first, until f returns
// false.
func Each(r fsm.Reader, f func(*Row) bool) error {
	_, err := scan(r, Locations, 0, f)
	return err
}

// scan calls f for the rows of a list after a time, and returns the time of the last one.
func scan(r fsm.Reader, list fsm.Path, after fsm.Timestamp, f func(*Row) bool) (fsm.Timestamp, error) {
	var bad error
	err := r.Scan(list, fsm.ScanOptions{Start: &fsm.Position{LastModified: after + 1}, Borrow: true}, func(o *fsm.Object) bool {
		var row *Row
		if row, bad = decode(o); bad != nil {
			return false
		}
		after = o.LastModified
		return f(row)
	})
	return after, errors.Join(err, bad)
}

// Lists are the lists whose rows name files. A row gets its time from its list.
var Lists = []fsm.Path{Locations}

// Live returns the files that have to be in the store because of a row of one of Lists. The error is
// fsm.ErrCorrupt.
func Live(o *fsm.Object) ([]*Row, error) {
	row, err := decode(o)
	if err != nil || row.Small {
		return nil, err
	}
	return []*Row{row}, nil
}

// Named returns the files of the store that a transaction links, if it is applied. The error is fsm.ErrCorrupt.
func Named(t *fsm.Txn) (rows []*Row, err error) {
	for i := range t.Ops {
		if op := &t.Ops[i]; op.Type == fsm.OpPutSystemRow && op.Path.List() == Locations {
			live, err := Live(&fsm.Object{Path: op.Path, Data: op.Data})
			if err != nil {
				return nil, err
			}
			rows = append(rows, live...)
		}
	}
	return rows, nil
}
