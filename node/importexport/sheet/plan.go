package sheet

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"uuid"

	"quinto/fsm/canon"
)

// What happens to records whose id exists already.
const (
	Keep    = "keep"
	Replace = "replace"
	Merge   = "merge" // only the fields in the file change
)

// maxRecordBytes is more than a transaction holds, and less than a command can send.
const maxRecordBytes = 8 << 20

var (
	validID    = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_-]{0,511}$`)
	errWrongID = errors.New("the id has characters other than letters, digits, _ and -, or is too long")
)

// Write is a record that an import stores.
type Write struct {
	Row
	// Replaces is the last_modified of the stored record; 0: there is none.
	Replaces int64
}

// Plan is what an import would do.
type Plan struct {
	Writes  []Write
	Refused []Row
	// Warnings name the lines that can be read, but perhaps not as they were meant.
	Warnings []string
	// Same and Kept count the stored records that stay: with the same values, and with others.
	Same, Kept int
}

// Compare plans an import. stored has records by their ids, as the API shows them. existing is Keep,
// Replace or Merge. Rows without an id get a random one.
func Compare(all []Row, stored map[string]canon.Value, existing string, o Options) (p Plan) {
	lines := map[string]int{}
	for _, row := range all {
		for _, warning := range row.Warnings {
			p.Warnings = append(p.Warnings, fmt.Sprintf("line %d: %s", row.Line, warning))
		}
		row.ID = cmp.Or(row.ID, uuid.NewV4().String())
		if row.Err == nil && !validID.MatchString(row.ID) {
			row.Err = errWrongID
		} else if first := lines[row.ID]; row.Err == nil && first > 0 {
			row.Err = fmt.Errorf("line %d has the same id: if these are no ids, rename the field in the file", first)
		}
		lines[row.ID] = row.Line
		w := Write{Row: row}
		if old := (Row{Data: stored[row.ID]}); row.Err == nil && old.Data != nil {
			modified, _ := old.Data.Get("last_modified")
			w.Replaces, _ = modified.Int()
			_ = old.finish(o) // it fails for a "schema" from before there was one: then the record differs
			file, _ := old.Data.Get("attachment")
			_, attached := file.Get("hash")
			if _, named := row.Data.Get("attachment"); existing == Merge {
				w.Data = joined(old.Data, row.Data)
			} else if attached && !named { // the file would stay on the server, and nobody would see it
				w.Data = canon.Set(row.Data, "attachment", file)
			}
			if canon.Equal(old.Data, w.Data) {
				p.Same++
				continue
			} else if existing == Keep {
				p.Kept++
				continue
			}
			if row.modified > 0 && row.modified < float64(w.Replaces) {
				p.Warnings = append(p.Warnings, fmt.Sprintf("line %d: it undoes changes of the record since the export", row.Line))
			}
		}
		if w.Err == nil && len(w.Data) > maxRecordBytes {
			w.Err = fmt.Errorf("the record has %d bytes, more than a node can store", len(w.Data))
		}
		if w.Err != nil {
			p.Refused = append(p.Refused, w.Row)
		} else {
			p.Writes = append(p.Writes, w)
		}
	}
	return p
}
