package clients

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"quinto/scripts/internal/checker"
)

// The records that the clients write, and the users. Before Run, the caller must create the
// bucket and the collection as Owner.
const (
	BucketPath     = "/buckets/faults"
	CollectionPath = BucketPath + "/collections/c"
	RecordsPath    = CollectionPath + "/records"
	Owner          = "tester"
	Stranger       = "stranger" // may only read the guard record, and only at times
)

// Node is a node that gets requests.
type Node interface {
	// Name returns the name of the node in the history.
	Name() string
	// Send makes one try. It returns when there is an answer, or soon after ctx has ended.
	Send(ctx context.Context, r *Request) Answer
}

func send(n Node, r *Request, limit time.Duration) Answer {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return n.Send(ctx, r)
}

// Request is a request that may be sent several times.
type Request struct {
	Method, Path string // Path has the query, but not the version
	Body         []byte
	Header       map[string]string
	User         string // also the password
}

// Answer is the answer to a request. Err is set if there was none.
type Answer struct {
	Status    int
	ETag      int64
	Revision  uint64
	Staleness int64  // ms
	Next      string // path of the next page
	Location  string // path of what was created
	Offset    int    // bytes that a resumable upload has
	Body      []byte
	Sent      bool // the request may have reached the node
	Err       error
}

// NewAnswer returns an Answer with what the clients need. header must return the value of a
// header, or "".
func NewAnswer(status int, header func(name string) string, body []byte) Answer {
	a := Answer{Status: status, Body: body, Sent: true}
	a.ETag = number(strings.Trim(header("ETag"), `"`))
	a.Revision = uint64(number(header("Quinto-Revision")))
	a.Next, a.Location = pathIn(header("Next-Page")), pathIn(header("Location"))
	a.Staleness = number(header("Quinto-Staleness"))
	a.Offset = int(number(header("Upload-Offset")))
	return a
}

func pathIn(url string) string {
	if _, path, ok := strings.Cut(url, "/v1/"); ok {
		return "/" + path
	}
	return ""
}

func number(s string) int64 {
	n, _ := strconv.ParseInt(s, 10, 64)
	return max(n, 0)
}

// Decided reports whether the answer is a success or a refusal by the state.
func (a *Answer) Decided() bool { return a.Err == nil && a.Status >= 200 && a.Status < 500 }

// nothingDone reports whether the node said that it did nothing.
func (a *Answer) nothingDone() bool {
	if a.Err != nil {
		return !a.Sent
	}
	return a.Status == http.StatusInsufficientStorage ||
		a.Status == http.StatusServiceUnavailable && !bytes.Contains(a.Body, []byte("unknown"))
}

func (a *Answer) digest() string {
	return fmt.Sprintf("%d %d rev %d %.12x", a.Status, a.ETag, a.Revision, sha256.Sum256(a.Body))
}

// Record is an object in an answer of the API.
type Record struct {
	ID       string `json:"id"`
	V        string `json:"v"`
	P        string `json:"p"`
	Modified int64  `json:"last_modified"`
	Deleted  bool   `json:"deleted"`
}

// Value returns the object as a history has it.
func (r *Record) Value() checker.Value {
	return checker.Value{Object: r.ID, V: r.V, P: r.P, Modified: r.Modified, Deleted: r.Deleted}
}

// parseRecord reads the body of an answer about one object.
func parseRecord(body []byte) *checker.Value {
	var b struct {
		Data *Record `json:"data"`
	}
	if json.Unmarshal(body, &b) != nil || b.Data == nil || b.Data.ID == "" {
		return nil
	}
	v := b.Data.Value()
	return &v
}

// parseList reads the body of an answer with a list.
func parseList(body []byte) ([]checker.Value, error) {
	var b struct {
		Data []Record `json:"data"`
	}
	if err := json.Unmarshal(body, &b); err != nil {
		return nil, err
	}
	out := make([]checker.Value, len(b.Data))
	for i := range b.Data {
		out[i] = b.Data[i].Value()
	}
	return out, nil
}
