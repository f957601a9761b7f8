// Package profiles has what the server knows about a user of any policy: the confirmed address, and
// what the user shows to others. These are replicated rows that cause no events. No client can write
// them directly, so they can be trusted, unlike the data of an account.
package profiles

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins/kit/stamp"
)

// The lists of the rows.
const (
	Root      = fsm.Path("/people")
	Profiles  = Root + "/all/profiles"  // by the Digest of the user
	Addresses = Root + "/all/addresses" // by the Digest of the address in lower case
	erasures  = Root + "/all/erasures"  // by the Digest of a user whose account was erased; empty
)

// DigestLength is the length of a Digest.
const DigestLength = 32

// Profile is the row of one user.
type Profile struct {
	User     string          `json:"id"` // with the prefix of the policy
	Name     string          `json:"name"`
	Findable bool            `json:"findable"`                // others can find the user by the address
	Key      json.RawMessage `json:"key,omitempty"`           // a public JWK (RFC 7517)
	Email    string          `json:"email,omitempty"`         // confirmed
	Pending  string          `json:"email_pending,omitempty"` // not confirmed yet; an account has it in its data

	// HadAddress says that the user has or had an address. The name then no longer counts as one: it
	// can be a mailbox that the user has left.
	HadAddress bool `json:"-"`

	stamp string // of the user, when the row was read
}

// stored is a Profile as it is stored: the data of a row cannot have a member "id".
type stored struct {
	Profile    Profile `json:"profile"`
	Stamp      string  `json:"stamp"` // Key and Pending end with it
	HadAddress bool    `json:"had_address,omitempty"`
}

// owner is a row of Addresses.
type owner struct {
	User string `json:"user"`
}

// Digest returns the id of a row for any text.
func Digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:DigestLength/2])
}

// IsDigest reports whether a text has the form of a Digest.
func IsDigest(text string) bool {
	return len(text) == DigestLength && strings.Trim(text, "0123456789abcdef") == ""
}

// Invitations returns the list of the open invitations of the user with this Digest.
func Invitations(digest string) fsm.Path { return Root.Child(digest).Child("invitations") }

// Waits reports whether the data of an account say that its first address is not confirmed yet.
func Waits(account canon.Value) bool {
	validated, _ := account.Get("validated")
	return string(validated) == "false"
}

// Read decodes the row at a path into v, which stays as it is if there is none.
func Read(r fsm.Reader, at fsm.Path, v any) (found bool, err error) {
	o, err := r.Get(at)
	if err != nil || !o.Exists() {
		return false, err
	}
	return true, json.Unmarshal(o.Data, v)
}

// Put returns the operation that stores v as the row at a path.
func Put(at fsm.Path, v any) (fsm.Op, error) {
	data, err := json.Marshal(v)
	if err == nil {
		data, err = canon.Canonical(data, canon.Limits{})
	}
	return fsm.Op{Type: fsm.OpPutSystemRow, Path: at, Data: data}, err
}

// Drop returns the operation that deletes the row at a path.
func Drop(at fsm.Path) fsm.Op {
	return fsm.Op{Type: fsm.OpDropSystemRows, Path: at.List(), Members: []string{at.ID()}}
}

// ByDigest returns the row of the user with this Digest. It is zero if there is none.
func ByDigest(digest string, r fsm.Reader) (Profile, error) {
	var row stored
	if found, err := Read(r, Profiles.Child(digest), &row); !found || err != nil {
		return Profile{}, err
	}
	return row.current(r)
}

// current returns the profile without what a thief may have left under an earlier stamp.
func (row *stored) current(r fsm.Reader) (p Profile, err error) {
	p = row.Profile
	p.HadAddress = row.HadAddress || p.Email != ""
	if p.stamp, err = stamp.Of(stamp.ProfileKey, p.User, r); p.stamp == "" || p.stamp != row.Stamp {
		p.Key, p.Pending = nil, ""
	}
	return p, err
}

// Load returns the row of a user, or a new one.
func Load(user string, r fsm.Reader) (Profile, error) {
	row := stored{Profile: Profile{User: user}}
	if _, err := Read(r, Profiles.Child(Digest(user)), &row); err != nil {
		return row.Profile, err
	}
	return row.current(r)
}

// Stamp returns the stamp that the user had when the row was read.
func (p *Profile) Stamp() string { return p.stamp }

func rowOf(address string) fsm.Path { return Addresses.Child(Digest(strings.ToLower(address))) }

// Owner returns the user who has confirmed an address, or "".
func Owner(address string, r fsm.Reader) (string, error) {
	var row owner
	_, err := Read(r, rowOf(address), &row)
	return row.User, err
}

// Save returns the operations that store p with a confirmed address, which may be empty. No other
// user may be its Owner.
func (p *Profile) Save(address string) ([]fsm.Op, error) {
	was := p.Email
	p.Email = address
	op, err := Put(Profiles.Child(Digest(p.User)), stored{*p, p.stamp, p.HadAddress})
	ops := []fsm.Op{op}
	if was != address && was != "" {
		ops = append(ops, Drop(rowOf(was)))
	}
	if was != address && address != "" {
		op, failed := Put(rowOf(address), owner{p.User})
		ops, err = append(ops, op), errors.Join(err, failed)
	}
	return ops, err
}

// Forget returns the operations that delete all rows of a user.
func Forget(user string, r fsm.Reader) (ops []fsm.Op, err error) {
	digest := Digest(user)
	p, err := ByDigest(digest, r)
	if err != nil {
		return nil, err
	}
	if p.User != "" {
		ops = append(ops, Drop(Profiles.Child(digest)))
	}
	if p.Email != "" {
		ops = append(ops, Drop(rowOf(p.Email)))
	}
	// A scan is slow in a transaction that deletes thousands of accounts.
	if l, err := r.List(Invitations(digest)); err != nil || l.Count == 0 {
		return ops, err
	}
	err = r.Scan(Invitations(digest), fsm.ScanOptions{}, func(o *fsm.Object) bool {
		ops = append(ops, Drop(o.Path))
		return true
	})
	return ops, err
}

// NoteErased returns the operation that Erased looks for. It has to come after the deletion of the
// user's account.
func NoteErased(user string) fsm.Op {
	return fsm.Op{Type: fsm.OpPutSystemRow, Path: erasures.Child(Digest(user)), Data: []byte("{}")}
}

// Erased reports whether a user's data were erased with the deletion that left this tombstone of the
// account, or after it. Then no object names the user any more.
func Erased(user string, tombstone *fsm.Object, r fsm.Reader) (bool, error) {
	o, err := r.Get(erasures.Child(Digest(user)))
	return o.Exists() && o.Revision > tombstone.Revision, err
}
