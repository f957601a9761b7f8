package links

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"quinto/fsm"
	"quinto/fsm/canon"
)

const (
	// resumables has a list for each user, with at most one row for each record.
	resumables = Root + "/uploads"
	// ResumableTime is how long a Resumable is kept after its last change, in ms.
	ResumableTime = 24 * 60 * 60 * 1000
)

// Resumable is a file that arrives in pieces. All its bytes count for the quotas from the start. It
// is stored as JSON: the names are permanent.
type Resumable struct {
	ID       string        `json:"upload"` // random; a segment of a path
	Record   fsm.Path      `json:"record"`
	User     string        `json:"user"`
	Metadata string        `json:"metadata"` // the client's header Upload-Metadata
	Size     int64         `json:"size"`     // bytes of the whole file
	Offset   int64         `json:"offset"`   // bytes that have arrived
	Pieces   int           `json:"pieces"`
	Joins    int           `json:"joins"` // how often a node has begun to make one file of the pieces
	Until    fsm.Timestamp `json:"until"`
}

// Piece is a part of a Resumable. It may overlap those before it. Its row is in Locations, so it is
// kept, repaired and backed up like any file. As a Row it has no location and no record.
type Piece struct {
	File   string `json:"file"`
	Size   int64  `json:"size"`
	Offset int64  `json:"offset"` // of its first byte in the whole file
}

// ResumablesOf returns the list with the Resumables of a user.
func ResumablesOf(user string) fsm.Path { return resumables.Child(digest(user)) }

func (u *Resumable) path() fsm.Path { return ResumablesOf(u.User).Child(digest(string(u.Record))) }

// piecePath is no digest, so no location leads to it.
func (u *Resumable) piecePath(i int) fsm.Path { return Locations.Child(u.ID + "-" + strconv.Itoa(i)) }

// ResumableFor returns what a user is sending to a record; nil: nothing. It may have expired.
func ResumableFor(r fsm.Reader, user string, record fsm.Path) (*Resumable, error) {
	return load[Resumable](r, (&Resumable{User: user, Record: record}).path())
}

// Awaited returns the records to which a user is sending something. They do not become part of a
// decision. For most users it reads one cached row.
func Awaited(r fsm.Reader, user string) (map[fsm.Path]bool, error) {
	records, list := map[fsm.Path]bool{}, ResumablesOf(user)
	l, err := r.List(list)
	if l.Count > 0 {
		_, err = scan(r, list, 0, func(row *Row) bool { // a Resumable has a record too
			records[row.Record] = true
			return true
		})
	}
	return records, err
}

// Is reports whether u, which may be nil, has this id and has not expired.
func (u *Resumable) Is(id string, now fsm.Timestamp) bool {
	return u != nil && u.ID == id && now < u.Until
}

// ReadPieces returns the pieces in their order, from the state that u is from.
func (u *Resumable) ReadPieces(r fsm.Reader) ([]Piece, error) {
	pieces := make([]Piece, u.Pieces)
	for i := range pieces {
		p, err := load[Piece](r, u.piecePath(i))
		if err != nil {
			return nil, err
		}
		if p == nil {
			return nil, fmt.Errorf("%w: %s is missing", fsm.ErrCorrupt, u.piecePath(i))
		}
		pieces[i] = *p
	}
	return pieces, nil
}

// Begin adds a Resumable. What ResumableFor returns has to be ended.
func (c *Change) Begin(u *Resumable, now fsm.Timestamp) {
	c.count(&Row{User: u.User, Record: u.Record}, u.Size)
	c.Renew(u, now)
}

// Renew stores u, with a new Until.
func (c *Change) Renew(u *Resumable, now fsm.Timestamp) {
	u.Until = now + ResumableTime
	c.put(u.path(), u)
}

// Append adds a piece that begins at or before u.Offset and ends after it. It changes u.
func (c *Change) Append(u *Resumable, p Piece, now fsm.Timestamp) {
	c.put(u.piecePath(u.Pieces), p)
	u.Offset, u.Pieces = p.Offset+p.Size, u.Pieces+1
	c.Renew(u, now)
}

// End removes a Resumable with its pieces.
func (c *Change) End(u *Resumable) {
	c.count(&Row{User: u.User, Record: u.Record}, -u.Size)
	c.drop(u.path())
	for i := range u.Pieces {
		c.drop(u.piecePath(i))
	}
}

func (c *Change) put(p fsm.Path, row any) {
	text, err := json.Marshal(row)
	if err == nil {
		text, err = canon.Canonical(text, canon.Limits{})
	}
	if err != nil {
		panic(err) // rows have only strings and whole numbers
	}
	c.puts = append(c.puts, fsm.Op{Type: fsm.OpPutSystemRow, Path: p, Data: text})
}

func load[T any](r fsm.Reader, p fsm.Path) (*T, error) {
	o, err := r.Get(p)
	if err != nil || !o.Exists() {
		return nil, err
	}
	row := new(T)
	if err := json.Unmarshal(o.Data, row); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", fsm.ErrCorrupt, p, err)
	}
	return row, nil
}

// Expiry is one pass over the Resumables, in steps. It ends those that have expired at Now, those
// whose record was deleted or got a file after their last change, and those whose collection is gone:
// nobody can end them, and they would count for the next bucket of that name.
type Expiry struct {
	Now  fsm.Timestamp
	list fsm.Path // where to go on
}

// Step is like Sweep.Step. It ends at most one Resumable, because that may have thousands of pieces.
func (e *Expiry) Step(v *fsm.View) (t fsm.Txn, more bool, err error) {
	var over *Resumable
	var failed error
	left := SweepRows
	err = v.ListsFrom(max(e.list, resumables+"/"), func(list fsm.Path, l fsm.ListInfo) bool {
		if !list.Under(resumables) {
			return false
		}
		if e.list, left = list, left-1-int(l.Count); l.Count > 0 { // a user has far fewer than SweepRows
			over, failed = e.firstOver(v, list)
		}
		return failed == nil && left > 0 && over == nil
	})
	if err = errors.Join(err, failed); err != nil || over == nil {
		return t, left <= 0, err
	}
	v.Record()
	_, err = v.Get(over.path())
	var c Change
	c.End(over)
	return fsm.Txn{Ops: c.Ops(), Compares: v.Reads()}, true, err
}

// firstOver returns the first Resumable in a list that has to end; nil: none.
func (e *Expiry) firstOver(v *fsm.View, list fsm.Path) (over *Resumable, err error) {
	var failed error
	err = v.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
		var u *Resumable
		if u, failed = load[Resumable](v, o.Path); failed != nil {
			return false
		}
		collection, err1 := v.Get(u.Record.Parent())
		siblings, err2 := v.List(u.Record.Parent().List()) // it is younger if the bucket was made again
		record, err3 := v.Get(u.Record)
		file, err4 := Of(v, u.Record)
		overtaken := record.Deleted && record.Revision > o.Revision || file != nil && file.revision > o.Revision
		if u.Until <= e.Now || overtaken || !collection.Exists() || !siblings.ExistedAt(o.Revision) {
			over = u
		}
		failed = errors.Join(err1, err2, err3, err4)
		return failed == nil && over == nil
	})
	return over, errors.Join(err, failed)
}
