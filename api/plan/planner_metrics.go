package plan

import (
	"net/http"
	"time"

	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// Endpoint says what answers a path, in the words of Kinto's metrics.
type Endpoint struct {
	// Name is the name of Kinto's service: "hello", "batch", "record-plural", "bucket-object"; "":
	// the path leads to nothing that a Planner knows.
	Name string
	// IDs are the ids in the path, by "<kind>_id" or by the names in a plugin's route.
	IDs map[string]string
	// Masked is the path without its secrets, if it leads to a plugin's route. Otherwise it is empty.
	Masked string
}

// Endpoint describes what answers a path below the version prefix.
func (p *Planner) Endpoint(path string) Endpoint {
	switch path {
	case "/":
		return Endpoint{Name: "hello"}
	case batchPath:
		return Endpoint{Name: "batch"}
	}
	if at := p.endpoints.At(path); at != nil {
		return Endpoint{Name: at.Name(), IDs: at.Params(path), Masked: p.loggedPath(path)}
	}
	rt, ok := p.table.Route(path)
	if !ok {
		return Endpoint{}
	}
	e := Endpoint{Name: rt.Kind.Name + "-plural", IDs: make(map[string]string, len(rt.Links))}
	if rt.Object {
		e.Name = rt.Kind.Name + "-object"
	}
	for _, l := range rt.Links {
		e.IDs[l.Kind.Name+"_id"] = l.ID
	}
	return e
}

// MeasureStorage measures the time since begun as that of Kinto's storage for a request.
func (p *Planner) MeasureStorage(begun time.Time, r *protocol.Request) {
	if p.meter == nil {
		return
	}
	rt, ok := p.table.Route(r.Path)
	if !ok {
		return
	}
	method := map[string]string{http.MethodGet: "list_all", http.MethodHead: "count_all", http.MethodPost: "create", http.MethodDelete: "delete_all"}
	if rt.Object {
		method = map[string]string{http.MethodGet: "get", http.MethodHead: "get", http.MethodPut: "update", http.MethodPatch: "update", http.MethodDelete: "delete"}
	}
	p.meter.Since(begun, "backend.storage.seconds", plugins.Label{Name: "method", Value: method[r.Method]})
}

// Part is one request of a batch and what it was answered.
type Part struct {
	Method, Path string // the path below the version prefix, decoded
	Status       int
	Errno        int // of an error; otherwise 0
	Bytes        int // of the body
	// Counted is false for errors that Kinto raises, which its metrics do not count.
	Counted bool
	// Inherits says that the part has the same credentials as the batch.
	Inherits bool
	// UserID is its sender; "": anonymous, or not known.
	UserID string
}

// Parts returns the requests of a batch and their answers, from the request and the answer of the
// batch. It returns nil if r is not a batch, or was not answered with 200.
func (p *Planner) Parts(r *protocol.Request, resp *protocol.Response) (parts []Part) {
	if !IsBatch(r) || resp.Status != http.StatusOK {
		return nil
	}
	b, err := p.ReadBatch(r)
	if err != nil {
		return nil
	}
	responses, _ := canon.Value(resp.Body).Get("responses")
	responses.Elements(func(answer canon.Value) bool {
		if len(parts) == len(b.Parts) {
			return false
		}
		request, _, _ := b.Parts[len(parts)].Request(r)
		part := Part{Method: request.Method, Path: request.Path, Inherits: request.Header["authorization"] == r.Header["authorization"]}
		if part.Inherits {
			part.UserID = resp.UserID
		} else if len(parts) < len(resp.PartUsers) {
			part.UserID = resp.PartUsers[len(parts)]
		}
		status, _ := answer.Get("status")
		n, _ := status.Int()
		part.Status = int(n)
		text, _ := answer.Get("body")
		part.Bytes = len(text)
		if part.Status >= http.StatusBadRequest {
			errno, _ := text.Get("errno")
			n, _ := errno.Int()
			part.Errno = int(n)
		}
		part.Counted = reply.HasSecurityHeader(answer)
		parts = append(parts, part)
		return true
	})
	return parts
}
