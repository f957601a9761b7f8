package auth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

// Identity is the sender of a request. To decide what permissions allow the user, it never lists
// the user's groups: it only looks whether the groups in those permissions have the user as a
// member. So nobody can slow down a user by adding the user to many groups.
type Identity struct {
	User string   // with the prefix of the policy; "": anonymous
	Key  []Grant  // not nil: the request has an API key with these grants
	Sudo bool     // the request has a session that stands for the user's own credentials
	own  []string // principals in Kinto's order: the user, Everyone, Authenticated; from WithGroups also the groups
	set  map[string]bool

	state  fsm.Reader      // has the groups; nil: own is complete
	work   *fsm.Work       // counts what the search for groups costs
	groups map[string]bool // the groups that were read, and whether they have the user
	listed []string        // the result of All
	err    error           // a group could not be read: every decision since then may be wrong

	present *Identity // not nil: this is who the user was in the past, and present is who it is now
}

// maxGroups bounds how many groups are remembered for one request. A write depends on each of them,
// and is refused if there are more.
const maxGroups = 10_000

var errManyGroups = protocol.TooLarge(fmt.Sprintf("What may be written depends on more than %d groups.", maxGroups))

var anonymous = &Identity{own: []string{plugins.Everyone}, set: map[string]bool{plugins.Everyone: true}}

// Anonymous returns the identity of a sender without valid credentials.
func Anonymous() *Identity { return anonymous }

// NewIdentity returns the identity of a user, whose groups are in r.
func NewIdentity(user string, r fsm.Reader) *Identity {
	return &Identity{User: user, own: []string{user, plugins.Everyone, plugins.Authenticated},
		set: map[string]bool{user: true, plugins.Everyone: true, plugins.Authenticated: true}, state: r}
}

// Holder returns the identity of somebody who has a principal: of a user, of any member of a group,
// of any user for "system.Authenticated", or of an anonymous client for "system.Everyone" and "".
func Holder(principal string, r fsm.Reader) *Identity {
	if principal == "" || principal == plugins.Everyone {
		return anonymous
	}
	return NewIdentity(principal, r)
}

// Identify asks the policies one after the other. The first that yields a user wins (conformance
// row 6.1). Groups are read from r, so they become part of what a write depends on. A user who is locked
// out is anonymous.
func Identify(ctx context.Context, policies []plugins.Authenticator, authorization string, r fsm.Reader, meter *plugins.Meter) (*Identity, error) {
	if authorization == "" {
		return anonymous, nil
	}
	for _, p := range policies {
		begun := meter.Now()
		id, ok, err := p.Authenticate(ctx, authorization, r)
		if meter != nil {
			meter.Since(begun, "authentication."+p.Name()+".seconds", plugins.Label{Name: "method", Value: "authenticated_userid"})
			if p.Name() == plugins.AccountKind { // Kinto's name for the check of a password, which Remote Settings monitors
				meter.Since(begun, "authentication."+p.Name()+".seconds", plugins.Label{Name: "method", Value: "callback"})
			}
		}
		if err != nil {
			return nil, err
		}
		if !ok {
			continue
		}
		user := p.Name() + ":" + id
		if locked, err := stamp.Locked(user, r); locked || err != nil {
			return anonymous, err
		}
		return NewIdentity(user, r), nil
	}
	return anonymous, nil
}

// WithGroups returns the identity of a user with the groups that r lists now, to be kept for longer
// than r. Some groups may be missing: see fsm.MaxGroups and on.
func WithGroups(user string, r fsm.Reader) (*Identity, error) {
	w := NewIdentity(user, nil)
	for _, member := range []string{user, plugins.Authenticated} {
		groups, err := r.Groups(member)
		if err != nil {
			return nil, err
		}
		for _, g := range groups {
			if p := string(g); !w.set[p] {
				w.own, w.set[p] = append(w.own, p), true
			}
		}
	}
	return w, nil
}

// On returns the same user for a decision on r, in which the user's groups are.
func (w *Identity) On(r fsm.Reader) *Identity {
	if w.User == "" {
		return w
	}
	return &Identity{User: w.User, own: w.own, set: w.set, state: r}
}

