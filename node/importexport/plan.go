package importexport

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"quinto/api/attach/links"
	"quinto/api/auth/session"
	"quinto/api/cells"
	"quinto/api/kinds"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/reserved"
)

// Planner decides on a node how to store items.
type Planner struct {
	Kinds       []*kinds.Kind
	Limits      canon.Limits
	RecordBytes int // limit for the JSON of one object
	Mode        Mode
	Source      uint64 // as in Batch
	// KeepsOld is the setting keep_old_files. It is nil on a node without attachments.
	KeepsOld func(record fsm.Path) bool
	// Rules tell PlanFile which collections share files. They can be nil.
	Rules *links.Rules
	// Creator returns who has created a bucket ("": not known), and whether he is an administrator.
	// If it is nil, nobody asks whose an object is.
	Creator func(bucket fsm.Path) (user string, admin bool, err error)
	// OthersCreate says that the settings let users create collections in the buckets of others.
	OthersCreate bool
	// Privileged are the principals that the settings give rights to.
	Privileged []string
	// StrictSchemas says that writes are checked by schemas, whose patterns must be those of RE2.
	StrictSchemas bool
}

// Mode says what to do with objects that are newer in the cluster.
type Mode struct {
	// Revive restores an object where there is a newer tombstone.
	Revive bool `json:"revive,omitempty"`
	// Overwrite also replaces newer objects.
	Overwrite bool `json:"overwrite,omitempty"`
	// Touch gives each list the current time, so that clients notice the import.
	Touch bool `json:"touch,omitempty"`
	// Export says that the source is quinto, which knows its reserved names itself.
	Export bool `json:"export,omitempty"`
}

// Refusal is an item that was not accepted. Item is its index in the batch.
type Refusal struct {
	Item   int    `json:"item"`
	Reason string `json:"reason"`
}

// Done says what happened to a batch of items.
type Done struct {
	Written   int       `json:"written"`
	Unchanged int       `json:"unchanged"`
	Refused   []Refusal `json:"refused"`
	// Ignored are the indexes of timestamps of lists whose parent does not exist.
	Ignored []int `json:"ignored"`
	// Deleted are the indexes of the items that deleted an object.
	Deleted []int `json:"deleted,omitempty"`
	// Redacted are the items that were written without their secrets.
	Redacted []Redacted `json:"redacted,omitempty"`
	// Warnings are for the report.
	Warnings []string `json:"warnings,omitempty"`
}

// NewerHere is the reason to refuse an object that has changed in the cluster since its import.
const NewerHere = "it is newer here; --overwrite replaces it"

// Plan returns the operations that bring items into the state of r, and what happens to each
// item. Items that are already there need no operation, and objects that were written in r later
// stay as they are. With anyParent, the parent of an object need not exist. Errors are those of r and
// ErrTaken; an item that cannot be stored is refused in Done.
func (p *Planner) Plan(r fsm.Reader, items []Item, anyParent bool) ([]fsm.Op, Done, error) {
	done := Done{Refused: []Refusal{}, Ignored: []int{}}
	var ops []fsm.Op
	exists := map[fsm.Path]bool{} // for the objects that earlier items have written or deleted
	for n := range items {
		i := &items[n]
		old, more, err := p.item(r, i, exists, anyParent)
		switch {
		case errors.Is(err, errNoParent) && (i.List || i.Gone):
			done.Ignored = append(done.Ignored, n)
			continue
		case errors.As(err, new(refusal)):
			done.Refused = append(done.Refused, Refusal{n, err.Error()})
			continue
		case err != nil:
			return nil, done, err
		case len(more) == 0:
			done.Unchanged++
		default:
			ops = append(ops, more...)
			done.Written++
			done.Warnings = append(done.Warnings, p.loses(&old, i)...)
			if old.Exists() && (i.Deleted || i.Gone) {
				done.Deleted = append(done.Deleted, n)
			}
		}
		if !i.List && (!i.Gone || len(more) > 0) {
			exists[i.Path] = !i.Deleted && !i.Gone
		}
	}
	done.Warnings = slices.Concat(done.Warnings, p.privileged(ops), p.unusable(ops))
	unlinks, err := p.unlinks(r, ops)
	return slices.Concat(p.reservations(ops), ops, unlinks, cells.Arrivals(ops)), done, err
}

