// Package session has the sessions of users. A user opens one with a password, or any other
// credentials, and gets a token. The token then replaces the credentials on every node, until the
// session ends. So a browser need not keep a password, and a node need not check one.
//
// A session ends after some time without use, after a longer time in any case, when the user ends it, and
// when the user's stamp changes. "Without use" costs no writes: the client renews the session from
// time to time, for as long as somebody uses it.
//
// Applications get long sessions, and the admin page short ones. An API key is a long session with
// grants, which needs no renewal. A passkey is one more way to open a session. An account with
// one-time codes can only be used through sessions. Its API is not stable.
package session

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"quinto/api/auth"
	"quinto/api/config"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
	"quinto/plugins/kit/stamp"
)

const (
	// Path is the list of the sender's sessions, below the version prefix.
	Path = "/sessions"
	// Lifetime is how long a short session can last, however often it is renewed.
	Lifetime = 8 * time.Hour
	// LinkTime is how long a link of Link can be used.
	LinkTime = 10 * time.Minute
	// FreshTime is how long a new session may create API keys and passkeys.
	FreshTime = 10 * time.Minute
	// PerUser is how many sessions a user can have. A new one then ends the one that was not renewed
	// for longest. He can have as many API keys besides.
	PerUser = 100

	// perHour limits the new sessions of everybody, and nobody gets more than half of them. It counts
	// on the leader.
	perHour = 50_000
)

// Sessions knows who has which session. It is safe for concurrent use.
type Sessions struct {
	// Announcer tells users of their new API keys and passkeys; nil: nobody does. Set it before the
	// first request.
	Announcer plugins.Announcer

	policies []plugins.Authenticator
	admins   []string
	secret   string        // of the server
	issuer   string        // the name of the server in authenticators
	idle     time.Duration // of short sessions
	long     config.Sessions
	now      func() fsm.Timestamp
	limiter  *fairqueue.Limiter
}

// New returns the sessions of users whom policies authenticate. now is the clock.
func New(policies []plugins.Authenticator, c *config.Config, now func() fsm.Timestamp) *Sessions {
	return &Sessions{policies: policies, admins: c.Admins, secret: c.Auth.UserIDSecret, issuer: c.Project.Name,
		idle: c.SessionIdle, long: c.Sessions, now: now, limiter: fairqueue.NewLimiter("new sessions", perHour, 0)}
}

func ms(d time.Duration) fsm.Timestamp { return fsm.Timestamp(d.Milliseconds()) }

// User returns the user whose session's token is in an Authorization header. He is anonymous if there
// is no such session any more.
func (s *Sessions) User(authorization string, r fsm.Reader) (*auth.Identity, error) {
	found, err := find(authorization, r)
	if err != nil {
		return nil, err
	}
	return s.userOf(found, r)
}

// Owner is like User, for a name from Of.
func (s *Sessions) Owner(name string, r fsm.Reader) (*auth.Identity, error) {
	found, err := load(fsm.Path(name), r)
	if err != nil {
		return nil, err
	}
	return s.userOf(found, r)
}

func (s *Sessions) userOf(one *row, r fsm.Reader) (*auth.Identity, error) {
	if one == nil || one.Link {
		return auth.Anonymous(), nil
	}
	if lasts, err := s.lasts(one, r); !lasts {
		return auth.Anonymous(), err
	}
	who := auth.NewIdentity(one.User, r)
	who.Key, who.Sudo = one.Grants, one.sudo(s.now())
	return who, nil
}

// Of returns a name for the session whose token is in a header, which Lasts understands. It is ""
// if the header has other credentials.
func Of(authorization string, r fsm.Reader) (string, error) {
	found, err := find(authorization, r)
	if err != nil || found == nil {
		return "", err
	}
	return string(found.at), nil
}

// Lasts reports whether a session has not ended yet. name is from Of.
func (s *Sessions) Lasts(name string, r fsm.Reader) (bool, error) {
	found, err := load(fsm.Path(name), r)
	if err != nil || found == nil {
		return false, err
	}
	return s.lasts(found, r)
}

