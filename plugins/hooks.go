package plugins

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"quinto/fsm"
)

// Principals that every request has, or every request of a user.
const (
	Everyone      = "system.Everyone"
	Authenticated = "system.Authenticated"
)

// Is reports whether the sender of a request has a principal: a user id, "system.Everyone",
// "system.Authenticated", or a group, such as "/buckets/b/groups/g". The membership becomes part
// of the decision. If the group cannot be read, the result is false, and the request fails in
// any case.
type Is func(principal string) bool

// Granted reports whether an ACL gives the sender one of permissions. It only reads groups if no
// other principal is enough.
func (is Is) Granted(acl fsm.ACL, permissions ...string) (granted bool) {
	for _, groups := range []bool{false, true} {
		acl.Each(func(permission, principal []byte) bool {
			granted = bytes.HasPrefix(principal, []byte("/")) == groups && slices.Contains(permissions, string(permission)) && is(string(principal))
			return !granted
		})
		if granted {
			break
		}
	}
	return granted
}

// Principals returns all principals of the sender. It has to read each of the sender's groups,
// and others can add the sender to many. So use it only to show the list. To decide something,
// use Is. An error of the state fails the request, as with Is.
type Principals func() []string

// Change is one write of one object, as BeforeCommit sees it before it is in the log.
type Change struct {
	Kind       string        // "bucket", "group", "collection", "record", or a kind of a plugin
	Action     fsm.Action    // create, update, delete
	Path       fsm.Path      // of the object
	Old        *fsm.Object   // the current object; nil on create. Read only
	New        *fsm.Object   // the new object; nil on delete. A hook may replace New.Data and New.ACL
	UserID     string        // the sender, for example "basicauth:…"; empty: anonymous
	Is         Is            // checks principals of the sender
	Principals Principals    // lists principals of the sender
	View       fsm.Reader    // the state that the write is decided on; everything read here becomes part of the decision
	Now        fsm.Timestamp // the leader's clock, ms
	Meter      *Meter        // takes the hook's measurements; its methods also work if it is nil
	// Header has the headers of the request, with lower-case names. Read only.
	Header map[string]string
	// Also adds an operation to the transaction of the change, after the request's own
	// operations. Hooks are not asked about it. An OpSetListTimestamp with HasTime can choose the
	// first time of a new object's list.
	Also func(op fsm.Op)
	// After is for BeforeCommit to append to. The functions are called when the request, or its part of
	// a batch, has made all its own changes, and can write more. They can return what BeforeCommit can,
	// but an error refuses a batch as a whole, and also stops an erasure. No quota refuses their update
	// of the collection of a changed record, so keep that small.
	After []func(tx Tx) error
	// NetQuotas can be set by BeforeCommit if After may free the room that other writes need. Quotas then
	// check the change together with what follows it, by the result. Their refusal ends a whole batch.
	NetQuotas bool
	// Body is that of the request, as canonical JSON; nil: it has none. It can have passwords. Read only.
	Body []byte
	// Memo lets hooks remember something from one change to the next, while one request is being
	// decided. They need it because View does not include operations of Also until the request
	// is complete. Keys must begin with the name of the plugin.
	Memo map[string]any
	// BySession says that the sender showed a session's token, and not the user's own credentials.
	BySession bool
	// Scope is what the kind's Scope returned. It is zero if the server itself makes the change.
	Scope Scope
	// Discard can be set by a hook if Scope.Blind is. The object is then not stored, but the answer
	// says that it was. In an Erasure it turns down a deletion, or what a trigger writes: the object only
	// loses the user's permissions.
	Discard bool
	// Erasure says that the change is part of the erasure of a user. Hooks are told, and can add
	// operations, but their edits and errors have no effect.
	Erasure bool
	// Cause says why the object changes.
	Cause Cause
	// ByPlugin says that it comes from Tx.Write, which can replace a whole collection record by record. So
	// triggers cannot hold it against other records of the same collection.
	ByPlugin bool
	// Shares says that the sender asks for other permissions than the object would have anyway.
	Shares bool
	// Trial says that a writer of the bucket only tries the change. He gets the answer, not the sender.
	Trial bool
	// DryRun says that a file of records is checked, and that View lacks those of its earlier batches.
	DryRun bool
	// Revives says that a new object takes the place of a tombstone.
	Revives bool
	// HasTime says that the object gets New.LastModified, and not the next time of its list.
	HasTime bool
	// IsAdmin reports whether the sender is one of quinto.admin_principals. It is nil with ByImport.
	IsAdmin func() bool
	// May is like RouteRequest.May. An API key also needs a grant. It is nil with ByImport. For what
	// Change.After writes, it answers for the sender of the request.
	May func(permission string, at fsm.Path) (bool, error)
	// Batch is the batch that the request is part of, or nil.
	Batch *Batch
	// Work takes the cost of what a hook computes, so that other requests get their turns.
	Work *fsm.Work
}

// Cause is the reason for a Change.
type Cause int

// The causes. With all but the first, the user is ServerUser, or that of Tx.Write.
const (
	ByRequest Cause = iota // a client asks for it
	ByTrigger              // a trigger or Change.After makes it, in the transaction of a request
	ByTask                 // it is part of Host.Transact, where a hook cannot return *Deferred
	ByImport               // an import or the restore of a bucket; only a trigger is told of it
)

// ServerUser makes the changes that follow from declarations. Their readers do not learn whose request
// has caused them.
const ServerUser = "quinto:server"

