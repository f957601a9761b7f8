package attach

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"quinto/api/attach/files"
	"quinto/api/attach/links"
	"quinto/api/config"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/protocol/cors"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

// Service decides about files. *resource.Service implements it. Its refusals lack the headers of CORS.
type Service interface {
	// CheckUpload decides the POST of an attachment without its body.
	CheckUpload(ctx context.Context, r *protocol.Request) (allowed *plan.Allowance, refusal *protocol.Response)
	// CheckForm refuses texts of a form that are not JSON.
	CheckForm(u *protocol.Upload) error
	// Submit has the leader decide and commit a request with an Upload.
	Submit(ctx context.Context, r *protocol.Request) *protocol.Response
	// RecordRefusal records a refusal in the audit log.
	RecordRefusal(r *protocol.Request, refusal error)
	// FindFile returns the file at a location. With signed, the sender needs no permission.
	FindFile(ctx context.Context, r *protocol.Request, location string, signed bool) (row *links.Row, refusal *protocol.Response)
	// FindResumable returns an unfinished upload, or plan.ErrNoResumable.
	FindResumable(ctx context.Context, allowed *plan.Allowance, id string, withPieces bool) (*links.Resumable, []links.Piece, error)
	// AppendCORS adds the headers of CORS for one of the Service's own endpoints.
	AppendCORS(r *protocol.Request, answer *protocol.Response)
	// Error returns the answer for an error.
	Error(err error) *protocol.Error
}

// Store keeps the bytes. *files.Store implements it, and describes the errors.
type Store interface {
	// Room refuses a file of size bytes that does not fit.
	Room(size int64) error
	// Put stores up to limit bytes on this node. It returns the errors of r.
	Put(ctx context.Context, r io.Reader, limit int64) (files.File, error)
	// Discard deletes a file from Put that the leader has not heard of.
	Discard(f files.File)
	// Spread makes a file safe enough to be named. It gives up by itself if it makes no progress.
	Spread(ctx context.Context, f files.File) error
	// Open reads a part of a file. A whole file that is damaged fails before its last bytes.
	Open(ctx context.Context, f files.File, offset, length int64) (io.ReadCloser, error)
}

// Node is what uploads need to know of the cluster. *cluster.Node implements it.
type Node interface {
	// Revision returns that of this node's state.
	Revision() fsm.Revision
	// PeersHaveRoom reports whether, as far as is known, all other nodes have room for files.
	PeersHaveRoom() bool
}

const (
	// MaxDownloads is how many files a node sends at a time.
	MaxDownloads = 1024
	// The names of the limits.
	downloadsLimit   = "downloads"
	uploadsLimit     = "quinto.attachments_uploads"
	userUploadsLimit = "quinto.attachments_user_uploads"

	// A location follows these paths.
	downloadPath = Word + "s/"
	linkPath     = Word + "-links/"

	// The names of the endpoints.
	formEndpoint     = "attachment"
	downloadEndpoint = "attachment-file"
	linkEndpoint     = "attachment-link"
	tusEndpoint      = "attachment-upload"
)

// Files answers uploads and downloads. It is safe for concurrent use and need not be closed.
type Files struct {
	service            Service
	store              Store
	node               Node
	config             *config.Config
	cors               *cors.Policy
	uploads, downloads *fairqueue.Limiter
	perUser            userLimiter
	meter              uploadMeter
	throttle           *throttle
}

// New returns a Files. It does not change c.
func New(service Service, store Store, c *config.Config, node Node) *Files {
	return &Files{service: service, store: store, node: node, config: c, cors: cors.New(c),
		uploads: fairqueue.NewLimiter(uploadsLimit, c.Attachments.Uploads, 0), downloads: fairqueue.NewLimiter(downloadsLimit, MaxDownloads, 0),
		throttle: newThrottle(node.Revision, c.Attachments.BusyBytes, fairqueue.Processors()),
		perUser:  userLimiter{most: c.Attachments.UserUploads, users: map[fairqueue.Client]*queue{}}}
}

// Limiters implements api.Files.
func (f *Files) Limiters() []*fairqueue.Limiter { return []*fairqueue.Limiter{f.uploads, f.downloads} }

