package importexport

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"quinto/api/kinds"
	"quinto/fsm"
	"quinto/plugins/kit/reserved"
)

// ErrTaken stops an import before it writes below an object that is somebody else's.
var ErrTaken = errors.New("somebody else may have taken this name")

// checkOwner returns ErrTaken if old may be a stranger's object of the same name as an item, and would
// give him what is imported. kept says that old stays. A bucket counts even if it does not: its
// creator chooses its time, and what he has put into it may stay.
func (p *Planner) checkOwner(r fsm.Reader, old *fsm.Object, i *Item, kept bool) error {
	bucket, collection := fsm.Scopes(i.Path)
	if i.Deleted || !old.Exists() || p.Mode.Overwrite || p.Creator == nil || bucket == "" || i.Path.Depth() > 4 || !kept && i.Path != bucket {
		return nil
	}
	creator, admin, err := p.Creator(bucket)
	if err != nil {
		return err
	}
	if i.Path == bucket {
		if admin || creator == "" && !kept || slices.Contains(i.Permissions["write"], creator) {
			return nil
		}
		return taken(old, i, nil)
	}
	parent, err := r.Get(bucket)
	acl := parent.ACL.Map()
	others := len(acl["collection:create"]) > 0 || p.OthersCreate
	if i.Path != collection {
		others = len(acl["group:create"]) > 0
	}
	if err != nil || !others && (admin || slices.Contains(acl["write"], creator)) {
		return err
	}
	return taken(old, i, acl["write"])
}

// taken returns ErrTaken if old has a permission or a member that an item has not. known can read it
// all anyway.
func taken(old *fsm.Object, i *Item, known []string) error {
	var added []string
	old.ACL.Each(func(permission, principal []byte) bool {
		who := string(principal)
		inside := fsm.Path(who).Under(i.Path) // the members of such a group are his choice
		if inside || !slices.Contains(i.Permissions[string(permission)], who) && !slices.Contains(known, who) {
			added = append(added, fmt.Sprintf("%s for %q", permission, who))
		}
		return added == nil
	})
	var source struct{ Members []string }
	_ = json.Unmarshal(i.Data, &source) // only groups have them
	slices.Sort(source.Members)
	for _, member := range old.Members {
		if _, there := slices.BinarySearch(source.Members, member); !there && added == nil && !slices.Contains(known, member) {
			added = append(added, fmt.Sprintf("the member %q", member))
		}
	}
	if added == nil {
		return nil
	}
	return fmt.Errorf("%s: %w, and it has %s, so the rest was not written: delete it, or if it is the right one, "+
		"take that away until the command has run, or add --overwrite", i.Path, ErrTaken, added[0])
}

// checkHeir keeps what was written here from a stranger who has taken a deleted name in the source.
func (p *Planner) checkHeir(r fsm.Reader, kind *kinds.Kind, old *fsm.Object, i *Item) error {
	switch {
	case p.Mode.Overwrite || p.Source == 0:
	case old.Exists() && len(kind.Children) > 0:
		return p.checkSharing(r, old, i)
	case old.Deleted && kind.User != nil:
		return p.checkRights(r, kind.User(i.Path.ID()))
	case old.Exists() && kind.Members != nil && changesHands(old, i):
		return p.checkRights(r, string(i.Path))
	case !old.Exists() && kind.Members != nil: // a group leaves no tombstone if its bucket is deleted
		wasDeleted, _, err := reserved.Find(r, i.Path.Parent(), "")
		if err != nil || !wasDeleted && !old.Deleted {
			return err
		}
		return p.checkRights(r, string(i.Path))
	}
	return nil
}

// changesHands reports whether old has writers, and none of them is a writer of i.
func changesHands(old *fsm.Object, i *Item) bool {
	writers := old.ACL.Map()["write"]
	return len(writers) > 0 && !slices.ContainsFunc(i.Permissions["write"], func(who string) bool { return slices.Contains(writers, who) })
}