// SetWork sets what counts the cost of the search for groups.
func (w *Identity) SetWork(work *fsm.Work) {
	if w.state != nil { // otherwise there is no search, and w may be shared
		w.work = work
	}
}

// Same reports whether two identities have the same user and the same principals.
func (w *Identity) Same(o *Identity) bool { return w.User == o.User && slices.Equal(w.own, o.own) }

// Is reports whether the user has a principal.
func (w *Identity) Is(principal string) bool {
	return w.set[principal] || strings.HasPrefix(principal, "/") && w.memberOf(principal)
}

// IsAny reports whether the user has one of principals. It looks at groups last.
func (w *Identity) IsAny(principals []string) bool {
	return slices.ContainsFunc(principals, func(p string) bool { return w.set[p] }) || slices.ContainsFunc(principals, w.Is)
}

// May reports whether an ACL gives the user one of permissions.
func (w *Identity) May(acl fsm.ACL, permissions ...string) bool {
	return w.MayDirectly(acl, permissions...) || w.MayByGroup(acl, permissions...)
}

// MayDirectly is like May, but does not read groups.
func (w *Identity) MayDirectly(acl fsm.ACL, permissions ...string) bool {
	return acl.Grants(w.set, permissions...)
}

// MayByGroup reports whether an ACL gives one of permissions to a group of the user.
func (w *Identity) MayByGroup(acl fsm.ACL, permissions ...string) (found bool) {
	if w.state == nil {
		return false
	}
	if err := w.work.Spend(len(acl)); err != nil {
		w.err = err
		return false
	}
	acl.Each(func(name, principal []byte) bool {
		found = len(principal) > 0 && principal[0] == '/' && slices.Contains(permissions, string(name)) && w.memberOf(string(principal))
		return !found
	})
	return found
}

// memberOf reports whether the user is a member of a group.
func (w *Identity) memberOf(group string) bool {
	is, asked := w.groups[group]
	if asked || w.state == nil || w.err != nil {
		return is
	}
	o, err := w.state.Get(fsm.Path(group))
	if _, writes := w.state.(*fsm.Overlay); writes && len(w.groups) >= maxGroups {
		err = errors.Join(err, errManyGroups)
	}
	if err != nil {
		w.err = err
		return false
	}
	if w.groups == nil {
		w.groups = map[string]bool{}
	}
	_, is = slices.BinarySearch(o.Members, w.User)
	if !is {
		_, is = slices.BinarySearch(o.Members, plugins.Authenticated)
	}
	if len(w.groups) < maxGroups {
		w.groups[group] = is
	}
	return is
}

// GroupRevisions returns the revisions of the groups that were read; nil if there are more than
// most.
func (w *Identity) GroupRevisions(most int) (map[string]fsm.Revision, error) {
	if len(w.groups) > most {
		return nil, nil
	}
	revisions := make(map[string]fsm.Revision, len(w.groups))
	for group := range w.groups {
		o, err := w.state.Get(fsm.Path(group))
		if err != nil {
			return nil, err
		}
		revisions[group] = o.Revision
	}
	return revisions, nil
}

// All returns the user's principals with all groups, for answers that show them. Do not decide
// anything by it: some groups may be missing, and a write does not depend on them.
func (w *Identity) All() []string {
	if w.state == nil || w.err != nil {
		return w.own
	}
	if w.listed == nil {
		all, err := WithGroups(w.User, w.state)
		if err != nil {
			w.err = err
			return w.own
		}
		w.listed = all.own
	}
	return w.listed
}

// Principal returns the principal for the user in permissions.
func (w *Identity) Principal() string {
	if w.User == "" {
		return plugins.Everyone
	}
	return w.User
}

// ForSettings returns who the user is now: the principals in settings have no past.
func (w *Identity) ForSettings() *Identity {
	if w.present != nil {
		return w.present
	}
	return w
}

// Err returns why a decision by w may be wrong; nil: it is right.
func (w *Identity) Err() error {
	if w.err == nil && w.present != nil {
		return w.present.err
	}
	return w.err
}
