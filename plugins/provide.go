package plugins

import (
	"context"
	"encoding/json"

	"quinto/fsm"
)

// Grant is one way to be allowed an action: a permission on the object itself or on an ancestor,
// which is named by its kind.
type Grant struct{ Kind, Permission string }

// Kind describes an additional kind of objects: one row in the table of resources. The settings
// NAME_create_principals, NAME_read_principals and NAME_write_principals give rights on all of its
// objects, if Module.Settings declares them.
type Kind struct {
	Name        string   // "account"
	Plural      string   // "accounts": the segment of the URI
	Parent      string   // name of the parent's kind; empty: a root list
	NeedsParent bool     // 404 if the parent does not exist
	Permissions []string // that can be set on an object, such as "read", "write"
	// Grants says what allows each action on an object: "read", "write", "read:attributes" (GET
	// of the object; "read" if absent) and "<child>:create". Nil: read and write on the object
	// itself.
	Grants map[string][]Grant
	// Guarded restricts a list to users whom Grants names. Read access to the parent is then not
	// enough: other users only see the objects that are shared with them.
	Guarded  bool
	Children []string          // plural names of the lists below an object
	NewID    func() string     // makes the id for a POST without one; nil: eight characters
	ValidID  func(string) bool // nil: Kinto's rule for names
	// ListMethods and ObjectMethods are the allowed methods, in the order of the Allow header,
	// which adds OPTIONS. Nil: all. If ObjectMethods is empty and not nil, objects have no URL.
	ListMethods, ObjectMethods []string
	// Fields are the fields that a query may use. Nil: any.
	Fields []string
	// TextFields only contain strings, so a number in a filter is compared as a string.
	TextFields []string
	// PlainHead makes HEAD of a list return the same headers as GET. Otherwise HEAD counts the
	// objects.
	PlainHead bool
	// Show returns the data of an object as clients and queries see it: a canonical JSON object
	// without id and last_modified. Nil: the stored data. Unless whole is set, the field Late
	// may be left out, because it is expensive.
	Show func(r fsm.Reader, o *fsm.Object, whole bool) ([]byte, error)
	Late string
	// About returns the one object to which all entries refer that a query of the list can
	// match, or "" if there may be several. Only the entries about that object are then read.
	// where returns the text that a field must have in all matches.
	About func(list fsm.Path, where func(field string) (text string, ok bool)) fsm.Path
	// OpenAPI is the text of a file as for Route.OpenAPI. Its definition with the kind's name is the
	// schema of the data in the API document. Empty: any data is shown as allowed.
	OpenAPI string
	// Check validates and completes the data of a PUT or POST, or the merged data of a PATCH.
	// The data is a JSON object without white space, and may have id and last_modified. Check
	// returns the data to store and the mistakes, with names relative to the data. Nil accepts
	// every JSON object.
	Check func(data []byte) ([]byte, []FieldError)
	// NeedsData refuses a PUT or POST without data.
	NeedsData bool
	// Scope returns which objects of a root list exist for a request. Nil: all. It may refuse
	// the request with an *Error, which counts before the permissions for a write, and after them
	// for a read.
	Scope func(r *ScopeRequest) (Scope, error)
	// Complete has the last word on the data that a write stores, after Check and before the
	// hooks. It may refuse with an *Error, or return a *Deferred. It may run more than once for one
	// request.
	Complete func(ctx context.Context, d *Draft) ([]byte, error)
	// Hidden fields are stored but never shown: no answer contains them, no filter finds them,
	// and no notifier gets them. Hooks, observers and the log have them.
	Hidden []string
	// Credentials are the fields of a kind with User whose changes the audit log names.
	Credentials []string
	// User returns the user that an object stands for. A DELETE with ?data=true then deletes the
	// data of that user first. Nil: the objects are not users.
	User func(id string) string
	// KeepTombstones keeps `quinto purge-deleted` away from the kind.
	KeepTombstones bool
	// Exposure says what strangers can do because of objects of this kind, in a sentence for each
	// thing. The operator of a node that others can reach is warned of it. Nil: nothing.
	Exposure func(r fsm.Reader) ([]string, error)
}

// ScopeRequest is the input of a Kind's Scope.
type ScopeRequest struct {
	Method string
	UserID string // with its prefix; empty: anonymous
	Is     Is
	Named  bool   // the URL, or data.id of a POST, names an object
	ID     string // of that object

	Authorization string // the header
	Patch         []byte // the body of a PATCH as canonical JSON; nil if it is not JSON
	View          fsm.Reader
	Now           fsm.Timestamp // the clock, ms
}