// Endpoint implements api.Files.
func (*Files) Endpoint(method, path string) string {
	switch rest, ok := belowAttachment(path); {
	case strings.HasPrefix(path, downloadPath):
		return downloadEndpoint
	case strings.HasPrefix(path, linkPath):
		return linkEndpoint
	case ok && len(rest) == 0 && method == http.MethodPost:
		return formEndpoint
	case (len(rest) == 1 || len(rest) == 2) && rest[0] == tusSegment:
		return tusEndpoint
	}
	return ""
}

// belowAttachment returns the segments that follow the attachment of a record in a path.
func belowAttachment(path string) (rest []string, ok bool) {
	s := strings.SplitN(path, "/", 11)
	if len(s) < 8 || s[1] != "buckets" || s[3] != "collections" || s[5] != "records" || s[7] != Word[1:] || slices.Contains(s[1:], "") {
		return nil, false
	}
	return s[8:], true
}

// call is one request.
type call struct {
	*Files
	ctx     context.Context // has no deadline
	r       *protocol.Request
	client  Client
	allowed *plan.Allowance // set by allow
	content io.ReadCloser   // the body of the answer, if that is a file
}

// step is what a call does once its head is accepted.
type step func() (*protocol.Response, error)

// Begin implements api.Files.
func (f *Files) Begin(ctx context.Context, r *protocol.Request, client Client) (*protocol.Response, Transfer) {
	c := &call{Files: f, ctx: ctx, r: r, client: client}
	var next step
	var err error
	var decorate func(*protocol.Response)
	switch f.Endpoint(r.Method, r.Path) {
	case downloadEndpoint:
		next, err, decorate = c.download, c.checkMethod(http.MethodGet, http.MethodHead), c.shareDownload
	case linkEndpoint:
		next, err, decorate = c.link, c.checkMethod(http.MethodGet, http.MethodHead), c.shareDownload
	case tusEndpoint:
		next, err = c.beginTus()
		decorate = c.shareTus
	default:
		next, err = c.beginForm()
		decorate = func(answer *protocol.Response) { f.service.AppendCORS(r, answer) }
	}
	finish := func(answer *protocol.Response, err error) *protocol.Response {
		if err != nil {
			answer = f.answerFor(err)
		}
		if c.allowed != nil {
			answer.UserID = c.allowed.User
		}
		decorate(answer)
		return answer
	}
	if err != nil {
		return finish(nil, err), nil
	}
	return nil, func() (*protocol.Response, io.ReadCloser) {
		answer := finish(next())
		return answer, c.content
	}
}

// answeredError ends a call with an answer that was made elsewhere.
type answeredError struct{ answer *protocol.Response }

// Error implements error.
func (e answeredError) Error() string { return http.StatusText(e.answer.Status) }

func (f *Files) answerFor(err error) *protocol.Response {
	if e, ok := errors.AsType[answeredError](err); ok {
		return e.answer
	}
	if errors.Is(err, files.ErrLost) || errors.Is(err, files.ErrDamaged) {
		err = &plugins.Unavailable{Message: "No intact copy of the file was found."}
	}
	return f.service.Error(err).Response()
}

// brief returns the context for one decision.
func (c *call) brief() (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.ctx, c.config.Timeouts.Request)
}

// checkMethod ends a call that is a preflight, has another method, or comes from a foreign origin.
func (c *call) checkMethod(methods ...string) error {
	if answer := c.cors.Intercept(c.r, methods); answer != nil {
		return answeredError{answer}
	}
	return nil
}

// share adds the headers of CORS. Scripts may read the usual headers, and those in exposed.
func (c *call) share(answer *protocol.Response, exposed string) {
	if c.cors.Enabled() {
		answer.Header = append(c.cors.Append(slices.Clip(answer.Header), cors.Base, c.r.Header["origin"]),
			protocol.Field("Access-Control-Expose-Headers", exposed))
	}
}

// refuse returns an error about the parameters of a request.
func refuse(status int, message string) *protocol.Error {
	return &protocol.Error{Status: status, Errno: protocol.ErrnoInvalidParameters, Message: message}
}
