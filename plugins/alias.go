package plugins

import "quinto/fsm"

// Alias gives paths a different meaning for each user, like /buckets/default. A request for such
// a path needs a user: anonymous requests get 401. A batch answer repeats the requested path.
// Everything else in an answer is about the resolved path.
type Alias interface {
	// Covers reports whether a path is an alias. The path is percent-decoded and has no version
	// prefix. Covers is called for every request.
	Covers(path string) bool
	// Resolve returns what a covered path means. An *Error refuses the request. It is called on
	// any node and must have no effects.
	Resolve(r *AliasRequest) (*AliasTarget, error)
	// Claim says whether the object at a path is the bucket to which the alias leads a user. Nobody
	// else may create that one. userID is empty for nobody in particular.
	Claim(at fsm.Path, userID string) Claim
}

// AliasRequest is the input of Alias.Resolve.
type AliasRequest struct {
	Method, Path string
	UserID       string // never empty
}

// AliasTarget is what a path means for a user.
type AliasTarget struct {
	Path string // replaces the path of the request; no Alias may cover it
	// Ensure lists objects that must exist, parents before children. Missing ones are created in
	// the transaction of the request, empty and owned by the user. This happens even if the
	// request is a GET or is refused in the end. Hooks are asked about them, but the user needs
	// no permission to create them. An id that the kind does not allow makes the request a 400.
	Ensure []fsm.Path
	// If data.id in the request's body is OldID, it is replaced with NewID. Empty: nothing is
	// replaced.
	OldID, NewID string
	// EmptyBody replaces a missing body of a PUT, PATCH or POST, as JSON. nil: nothing does.
	EmptyBody []byte
}

// Claim says whether an object is the personal bucket of a user.
type Claim int

// The claims, from the weakest to the strongest.
const (
	ClaimNone     Claim = iota // no user's
	ClaimPossible              // perhaps another user's, but clients make such ids too
	ClaimLikely                // probably another user's
	ClaimOwn                   // that of the user who was asked about
)