// Scope says which objects exist for a request.
type Scope struct {
	All       bool   // all objects
	ID        string // otherwise only this object
	Principal string // gets write permission on the objects that the request creates; empty: the user
	// Means, if not empty, replaces the id that the request names. It is for ids with several spellings.
	Means string
	// As is the sender of this one request, if the kind has checked credentials of its own.
	As string
	// Blind makes a PUT or POST a creation whose answer does not tell whether the object exists. If
	// it does, a hook of the kind must set Change.Discard.
	Blind bool
}

// Draft is data that is about to be stored.
type Draft struct {
	Method string
	ID     string // empty for a POST without one
	Scope  Scope
	Sent   []byte // the data as it was sent, "{}" if there was none; nil for a JSON patch
	Old    []byte // the stored data; nil on create
	New    []byte // without id and last_modified
}

// KindProvider adds kinds of objects.
type KindProvider interface {
	Kinds() []Kind
}

// CachePrefix begins the names of replicated settings that correspond to Kinto's cache. A flush of the
// server deletes them, and they may be deleted at any time. A plugin with such settings adds its
// own name after it.
const CachePrefix = "cache/"

// Capability is a feature that the hello view lists for clients.
type Capability struct {
	Name string // the key, for example "basicauth"
	Body string // a JSON object: description, url and more
	// BodyAt, if not nil, replaces Body. base is the URL of the version prefix for the client that
	// asks, such as "http://host/v1".
	BodyAt func(base string) string
	// BodyIn, if not nil, replaces Body by one that depends on the state. Anybody can ask for it, so it
	// must read little. An error fails the request.
	BodyIn func(r fsm.Reader) (string, error)
	// Health, if not nil, gives __heartbeat__ a member with this Name. An error makes that false, and the
	// answer a 503. Anybody can ask, so requests at the same time share one call. It must end with ctx.
	// A read-only server does not call it.
	Health func(ctx context.Context) error
	// Copies, if not nil, is for a plugin that copies records with Tx.Write. For any of the collections
	// between which it does, it returns all of them, the original last, and otherwise nil. A file of one
	// then stays while a record of another names it, and the readers of that collection can download it.
	Copies func(collection fsm.Path) []fsm.Path
	// Synchronous is for a plugin that is a Notifier: its first attempt is made before the write is
	// answered, as with Kinto's listeners. That slows down all writes, so it suits settings for tests.
	// A write waits up to MaxSynchronousWait, and succeeds whatever comes of it. It is read at the start.
	Synchronous bool
	// Prepare, if not nil, is called before BodyAt. It returns a *Deferred if slow work has to be
	// done first, such as asking another server. Any other error fails the request.
	Prepare func() error
	// User, if not nil, returns members for "user" in the hello view, by name, as JSON.
	User func(ctx context.Context, userID string, r fsm.Reader) (map[string][]byte, error)
}

// CapabilityProvider adds capabilities to the hello view. It is called for each hello view.
type CapabilityProvider interface {
	Capabilities() []Capability
}

// Route is an endpoint outside the table of resources. It has either Handle or Plan.
type Route struct {
	Method string // "GET", which serves HEAD too
	// Path is below the version prefix, for example "/attachments/:id". A last segment "*name"
	// matches the rest of a path, even an empty one. The first pattern that matches gets a request,
	// whatever its method, and before any kind. A node does not start if that hides a whole route.
	Path string
	// Name is Kinto's name for the endpoint, such as "flush". Metrics use it. Empty: Path.
	Name string
	// OpenAPI is the text of a file in OpenAPI 2.0, usually the plugin's embedded openapi.yaml. Its
	// operation with this method and path goes into the API document. Empty: the route is not shown
	// there. docs/reference/plugins.md says what the file can leave out.
	OpenAPI string
	// Query names the parameters that the query string can have, each once. Others get a 400, except
	// for those that clients add to get past caches. With AnyParameter, the route itself decides.
	Query []string
	// Listing means that the route answers like a list of objects, with ETag, Next-Page and
	// similar headers. Scripts of other sites may then read these headers.
	Listing bool
	// Local means that the route answers from this node's own state, even if no leader is known.
	Local bool
	// Here means that Handle answers requests with any method on the node that got them: commands to
	// the cluster or to nodes, which change nothing in the state. They cannot be part of a batch.
	Here bool
	// Handle answers on the node that got the request. It must not write.
	Handle func(ctx context.Context, r *RouteRequest) *RouteResponse
	// Plan decides on the leader what to write and what to answer. It may be called twice for
	// one request, and must have no effects of its own. What it reads with Get becomes part of
	// the decision. An *Error refuses the request. A *Deferred has slow work done before Plan is
	// called again.
	Plan func(ctx context.Context, r *RouteRequest) (*RoutePlan, error)
	// Concurrent means that Plan does not rely on being the only one for its path. Otherwise the
	// path is locked, and a Plan that takes more than 100 ms is thrown away and called again.
	Concurrent bool
}