// item returns the object at the path of an item, and the operations for it: none if the state already has it.
func (p *Planner) item(r fsm.Reader, i *Item, exists map[fsm.Path]bool, anyParent bool) (old fsm.Object, ops []fsm.Op, err error) {
	if i.List {
		ops, err = p.list(r, i, exists, anyParent)
		return old, ops, err
	}
	kind, err := p.kindOf(i.Path)
	if err == nil {
		err = hasParent(r, i, exists, anyParent)
	}
	if err == nil {
		old, err = r.Get(i.Path)
	}
	if err == nil {
		ops, err = p.replace(r, kind, &old, i)
	}
	if err != nil || len(ops) == 0 || kind.User == nil || !old.Exists() {
		return old, ops, err
	}
	ended, err := endedWith(r, kind.User(i.Path.ID()), &old, ops[len(ops)-1])
	return old, append(ended, ops...), err
}

// endedWith returns the operations that delete the rows of a user which end when op replaces or deletes
// his account, as they do after a request.
func endedWith(r fsm.Reader, user string, account *fsm.Object, op fsm.Op) ([]fsm.Op, error) {
	if op.Type != fsm.OpPut {
		rows, err := plugins.EraseUser(r, user)
		sessions, failed := session.Forget(user, r)
		return append(rows, sessions...), errors.Join(err, failed)
	}
	before, _ := canon.Value(account.Data).Get("password")
	if after, _ := canon.Value(op.Data).Get("password"); bytes.Equal(before, after) {
		return nil, nil
	}
	return plugins.DeleteCredentials(r, user)
}

// replace returns the operations that put an item in the place of old.
func (p *Planner) replace(r fsm.Reader, kind *kinds.Kind, old *fsm.Object, i *Item) ([]fsm.Op, error) {
	if i.Gone {
		if !p.owns(old) { // somebody has written it just now
			return nil, nil
		}
		return p.removal(r, kind, old, i)
	}
	if i.list() == reserved.Names.List() && old.LastModified > i.LastModified {
		return nil, nil // the name is reserved either way
	}
	// In Kinto, an object that is made again can have an earlier time. But an export may just be older.
	yields := p.Mode.Overwrite || p.Mode.Revive && old.Deleted || p.owns(old) && !p.Mode.Export
	kept := old.Revision != 0 && old.LastModified > i.LastModified && !yields
	if err := cmp.Or(p.checkArrival(old, i), p.checkOwner(r, old, i, kept)); err != nil {
		return nil, err
	}
	if kept {
		return nil, refusal{NewerHere}
	}
	if i.Deleted {
		return p.removal(r, kind, old, i)
	}
	if err := p.checkHeir(r, kind, old, i); err != nil {
		return nil, err
	}
	return p.object(kind, old, i)
}

// errNoParent is the reason to refuse an object whose parent does not exist.
var errNoParent = refusal{"its parent does not exist"}

func hasParent(r fsm.Reader, i *Item, exists map[fsm.Path]bool, anyParent bool) error {
	parent := i.list().List()
	for above := parent; above != ""; above = above.Parent() {
		if there, known := exists[above]; known && !there {
			return fmt.Errorf("%w: %s", errNoParent, parent)
		}
	}
	// Only a table in a bucket has a parent.
	if parent == "" || plugins.IsExported(i.list()) && !parent.Under("/buckets") || exists[parent] || anyParent {
		return nil
	}
	o, err := r.Get(parent)
	if err == nil && !o.Exists() {
		err = fmt.Errorf("%w: %s", errNoParent, parent)
	}
	return err
}

func (p *Planner) origin(i *Item) fsm.Origin { return fsm.Origin{Source: p.Source, Version: i.Version} }

// same reports whether op would change nothing. An object from Kinto must also have its origin, because
// the next import compares only that.
func (p *Planner) same(old *fsm.Object, op *fsm.Op) bool {
	if old.Of != nil && old.Of.Path != "" { // an entry of a history never changes, and is exported in another form
		return old.LastModified == op.LastModified
	}
	return old.LastModified == op.LastModified && bytes.Equal(old.Data, op.Data) && bytes.Equal(old.ACL, op.ACL) &&
		(op.Origin.Version == 0 || old.Origin == op.Origin)
}