// Batch is a batch that is being decided.
type Batch struct {
	Transaction bool
	// Statuses are those of the parts that are decided. The next part is the current one.
	Statuses []int
	// Parts returns all parts. It can also be called in the Work of a Deferred.
	Parts func() []BatchPart
}

// BatchPart is one request of a Batch, as the client sent it. It can have passwords.
type BatchPart struct {
	Method, Path, Query string
	Body                []byte
}

// BeforeCommit is called on the leader for each write, while it is decided. It may refuse the
// write by returning an *Error. It may edit the write by replacing c.New.Data (a JSON object
// without id and last_modified) or c.New.ACL, but must never change their bytes in place.
// *Unavailable fails the request with a 503. *Deferred has slow work done first, with no locks
// held. Any other error fails the request with a 500. If a write conflicts with another one, it
// is decided again. So a hook may run more than once for one request, and must have no effects
// of its own.
type BeforeCommit interface {
	BeforeCommit(ctx context.Context, c *Change) error
}

// ErrDenied refuses a request because of missing permissions. The answer is a 401 with
// challenges if the sender is not authenticated, and otherwise a 403.
var ErrDenied = errors.New("plugins: denied")

// MaxWorks limits how often the hooks of one kind may return Deferred in one request. A hook that
// needs more must refuse.
const MaxWorks = 100

// Unavailable is the error of a hook that cannot decide now. The request is answered with 503,
// Retry-After and this message, and nothing is written.
type Unavailable struct{ Message string }

// Error implements error.
func (u *Unavailable) Error() string { return u.Message }

// Error is the error with which a hook refuses a write.
type Error struct {
	Status  int    // HTTP status, 400 to 499; anything else counts as 403
	Errno   int    // Kinto's errno; 0: the API chooses one for the status
	Message string // shown to the client
	Title   string // member "error" of the answer; empty: the name of the status
	// Location and Name make it a 400 about one part of the request, for example "body" and
	// "data.id", in Kinto's format. Without Name, it is about the whole request.
	Location, Name string
	// Fields make it a 400 about several parts of the request.
	Fields []FieldError
	// Header has additional headers for the answer. They are not used in a 400 about parts of
	// the request.
	Header map[string]string
	// Details is JSON for the member "details" of the answer. It is not used there either.
	Details []byte
}

// FieldError is one mistake in a request, as the details of Kinto's 400 list them.
// Kind.Check leaves Location and Errno out, because it only sees the data in the body.
type FieldError struct {
	Location, Name, Description string
	Errno                       int // 0: none
}

// Error implements error.
func (v *Error) Error() string { return fmt.Sprintf("refused with %d: %s", v.HTTPStatus(), v.Message) }

// HTTPStatus returns Status, or 403 if that is not a 4xx.
func (v *Error) HTTPStatus() int {
	if len(v.Fields) > 0 {
		return http.StatusBadRequest
	}
	if v.Status < 400 || v.Status > 499 {
		return http.StatusForbidden
	}
	return v.Status
}

// RunBefore calls the hooks in order, and returns the first error. Each hook sees the edits of
// earlier ones. A panic in a hook becomes an error. In an erasure, only the plugin of the user's
// account can refuse, because it decides who may delete the account.
func RunBefore(ctx context.Context, hooks []BeforeCommit, c *Change) error {
	for _, h := range hooks {
		if err := runOne(ctx, h, c); err != nil && (!c.Erasure || hasAccounts(h, c.Kind)) {
			return err
		}
	}
	return nil
}

// hasAccounts reports whether the objects of a kind stand for users, and h provides that kind.
func hasAccounts(h BeforeCommit, kind string) bool {
	p, ok := h.(KindProvider)
	return ok && slices.ContainsFunc(p.Kinds(), func(k Kind) bool { return k.Name == kind && k.User != nil })
}

// Eraser is a plugin whose rows can have copies of what users wrote. After an erasure, the leader
// shows it each of these rows.
type Eraser interface {
	// Copies reports whether the rows of a list can have such copies.
	Copies(list fsm.Path) bool
	// Erase returns the operations that remove from a row what fsm.Reader.Erased reports, or none.
	// Errors are those of r.
	Erase(r fsm.Reader, row *fsm.Object) ([]fsm.Op, error)
}

func runOne(ctx context.Context, h BeforeCommit, c *Change) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("plugins: hook %T panicked: %v", h, p)
		}
	}()
	return h.BeforeCommit(ctx, c)
}

// Observer is told about each change, on every node, in order, soon after the node has applied
// it. Delivery is not guaranteed: it misses changes from before the node started, and may miss
// some while the node is far behind. It must not block.
type Observer interface {
	Observe(e *fsm.Event)
}

// Authenticator finds out from the Authorization header who sends a request.
type Authenticator interface {
	// Name is the prefix of the user ids, without the colon, such as "basicauth".
	Name() string
	// Authenticate returns the user id without prefix. ok is false if the header is not for this
	// authenticator, or if the credentials are wrong. An error means that it could not find out.
	// It must not read anything except r.
	Authenticate(ctx context.Context, authorization string, r fsm.Reader) (userID string, ok bool, err error)
	// Challenge returns the value of the WWW-Authenticate header in a 401; "": none.
	Challenge() string
	// Security returns a security definition of Swagger 2.0 for the API document, such as
	// {"type":"basic"}; "": none.
	Security() string
}
