package session

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

const (
	// LocksPath is the list of the users who are locked out, below the version prefix.
	LocksPath = "/__locks__"
	// maxUser is the length of the longest id of a user, in bytes.
	maxUser = 1024
)

// Lockout is a user who is locked out, as administrators see it.
type Lockout struct {
	User  string        `json:"user"`
	Since fsm.Timestamp `json:"since"` // ms
}

// Ended says what Revoke has ended.
type Ended struct {
	User     string `json:"user"`
	Sessions int    `json:"sessions"`
	APIKeys  int    `json:"api_keys"`
	Passkeys int    `json:"passkeys"`
}

// Lockouts returns the users who are locked out, the latest first.
func Lockouts(r fsm.Reader) ([]Lockout, error) {
	locks, err := stamp.All(r)
	all := make([]Lockout, len(locks))
	for i, l := range locks {
		all[i] = Lockout{l.User, l.NotBefore}
	}
	return all, err
}

func notFound(format string, args ...any) error {
	return &plugins.Error{Status: http.StatusNotFound, Message: fmt.Sprintf(format, args...)}
}

// checkUser refuses an id that nobody has: an operator who mistypes one must not believe that a thief
// is out. Only accounts are known before their users come.
func (s *Sessions) checkUser(user string, r fsm.Reader) error {
	policy, id, _ := strings.Cut(user, ":")
	switch {
	case user == plugins.LocalAdministrator:
		return nil
	case id == "" || len(user) > maxUser || !utf8.ValidString(user) || strings.ContainsFunc(user, unicode.IsControl):
		return &plugins.Error{Status: http.StatusBadRequest, Message: "The id of a user with its prefix is needed, such as account:bob."}
	case s.policy(user) == nil:
		return notFound("This server has no users whose ids begin with %q.", policy+":")
	case policy != plugins.AccountKind:
		return nil
	}
	account, err := r.Get(plugins.Accounts.Child(id))
	if err == nil && !account.Exists() && !account.Deleted {
		err = notFound("There is no account %q.", id)
	}
	return err
}

// Revoke returns the operations that end all that gives access in a user's name, except the user's
// own credentials. With lock, those stop working too, until Unlock. The first operation does that, and
// the others tidy up. A *plugins.Error says that there is no such user.
func (s *Sessions) Revoke(user string, lock bool, r fsm.Reader) (ended Ended, ops []fsm.Op, err error) {
	if err := s.checkUser(user, r); err != nil {
		return ended, nil, err
	}
	if ended, err = s.count(user, r); err != nil {
		return ended, nil, err
	}
	ops, err = stamp.End(user, lock, s.now(), r)
	rows, failed := Forget(user, r)
	return ended, append(ops, rows...), errors.Join(err, failed)
}

// count returns what a user has that still works.
func (s *Sessions) count(user string, r fsm.Reader) (Ended, error) {
	all, err := of(user, r)
	ring, failed := s.keyringOf(user, r)
	ended := Ended{User: user, Passkeys: len(ring.keys)}
	for _, one := range all {
		switch lasts, err := s.lasts(one, r); {
		case err != nil:
			return ended, err
		case lasts && one.Grants != nil:
			ended.APIKeys++
		case lasts:
			ended.Sessions++
		}
	}
	return ended, errors.Join(err, failed)
}

// Unlock returns the operations that let a user sign in again. A *plugins.Error says that the user
// is not locked out.
func (s *Sessions) Unlock(user string, r fsm.Reader) ([]fsm.Op, error) {
	ops, err := stamp.Unlock(user, s.now(), r)
	if err == nil && len(ops) == 0 {
		err = notFound("%q is not locked out.", user)
	}
	return ops, err
}

// EndAll returns operations that end the sessions and admin links of all users, but no API key. If
// there are many, more says that it has to be called again.
func EndAll(r fsm.Reader) (ops []fsm.Op, more bool, err error) {
	const maxOps = 200 // two for each user
	var failed error
	err = r.Lists(func(list fsm.Path, l fsm.ListInfo) bool {
		if l.Count == 0 || !tokens.Has(list) {
			return true
		}
		var all []*row
		failed = r.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
			if one := decode(o); one != nil && one.Grants == nil {
				all = append(all, one)
			}
			return true
		})
		ops = append(ops, remove(all...)...)
		return failed == nil && len(ops) < maxOps
	})
	return ops, len(ops) >= maxOps, errors.Join(err, failed)
}

// lockRoutes returns the endpoints below LocksPath.
func (s *Sessions) lockRoutes() []plugins.Route {
	const one = LocksPath + "/*user" // ids of OpenID users can have slashes
	return []plugins.Route{
		{Method: http.MethodGet, Path: LocksPath, Name: "locks", Handle: s.listLocks, OpenAPI: openAPI},
		{Method: http.MethodPut, Path: one, Name: "lock", Plan: s.lock, OpenAPI: openAPI},
		{Method: http.MethodDelete, Path: one, Name: "lock", Plan: s.unlock, OpenAPI: openAPI},
	}
}

func (s *Sessions) byAdmin(r *plugins.RouteRequest) bool {
	return slices.ContainsFunc(s.admins, r.Is)
}

func (s *Sessions) listLocks(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	if !s.byAdmin(r) {
		return &plugins.RouteResponse{Err: plugins.ErrDenied}
	}
	all, err := Lockouts(r.View)
	out := plugins.Data(http.StatusOK, all)
	out.Err = errors.Join(err, out.Err)
	return &out
}

func (s *Sessions) lock(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	return s.revoke(r, r.Params["user"], true)
}

// revoke is Revoke for an administrator's request.
func (s *Sessions) revoke(r *plugins.RouteRequest, user string, lock bool) (*plugins.RoutePlan, error) {
	if !s.byAdmin(r) {
		return nil, plugins.ErrDenied
	}
	if lock && user == r.UserID {
		return nil, forbidden("You could not undo that. To lock yourself out, use quinto lock-user.")
	}
	if _, err := readData[struct{}](r.Body, "{}"); err != nil {
		return nil, err
	}
	ended, ops, err := s.Revoke(user, lock, r.View)
	if err != nil {
		return nil, err
	}
	line := plugins.Audit{Action: "user.sign-out", Object: user}
	if lock {
		line.Action = "user.lock"
	}
	out := plugins.Data(http.StatusOK, ended)
	return &plugins.RoutePlan{Ops: ops, Response: out, Audit: line}, nil
}

func (s *Sessions) unlock(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if !s.byAdmin(r) {
		return nil, plugins.ErrDenied
	}
	ops, err := s.Unlock(r.Params["user"], r.View)
	if err != nil {
		return nil, err
	}
	out := plugins.Data(http.StatusOK, map[string]string{"user": r.Params["user"]})
	return &plugins.RoutePlan{Ops: ops, Response: out, Audit: plugins.Audit{Action: "user.unlock", Object: r.Params["user"]}}, nil
}
