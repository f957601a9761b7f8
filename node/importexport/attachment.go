package importexport

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"strings"
	"unicode"

	"quinto/api/attach/files"
	"quinto/api/attach/links"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// Attachment describes a file in an export. The path of its Item is that of the record, and so is
// last_modified, unless the file is Kept.
type Attachment struct {
	Location string `json:"location"` // without base_url
	Hash     string `json:"hash"`     // SHA-256, in hex
	Size     int64  `json:"size"`     // bytes
	Mimetype string `json:"mimetype"`
	Filename string `json:"filename"`
	User     string `json:"user,omitempty"` // whose quota it counts for
	// Name is its name in the store that it comes from. Kinto has none.
	Name string `json:"name,omitempty"`
	// Kept says that it stays at its location, whatever happens to the record.
	Kept bool `json:"kept,omitempty"`
}

// Stored returns the file in the store that it comes from.
func (a *Attachment) Stored() files.File { return files.File{Name: a.Name, Size: a.Size} }

// maxFileText bounds the texts of an Attachment together, in bytes.
const maxFileText = 16 << 10

// check refuses what is not safe in a path or a header. In Kinto, any user can have written it.
func (a *Attachment) check() error {
	switch {
	case !fs.ValidPath(a.Location) || a.Location == "." || strings.Contains(a.Location, `\`):
		return refusef("the location %.200q is not below the base_url (see --attachments-base-url)", a.Location)
	case !files.ValidName(a.Hash+"-0000000000000000") || a.Size < 0:
		return refusef("it has no SHA-256, or no size")
	case len(a.Location)+len(a.Mimetype)+len(a.Filename)+len(a.User) > maxFileText:
		return refusef("its description has more than %d bytes", maxFileText)
	case strings.ContainsFunc(a.Location+a.Mimetype, unicode.IsControl):
		return refusef("its location or type has control characters")
	}
	return nil
}

func isRecord(p fsm.Path) bool { return p.IsObject() && p.List().ID() == "records" }

// deletedCollection is an id that no collection can have. An old file that has outlived its
// collection is exported with it, so that the readers of a new one with that name do not get it.
const deletedCollection = "(deleted)"

// exportFiles writes an item for each file of the selected buckets.
func exportFiles(r fsm.Reader, selected Selection, write func(*Item) error) error {
	var failed error
	err := links.Each(r, func(row *links.Row) bool {
		if row.Record != "" && selected.Wants(row.Record) { // a piece of an upload has no record
			failed = exportFile(r, row, write)
		}
		return failed == nil
	})
	return errors.Join(err, failed)
}

func exportFile(r fsm.Reader, row *links.Row, write func(*Item) error) error {
	state, err := row.State(r)
	if err != nil || state == links.Abandoned {
		return err
	}
	i := &Item{Path: row.Record, File: &Attachment{Location: row.Location, Hash: storedOf(row).Hash(), Size: row.Size,
		Mimetype: row.Type, Filename: row.Filename, User: row.User, Name: row.File, Kept: state == links.Kept}}
	record, err1 := r.Get(row.Record)
	same, err2 := row.SameCollection(r)
	switch err := errors.Join(err1, err2); {
	case err != nil:
		return err
	case state == links.Attached:
		i.LastModified = record.LastModified
	case !same:
		i.Path = row.Record.Parent().List().Child(deletedCollection).Child("records").Child(row.Record.ID())
	}
	return write(i)
}

// ExportSmallFiles writes those files of an Export whose bytes are in r, as a tar archive with their
// locations as names. They must come from the same state, because a later one lacks those that were
// replaced. Errors are those of Selection.Check, r and w.
func ExportSmallFiles(r *fsm.View, selected Selection, w io.Writer) error {
	if err := selected.Check(r); err != nil {
		return err
	}
	archive := tar.NewWriter(w)
	err := exportFiles(r, selected, func(i *Item) error {
		content, err := links.OpenSmall(r, i.File.Name)
		if content == nil {
			return err
		}
		if err := archive.WriteHeader(&tar.Header{Name: i.File.Location, Size: i.File.Size}); err != nil {
			return err
		}
		_, err = io.Copy(archive, content)
		return err
	})
	if err != nil {
		return err
	}
	return archive.Close()
}

func storedOf(row *links.Row) files.File { return files.File{Name: row.File, Size: row.Size} }

// FileDone says what happened to a file. If both are empty, it was written, or would be.
type FileDone struct {
	Unchanged bool   `json:"unchanged,omitempty"`
	Refused   string `json:"refused,omitempty"`
}

// PlanFile returns the operations that put the file of i at its location, with the name that it has
// in this cluster's store. lost reports whether the bytes of a file are gone, so that an import can
// replace them. Quotas count the file, but do not refuse it. Errors are those of r.
func (p *Planner) PlanFile(r fsm.Reader, i *Item, name string, lost func(files.File) bool) ([]fsm.Op, FileDone, error) {
	ops, err := p.file(r, i, name, lost)
	if errors.As(err, new(refusal)) {
		return nil, FileDone{Refused: err.Error()}, nil
	}
	return ops, FileDone{Unchanged: len(ops) == 0}, err
}

func (p *Planner) file(r fsm.Reader, i *Item, name string, lost func(files.File) bool) ([]fsm.Op, error) {
	a := i.File
	if a == nil || !isRecord(i.Path) {
		return nil, refusef("only records have files")
	}
	if err := a.check(); err != nil {
		return nil, err
	}
	var c links.Change
	if same, err := p.clearLocation(r, &c, i, lost); same || err != nil {
		return nil, err
	}
	row := &links.Row{Location: a.Location, File: name, Size: a.Size, Type: a.Mimetype, Filename: a.Filename, Record: i.Path, User: a.User}
	if a.Kept {
		c.Keep(row)
		return c.Ops(), nil
	}
	record, err := r.Get(i.Path)
	if err != nil {
		return nil, err
	}
	if !record.Exists() || record.LastModified != i.LastModified {
		return nil, refusef("its record is missing here, or has changed")
	}
	old, err := links.Of(r, i.Path)
	if old != nil && old.Location != a.Location {
		c.Unlink(old, p.KeepsOld(i.Path))
	}
	c.Link(row)
	return c.Ops(), err
}

// clearLocation frees the location of a file, unless the same file is there already.
func (p *Planner) clearLocation(r fsm.Reader, c *links.Change, i *Item, lost func(files.File) bool) (same bool, err error) {
	at, err := links.At(r, i.File.Location)
	if at == nil {
		return false, err
	}
	state, err1 := at.State(r)
	current, err2 := at.SameCollection(r)
	if err := errors.Join(err1, err2); err != nil {
		return false, err
	}
	equal := storedOf(at).Hash() == i.File.Hash
	ours := at.Record == i.Path
	same = equal && ours && state == links.Attached
	if i.File.Kept {
		ours = equal
		same = equal && state == links.Kept && (current || i.Path.Parent().ID() == deletedCollection)
	}
	var holder fsm.Path
	if !equal { // the hash counts, because copies that came with this import name the same location
		holder, err = p.Rules.CopiesIn(r).Holder(at, storedOf(at).Hash())
	}
	switch {
	case err != nil:
		return false, err
	case holder != "":
		return false, refusef("%s needs the other file at its location: upload this one again", holder)
	case same && (at.Small || !lost(storedOf(at))):
		return true, nil
	case !ours && state != links.Abandoned:
		return false, refusef("a file of %s is at its location", at.Record)
	case state == links.Kept:
		c.Forget(at)
	default:
		c.Unlink(at, false)
	}
	return false, nil
}

// fileHash returns the hash of the file that the data of a record describe, as JSON, or nil.
func fileHash(data canon.Value) canon.Value {
	attachment, ok := data.Get("attachment")
	if !ok || attachment.Kind() != canon.Object {
		return nil
	}
	hash, _ := attachment.Get("hash")
	return hash
}

// unlinks returns the operations that take the files from the records that ops delete, or that no longer
// name them, and leftovers from those that ops create.
func (p *Planner) unlinks(r fsm.Reader, ops []fsm.Op) ([]fsm.Op, error) {
	var c links.Change
	seen := map[fsm.Path]bool{}
	for i := range ops {
		path := ops[i].Path
		if p.KeepsOld == nil || !isRecord(path) || seen[path] {
			continue
		}
		old, err := r.Get(path)
		if err == nil && old.Exists() && ops[i].Type == fsm.OpPut && bytes.Equal(fileHash(old.Data), fileHash(ops[i].Data)) {
			continue
		}
		row, cause := links.Of(r, path)
		if err = errors.Join(err, cause); err != nil {
			return nil, err
		}
		if row != nil {
			seen[path] = true
			c.Unlink(row, p.KeepsOld(path))
		}
	}
	return c.Ops(), nil
}
