// Package profiles has what the server knows about a user of any policy: the confirmed address, and
// what the user shows to others. These are replicated rows that cause no events. No client can write
// them directly, so they can be trusted, unlike the data of an account. Its API is not stable.
package profiles

import (
	"encoding/json"
	"errors"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

var (
	// profiles are by the Digest of the user.
	profiles = plugins.NewTable[stored](plugins.TableOptions{Path: "/people/all/profiles", Export: true})
	// addresses are by the Digest of the address in lower case.
	addresses = plugins.NewTable[owner](plugins.TableOptions{Path: "/people/all/addresses", Export: true})
)

func init() { plugins.RegisterUserEraser(erase) }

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

// owner is a row of addresses.
type owner struct {
	User string `json:"user"`
}

// IsDigest reports whether a text has the form of a plugins.Digest.
func IsDigest(text string) bool {
	return len(text) == plugins.DigestLength && strings.Trim(text, "0123456789abcdef") == ""
}

// Waits reports whether the data of an account say that its first address is not confirmed yet.
func Waits(account canon.Value) bool {
	validated, _ := account.Get("validated")
	return string(validated) == "false"
}

// ByDigest returns the row of the user with this Digest. It is zero if there is none.
func ByDigest(digest string, r fsm.Reader) (Profile, error) {
	row, found, err := profiles.Get(r, profiles.List().Child(digest))
	if !found {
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
	row, _, err := profiles.Get(r, profileOf(user))
	if row.Profile.User = user; err != nil {
		return row.Profile, err
	}
	return row.current(r)
}

// Stamp returns the stamp that the user had when the row was read.
func (p *Profile) Stamp() string { return p.stamp }

func profileOf(user string) fsm.Path { return profiles.List().Child(plugins.Digest(user)) }

func rowOf(address string) fsm.Path {
	return addresses.List().Child(plugins.Digest(strings.ToLower(address)))
}

// Owner returns the user who has confirmed an address, or "".
func Owner(address string, r fsm.Reader) (string, error) {
	row, _, err := addresses.Get(r, rowOf(address))
	return row.User, err
}

// Save returns the operations that store p with a confirmed address, which may be empty. No other
// user may be its Owner.
func (p *Profile) Save(address string) ([]fsm.Op, error) {
	was := p.Email
	p.Email = address
	op, err := profiles.Put(profileOf(p.User), stored{*p, p.stamp, p.HadAddress})
	ops := []fsm.Op{op}
	if was != address && was != "" {
		ops = append(ops, addresses.Delete(rowOf(was)))
	}
	if was != address && address != "" {
		op, failed := addresses.Put(rowOf(address), owner{p.User})
		ops, err = append(ops, op), errors.Join(err, failed)
	}
	return ops, err
}

// erase is a plugins.UserEraser.
func erase(r fsm.Reader, user string) (ops []fsm.Op, err error) {
	row, found, err := profiles.Get(r, profileOf(user))
	if found {
		ops = append(ops, profiles.Delete(profileOf(user)))
	}
	if row.Profile.Email != "" {
		ops = append(ops, addresses.Delete(rowOf(row.Profile.Email)))
	}
	return ops, err
}