func (p *Planner) object(kind *kinds.Kind, old *fsm.Object, i *Item) ([]fsm.Op, error) {
	data, err := i.canonical(p.Limits)
	if err != nil {
		return nil, refusal{err.Error()}
	}
	if len(data) > p.RecordBytes {
		return nil, refusef("%d bytes of JSON, the limit is %d (quinto.limit_record_bytes)", len(data), p.RecordBytes)
	}
	for name := range i.Permissions {
		if !kind.HasPermission(name) && name != "read" && name != "write" {
			return nil, refusef("a %s has no permission %q", kind.Name, name)
		}
	}
	op := fsm.Op{Type: fsm.OpPut, Path: i.Path, Data: data, ACL: fsm.NewACL(i.Permissions), LastModified: i.LastModified, HasTime: true, Exact: true, Origin: p.origin(i)}
	if plugins.IsExported(i.list()) {
		op.Type = fsm.OpPutSystemRow
	}
	if kind.Members != nil {
		op.Members = kind.Members(data)
	}
	if old.Exists() && p.same(old, &op) {
		return nil, nil
	}
	return []fsm.Op{op}, nil
}

// unusable returns a warning for each schema in ops that Kinto can use, but not this cluster.
func (p *Planner) unusable(ops []fsm.Op) (warnings []string) {
	for _, op := range ops {
		if !p.StrictSchemas || op.Type != fsm.OpPut {
			continue
		}
		for _, fieldError := range kinds.UnusableSchemas(op.Path.List().ID(), op.Data) {
			warnings = append(warnings, fmt.Sprintf("%s: each write that its %q checks will be refused (see quinto.schema_backtracking): %s",
				op.Path, fieldError.Name, fieldError.Description))
		}
	}
	return warnings
}

// list sets a list's timestamp. Without a parent there is no list.
func (p *Planner) list(r fsm.Reader, i *Item, exists map[fsm.Path]bool, anyParent bool) ([]fsm.Op, error) {
	if err := hasParent(r, i, exists, anyParent); err != nil {
		return nil, err
	}
	l, err := r.List(i.Path)
	if err != nil {
		return nil, err
	}
	op := fsm.Op{Type: fsm.OpSetListTimestamp, Path: i.Path, LastModified: i.LastModified, HasTime: true}
	if i.LastModified == 0 { // as if its parent were created now
		op.HasTime, op.IfAbsent = false, true
	}
	if p.Mode.Touch {
		op.HasTime, op.IfAbsent, op.LastModified = false, false, 0
		return []fsm.Op{op}, i.Path.CheckList()
	}
	if l.Timestamp >= i.LastModified && (l.Timestamp != 0 || l.Revision != 0) {
		return nil, nil
	}
	return []fsm.Op{op}, i.Path.CheckList()
}

// kindOf returns the kind of the object at path, and checks its ids.
func (p *Planner) kindOf(path fsm.Path) (*kinds.Kind, error) {
	if path.CheckObject() != nil {
		return nil, refusef("the path is longer than %d bytes, or no path", fsm.MaxPathBytes)
	}
	if plugins.IsExported(path.List()) { // rows have no kind
		return &kinds.Kind{}, nil
	}
	var kind *kinds.Kind
	parts := strings.Split(string(path[1:]), "/")
	for at := 0; at < len(parts); at += 2 {
		parent := ""
		if kind != nil {
			parent = kind.Name
		}
		k := slices.IndexFunc(p.Kinds, func(k *kinds.Kind) bool { return k.Parent == parent && k.Plural == parts[at] })
		if k < 0 {
			return nil, refusef("there are no %s here: is the plugin in kinto.includes?", parts[at])
		}
		kind = p.Kinds[k]
		if !kind.ValidID(parts[at+1]) {
			return nil, refusef("%q cannot be the id of a %s", parts[at+1], kind.Name)
		}
	}
	return kind, nil
}