// checkRights refuses a principal whom objects name that did not come from the source.
func (p *Planner) checkRights(r fsm.Reader, principal string) error {
	var others []string
	var failed error
	err := r.Granted([]string{principal}, func(path fsm.Path, _ []string) bool {
		var o fsm.Object
		if o, failed = r.Get(path); o.Exists() && !p.owns(&o) && o.Of == nil {
			others = append(others, string(path))
		}
		return failed == nil && len(others) < maxNamed
	})
	if err = errors.Join(err, failed); err != nil || len(others) == 0 {
		return err
	}
	return refusef("it was deleted and made again, and would get the old rights on %s; take those away, or add --overwrite", someOf(others))
}

// checkSharing refuses new permissions on a parent with objects that did not come from the source. Nothing
// tells sharing from a stranger who has made it again. If no writer stays, the error is ErrTaken, so that
// the stranger's content does not go to the old owner.
func (p *Planner) checkSharing(r fsm.Reader, old *fsm.Object, i *Item) error {
	acl, gains := old.ACL.Map(), false
	isWriter := func(principal string) bool { return slices.Contains(acl["write"], principal) }
	for permission, principals := range i.Permissions {
		gains = gains || slices.ContainsFunc(principals, func(who string) bool { return !isWriter(who) && !slices.Contains(acl[permission], who) })
	}
	if !gains {
		return nil
	}
	others, err := p.othersIn(r, old)
	if others = slices.DeleteFunc(others, func(path string) bool { return path == string(old.Path) }); err != nil || len(others) == 0 {
		return err
	}
	what := "would give away what did not come from there: " + someOf(others) + "; delete that, or add --overwrite"
	if changesHands(old, i) {
		return fmt.Errorf("%s: %w in the source, so the rest was not written: it has none of its old writers, and %s", i.Path, ErrTaken, what)
	}
	return refusef("its new permissions in the source %s", what)
}

// reservations reserves the names of deleted buckets and groups of Kinto. A tombstone tells neither
// who owned a bucket nor whether it had groups. A row has its time, so that imports are repeatable.
// The name of an account needs a row only when its tombstone goes.
func (p *Planner) reservations(ops []fsm.Op) (all []fsm.Op) {
	for _, op := range ops {
		deletes := op.Type == fsm.OpPutTombstone || op.Type == fsm.OpDeleteTree
		account := op.Path.Parent() == "" && !reserved.Concerns(op.Path)
		if !p.Mode.Export && (deletes && reserved.Concerns(op.Path) || account && op.Type == fsm.OpDropTombstone) {
			row := reserved.Reserve(op.Path, nil)
			row.LastModified, row.HasTime, row.Exact = op.LastModified, true, true
			all = append(all, row)
		}
	}
	return all
}

// reservation reserves the name of an object that an export deletes, because a selection of buckets lacks
// the reserved names. The row has the earliest time, so that the source's own replaces it.
func (p *Planner) reservation(r fsm.Reader, old *fsm.Object) ([]fsm.Op, error) {
	if !p.Mode.Export || p.Source == 0 || !old.Exists() || !reserved.Concerns(old.Path) {
		return nil, nil
	}
	if found, _, err := reserved.Find(r, old.Path, ""); found || err != nil {
		return nil, err
	}
	row := reserved.Reserve(old.Path, old.ACL.Map()["write"])
	row.LastModified, row.HasTime, row.Exact = 1, true, true
	return []fsm.Op{row}, nil
}

// privileged returns a warning for each account and group in ops that the settings give rights to.
// In the source, that name may have been free for anybody.
func (p *Planner) privileged(ops []fsm.Op) (notes []string) {
	for _, op := range ops {
		principal := string(op.Path)
		if k := slices.IndexFunc(p.Kinds, func(k *kinds.Kind) bool { return k.User != nil && op.Path.List() == fsm.Path("/"+k.Plural) }); k >= 0 {
			principal = p.Kinds[k].User(op.Path.ID())
		}
		if op.Type == fsm.OpPut && slices.Contains(p.Privileged, principal) {
			notes = append(notes, "the settings give rights to "+principal+", which comes from the source: make sure that it is yours, and not a stranger's")
		}
	}
	return notes
}