func (s *Sessions) lasts(one *row, r fsm.Reader) (bool, error) {
	if one.Until <= s.now() {
		return false, nil
	}
	if one.Via != "" {
		if ended, err := stamp.NotBefore(stamp.Token, one.Via, r); err != nil || ended >= one.Created || s.policy(one.Via) == nil {
			return false, err
		}
	}
	if !one.Strong {
		if must, err := s.mustBeStrong(one.User, r); must || err != nil {
			return false, err
		}
	}
	now, err := s.Stamp(one.kind(), one.User, r)
	return now != "" && now == one.Stamp, err
}

// policy returns the policy of a user; nil: this server does not have it.
func (s *Sessions) policy(user string) plugins.Authenticator {
	name, _, _ := strings.Cut(user, ":")
	for _, p := range s.policies {
		if p.Name() == name {
			return p
		}
	}
	return nil
}

// HasAccount reports whether the credentials of a user are on this server, so that the stamp tells
// when they end.
func (s *Sessions) HasAccount(user string) bool {
	_, ok := s.policy(user).(plugins.SecurityStamper)
	return ok
}

// Stamp is like stamp.Of, but also "" for somebody whom no policy would sign in.
func (s *Sessions) Stamp(w stamp.Kind, user string, r fsm.Reader) (_ string, err error) {
	var credentials string
	switch p := s.policy(user).(type) {
	case nil:
		if user != plugins.LocalAdministrator {
			return "", nil
		}
	case plugins.SecurityStamper:
		_, id, _ := strings.Cut(user, ":")
		if credentials, err = p.SecurityStamp(id, r); err != nil || credentials == "" {
			return "", err
		}
	}
	return stamp.With(w, user, credentials, r)
}

// lifetime returns how long a long session or an API key of a user can last.
func (s *Sessions) lifetime(user string) time.Duration {
	if p, ok := s.policy(user).(plugins.SessionLimiter); ok {
		return min(s.long.Lifetime, p.SessionLifetime())
	}
	return s.long.Lifetime
}

// Link returns the token with which user can open one session, within LinkTime, and the operation
// that stores it. It fails while the user is locked out. For an account, that is a sudo session, in
// which an administrator can add a first second factor.
func Link(user string, now fsm.Timestamp, r fsm.Reader) (token string, op fsm.Op, err error) {
	one := &row{User: user, Created: now, Renewed: now, Until: now + ms(LinkTime), Link: true, Strong: true, Sudo: user != plugins.LocalAdministrator}
	if one.Stamp, err = stamp.Of(stamp.AdminLink, user, r); one.Stamp == "" {
		return "", op, cmp.Or(err, fmt.Errorf("%s is locked out: use quinto unlock-user %[1]s first", user))
	}
	token = one.newToken()
	op, err = tokens.Put(one.at, one)
	return token, op, err
}

// ProgramLink is like Link, for a program that acts in a user's name. Its session is no sudo session,
// and its row is swept if it is never used. It also fails if no policy has such a user.
func (s *Sessions) ProgramLink(user string, r fsm.Reader) (token string, ops []fsm.Op, err error) {
	now := s.now()
	one := &row{User: user, Created: now, Renewed: now, Until: now + ms(LinkTime), Link: true, Strong: true}
	if one.Stamp, err = s.Stamp(stamp.AdminLink, user, r); one.Stamp == "" {
		return "", nil, cmp.Or(err, fmt.Errorf("no session for the user %q, who does not exist or is locked out", user))
	}
	token = one.newToken()
	ops, err = store(nil, one)
	return token, ops, err
}

// Forget returns the operations that delete a user's sessions and API keys, and his other credentials
// that tables declare, such as passkeys.
func Forget(user string, r fsm.Reader) ([]fsm.Op, error) {
	list := tokens.List(plugins.Digest(user))
	others, err := plugins.DeleteCredentials(r, user)
	l, failed := r.List(list)
	// A scan is slow in a transaction that deletes thousands of accounts.
	if err = errors.Join(err, failed, r.RequireList(list)); err != nil || l.Count == 0 {
		return others, err
	}
	all, err := of(user, r)
	return append(remove(all...), others...), err
}
