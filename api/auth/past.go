package auth

import (
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/plugins"
)

// Past is a state in which objects have the permissions and members that they had after an earlier
// revision.
type Past struct {
	*fsm.View
	At fsm.Revision
}

// Get implements fsm.Reader.
func (p Past) Get(path fsm.Path) (fsm.Object, error) { return p.AsOf(path, p.At) }

// In returns who the user was in an earlier state. An account that was made since then may belong
// to somebody else: then it is an anonymous user.
func (w *Identity) In(p Past) (*Identity, error) {
	existed := w.User != ""
	if account, ok := plugins.AccountOf(w.User); ok {
		o, err := p.Get(account)
		if err != nil {
			return nil, err
		}
		existed = o.Exists()
	}
	was := *anonymous
	if existed {
		was = *NewIdentity(w.User, p)
	}
	was.present = w.On(p.View)
	return &was, nil
}

// Unchanged reports whether the user has the same account and the same groups as after a revision.
func (w *Identity) Unchanged(v *fsm.View, at fsm.Revision) (bool, error) {
	if w.User == "" {
		return true, nil
	}
	since, err := v.MemberSince(w.User)
	if err != nil || since > at {
		return false, err
	}
	account, ok := plugins.AccountOf(w.User)
	if !ok {
		return true, nil
	}
	o, err := v.Get(account)
	return o.Exists() && o.Revision <= at, err
}

// Named reports whether an object that is about the past gives one of permissions to the user, or
// to a group of the user. The account or group has to be the one that existed when the object was
// written: one that was made since then may belong to somebody else. Before the oldest event that
// is kept, it only has to be as old as that event. If something could not be read, Err says so.
func (w *Identity) Named(v *fsm.View, o *fsm.Object, permissions ...string) (found bool) {
	at := max(o.Revision, v.EventFloor())
	o.ACL.Each(func(permission, principal []byte) bool {
		p := string(principal)
		if slices.Contains(permissions, string(permission)) && w.Is(p) {
			found = w.existed(v, p, at)
		}
		return !found && w.err == nil
	})
	return found
}

// existed reports whether a principal is the same as after a revision.
func (w *Identity) existed(v *fsm.View, principal string, at fsm.Revision) bool {
	p, isObject := plugins.AccountOf(principal)
	if strings.HasPrefix(principal, "/") {
		p, isObject = fsm.Path(principal), true
	}
	if !isObject {
		return true
	}
	o, err := v.AsOf(p, at)
	if err != nil {
		w.err = err
	}
	return o.Exists()
}