// AnyParameter in Route.Query lets every query string through.
const AnyParameter = "*"

// RouteRequest is the input of a Route. It owns its bytes.
type RouteRequest struct {
	Method, Path, Query string
	Base                string            // absolute URL of the version prefix, such as "http://host/v1"
	Params              map[string]string // values of the ":name" segments of the Route
	Header              map[string]string // lower-case names
	Body                []byte
	UserID              string
	Is                  Is
	Principals          Principals
	View                fsm.Reader
	Now                 fsm.Timestamp // the clock, ms
	Client              string        // address
	// May reports whether the sender may "read" or "write" the object at a path, as a request to
	// Kinto could. It uses the permissions of the object and its ancestors, and the settings. If
	// the object does not exist, only the others count.
	May func(permission string, at fsm.Path) (bool, error)
	// Could is like May, at an earlier revision, or at the oldest one that is known. An object
	// that was deleted and created again since then counts as missing.
	Could func(permission string, at fsm.Path, r fsm.Revision) (bool, error)
	// Named reports whether an object about the past, such as an entry of a history, gives the
	// sender one of permissions. A group counts if the sender belongs to it and it already
	// existed then.
	Named func(o *fsm.Object, permissions ...string) (bool, error)
	// Page filters, sorts and pages objects by a query string, as the GET of a list does. at is the
	// timestamp of their list, and fields are those that the query may use. The error is an *Error for a
	// wrong query.
	Page func(query string, all []fsm.Object, at fsm.Timestamp, fields []string) (Page, error)
	// BySession says that the sender showed a session's token, and not the user's own credentials.
	BySession bool
	// InBatch says that the request is a part of a batch.
	InBatch bool
	// Grow has to be called before an answer grows to so many bytes, if it can have megabytes. The route
	// must return its error: the node, or the answer to a batch, has no room.
	Grow func(bytes int) error
	// As returns an Actor for a user. It is nil in Handle.
	As func(userID string) Actor
	// SignIn returns the plan of POST /sessions for a user who has proved to the route who he is. code is
	// his one-time code, if he has sent one. The plan can be a 401 that counts a wrong code. With sudo, the
	// session stands for his own credentials. It is nil in Handle, and an error in a batch.
	//
	// via is the user whose credentials he has shown. If that is another one, the session lasts no longer
	// than those of via, and cannot create API keys or passkeys.
	SignIn func(userID, via, code string, sudo bool) (*RoutePlan, error)
}

// Page is the part of a list that a query asks for.
type Page struct {
	Objects   []byte        // a JSON array
	Timestamp fsm.Timestamp // of the list when its first page was read, for the ETag
	Next      string        // the query string of the next page; empty: there is none
}

// Actor acts for a user in the Plan of a Route. What it writes comes before RoutePlan.Ops, and
// hooks are asked about it. It checks no permissions by itself. Plan must return its errors.
type Actor interface {
	// May is like RouteRequest.May.
	May(permission string, at fsm.Path) (bool, error)
	// Update replaces the data and the permissions of an object that exists.
	Update(old *fsm.Object, data []byte, acl fsm.ACL) error
	// Erase deletes the user's data, like DELETE /__user_data__. Unless it is done, another request
	// has to go on.
	Erase() (done bool, err error)
}

// RouteResponse is a complete answer. Header names are sent as written. Content-Type is
// application/json unless Header has another one.
type RouteResponse struct {
	Status int
	Header map[string]string
	Body   []byte
	// Redirect, if not empty, makes the answer a 307 to this URL, with the page of Kinto's
	// framework. Status and Body are then ignored, and Header must have neither Location nor
	// Content-Type.
	Redirect string
	// Err, if not nil, replaces the answer: ErrDenied, an *Error, or any other error, which
	// becomes a 500. A *Deferred has slow work done before the route is called again.
	Err error
}

// Data returns an answer with the body {"data": data}, which no cache may store. If data has no
// JSON form, Err says so.
func Data(status int, data any) RouteResponse {
	body, err := json.Marshal(map[string]any{"data": data})
	return RouteResponse{Status: status, Header: map[string]string{"Cache-Control": "no-store"}, Body: body, Err: err}
}

// RoutePlan is the result of a Route's Plan. Without Ops, nothing is written.
type RoutePlan struct {
	Ops      []fsm.Op
	Response RouteResponse
	// Unstored, if not nil, replaces Response in the answer to the request that commits Ops. It
	// may contain secrets, because it is not in the log. A part of a batch, and a request that
	// is repeated after its answer was lost, get Response.
	Unstored *RouteResponse
	// Audit adjusts the line in the audit log.
	Audit Audit
}

// RouteProvider adds endpoints. It is called once, after Provision.
type RouteProvider interface {
	Routes() []Route
}
