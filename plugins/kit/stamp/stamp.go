// Package stamp ends what gives access later. Each such thing, from a session to a link in a mail,
// notes the security stamp of its user when it is made, and only works while the user has the same
// one. The stamp changes with the password, and when an operator ends the user's sessions or locks
// the user out. So nothing has to be found and deleted for that, and it holds on every node at
// once. Its API is stable.
package stamp

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// Kind is a kind of credentials: of what gives access later. Only those below exist, and a test
// fails for one that has no row in the table of table_test.go.
type Kind struct{ name string }

// The kinds of credentials.
var (
	Session     = declare("session")
	APIKey      = declare("API key")
	AdminLink   = declare("admin link")
	Passkey     = declare("passkey")
	PendingTOTP = declare("pending authenticator")
	Token       = declare("OpenID token")
	Ticket      = declare("ticket")
	Stream      = declare("open stream")
	Invitation  = declare("invitation")
	ResetLink   = declare("reset link")
	ConfirmLink = declare("pending address")
	ProfileKey  = declare("profile key")
)

var kinds []Kind

func declare(name string) Kind {
	kinds = append(kinds, Kind{name})
	return Kind{name}
}

// Kinds returns all kinds.
func Kinds() []Kind { return slices.Clone(kinds) }

// String returns the name of a way.
func (k Kind) String() string { return k.name }

var errNoKind = errors.New("stamp: this kind is not declared")

const digestBytes = 16

// Of returns the stamp of a user of any policy, for something that is made or used now. It is ""
// while the user is locked out: nothing may be made or accepted then. Errors come from r.
func Of(k Kind, user string, r fsm.Reader) (string, error) {
	account, err := plugins.Account(r, user)
	if err != nil {
		return "", err
	}
	password, _ := canon.Value(account.Data).Get("password")
	hash, _ := password.String()
	return With(k, user, hash, r)
}

// With is Of for a caller that has the user's credentials: the hash of a password that is about to be
// stored, or what a plugins.SecurityStamper returned.
func With(k Kind, user, credentials string, r fsm.Reader) (string, error) {
	l, err := load(k, user, r)
	if err != nil || l.Locked {
		return "", err
	}
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint64(make([]byte, 0, 128), uint64(l.NotBefore)), credentials...))
	return hex.EncodeToString(sum[:digestBytes]), nil
}

// Holds reports whether something that has noted a result of Of still works.
func Holds(k Kind, user, noted string, r fsm.Reader) (bool, error) {
	now, err := Of(k, user, r)
	return now != "" && now == noted, err
}

// NotBefore returns when an operator has last ended the access of a user, in ms; 0: never. It is for
// what cannot note a stamp, such as the token of another server.
func NotBefore(k Kind, user string, r fsm.Reader) (fsm.Timestamp, error) {
	l, err := load(k, user, r)
	return l.NotBefore, err
}

func load(k Kind, user string, r fsm.Reader) (Lock, error) {
	if k == (Kind{}) {
		return Lock{}, errNoKind
	}
	return peek(user, r)
}
