// Package reserved has the rule for names that carry rights. Rights are given to a name, such as
// that of an account or a group, and a later object of that name has them all. So a name is reserved
// if the settings give rights to it or to something below it, or if such an object was deleted.
// docs/adr/0040-names-and-origins.md has the reasons. Its API is stable.
package reserved

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/plugins"
)

// Names has a row for each deleted name that is reserved. Unlike a tombstone, the row outlasts a purge
// and the deletion of the parent. It has only hashes, so it can outlast an erasure too.
var Names = plugins.NewTable[row](plugins.TableOptions{Path: "/names/all/reserved", Export: true})

// erasures has a row for each user who was erased, by his Digest.
var erasures = plugins.NewTable[struct{}](plugins.TableOptions{Path: "/people/all/erasures"})

// MaxOwners limits how many earlier owners of a name are remembered.
const MaxOwners = 16

// row is a row of Names.
type row struct {
	Owners []string `json:"owners"`
}

func digest(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return base64.RawURLEncoding.EncodeToString(sum[:16])
}

func rowOf(at fsm.Path) fsm.Path { return Names.List().Child(digest(string(at))) }

// Concerns reports whether a path is that of a bucket or a group.
func Concerns(at fsm.Path) bool {
	bucket, collection := fsm.Scopes(at)
	return bucket != "" && collection == ""
}

// Reserve returns the operation that reserves the name of a deleted object. The users among owners
// can have it again.
func Reserve(at fsm.Path, owners []string) fsm.Op {
	kept := row{Owners: []string{}}
	for _, owner := range owners {
		if len(kept.Owners) < MaxOwners && !strings.HasPrefix(owner, "/") {
			kept.Owners = append(kept.Owners, digest(string(at), owner))
		}
	}
	op, _ := Names.Put(rowOf(at), kept) // a digest and texts never fail
	return op
}

// Find reports whether Reserve was called for a path, and whether it named a user as an owner.
// Errors come from r.
func Find(r fsm.Reader, at fsm.Path, user string) (found, owner bool, err error) {
	kept, found, err := Names.Get(r, rowOf(at))
	return found, slices.Contains(kept.Owners, digest(string(at), user)), err
}

// NoteErased returns the operation that Erased looks for. It has to come after the deletion of the
// user's account, if he has one.
func NoteErased(user string) fsm.Op {
	return erasures.PutEmpty(erasures.List().Child(plugins.Digest(user)))
}

// Erased reports whether a user's data were erased after a revision, such as that of his account's
// tombstone. Then no object of that time names the user any more. Errors come from r.
func Erased(user string, after fsm.Revision, r fsm.Reader) (bool, error) {
	o, err := r.Get(erasures.List().Child(plugins.Digest(user)))
	return o.Exists() && o.Revision > after, err
}

// Name is the name of an object that is about to be created.
type Name struct {
	Kind      string // "account", "bucket" or "group"
	Path      fsm.Path
	Principal string // that the object stands for; "": none, but objects below it can
}

// InSettings says why only an administrator can have the name, or returns "". privileged are the
// principals that the settings give rights to. An earlier owner does not count: he may have guessed
// the name before the settings had it.
func (n Name) InSettings(privileged []string) string {
	if slices.ContainsFunc(privileged, func(p string) bool { return p == n.Principal || fsm.Path(p).Under(n.Path) }) {
		return "The settings give rights to this name: only an administrator can create the " + n.Kind + "."
	}
	return ""
}

// Deleted says why a user cannot have the name of a deleted object, or returns "". Errors come from r.
func (n Name) Deleted(r fsm.Reader, user string) (string, error) {
	found, owner, err := Find(r, n.Path, user)
	if err == nil && !found && n.Principal != "" {
		var was fsm.Object
		was, err = r.Get(n.Path)
		found = was.Deleted
	}
	if err != nil || !found || owner {
		return "", err
	}
	return "This name belonged to a deleted " + n.Kind + ", and may still have rights: ask an administrator to create it again.", nil
}
