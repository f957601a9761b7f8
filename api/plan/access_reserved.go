package plan

import (
	"cmp"
	"net/http"
	"slices"

	"quinto/api/auth"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/reserved"
)

// Buckets and groups follow the rule of package reserved: every creation passes checkName, and every
// deletion passes noteDeletion.

func forbidden(why string) error {
	if why == "" {
		return nil
	}
	return &protocol.Error{Status: http.StatusForbidden, Errno: protocol.ErrnoForbidden, Message: why}
}

// checkName refuses a new bucket or group whose name has rights that are not the sender's to give.
func (w *write) checkName() error {
	name := reserved.Name{Kind: w.Kind.Name, Path: w.last().Path}
	if w.Kind.Members != nil {
		name.Principal = string(name.Path)
	} else if w.List != "/buckets" {
		return nil
	}
	claim := w.claim(name.Path, w.who.User)
	if w.cfg.AsKinto || w.unnamed || claim == plugins.ClaimOwn || w.isAdmin(w.who) {
		return nil
	}
	if why := name.InSettings(w.cfg.Privileged); why != "" {
		return forbidden(why)
	}
	if above, err := w.writesFromAbove(); above || err != nil { // he could take over the object anyway
		return err
	}
	if claim == plugins.ClaimLikely {
		return forbidden("This id has the form of a personal bucket. Choose another one.")
	}
	why, err := name.Deleted(w.state, w.who.User)
	if why == "" && err == nil && name.Principal != "" {
		why, err = w.granted(name.Path)
	}
	return cmp.Or(err, forbidden(why))
}

// granted says why a group is not free, if permissions name it already. Those of an earlier group may
// have stayed when its whole bucket was deleted.
func (w *write) granted(group fsm.Path) (why string, err error) {
	if _, owner, err := reserved.Find(w.state, group, w.who.User); owner || err != nil {
		return "", err
	}
	err = w.state.Granted([]string{string(group)}, func(fsm.Path, []string) bool {
		why = "Permissions name this group already: only a writer of the bucket can create it."
		return false
	})
	return why, err
}

// writesFromAbove reports whether the sender may write the last object in the path, whatever its own
// permissions are.
func (a *access) writesFromAbove() (bool, error) {
	return a.allowed(pathGrants(a.path[:len(a.path)-1], a.Kind.Grants["write"]), "write")
}

// claim returns whether an alias leads to a path.
func (p *Planner) claim(at fsm.Path, user string) (claim plugins.Claim) {
	for _, a := range p.aliases {
		claim = max(claim, a.Claim(at, user))
	}
	return claim
}

// checkCreator refuses an alias whose bucket a stranger has created. That takes an id that he has
// learnt before its first use, and that looks like any other.
func (p *Plan) checkCreator(rt kinds.Route, who *auth.Identity) error {
	if p.cfg.AsKinto || rt.List != "/buckets" {
		return nil
	}
	at := rt.Links[0].Path
	_, creator, err := p.view.Usage(string(at))
	if err != nil || creator == "" || creator == who.User || p.claim(at, who.User) != plugins.ClaimOwn ||
		newAccess(p, rt, auth.Holder(creator, p.state)).bySettings("write") {
		return err
	}
	return forbidden("Somebody else has created the bucket " + at.ID() + ", which should be yours. Ask an administrator to delete it.")
}

// noteDeletion prepares the reservation of the name that op is about to delete, if it can have
// rights. stageReservations stages it: the operations of a list's page have to follow each other.
func (p *Plan) noteDeletion(op *fsm.Op) error {
	if op.Type != fsm.OpDelete && op.Type != fsm.OpDeleteTree || !reserved.Concerns(op.Path) {
		return nil
	}
	old, err := p.state.Get(op.Path)
	if err != nil || !old.Exists() {
		return err
	}
	owners := old.ACL.Map()["write"]
	if slices.ContainsFunc(owners, func(user string) bool { return p.claim(op.Path, user) == plugins.ClaimOwn }) {
		owners = nil // its user can always have it, and no other writer
	}
	if op.Path.List() == "/buckets" && p.claim(op.Path, "") == plugins.ClaimNone {
		if had, err := p.hadGroups(op.Path); !had || err != nil {
			return err
		}
	}
	p.reservations = append(p.reservations, reserved.Reserve(op.Path, owners))
	return nil
}

// hadGroups reports whether a bucket, or an earlier one of its name, ever had a group.
func (p *Plan) hadGroups(bucket fsm.Path) (bool, error) {
	groups := bucket.Child("groups")
	l, err := p.state.List(groups)
	if err != nil || l.Count > 0 || l.Tombstones > 0 || l.Floor > 0 {
		return true, err
	}
	p.dependOn(groups)
	found, _, err := reserved.Find(p.state, bucket, "")
	return found, err
}

func (p *Plan) stageReservations() error {
	ops := p.reservations
	p.reservations = nil
	return p.stageAll(ops)
}
