package model

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"quinto/fsm/canon"
)

// maxAnswerBytes bounds an answer of the server.
const maxAnswerBytes = 128 << 20

// Request is a request to the API. Path is below the version prefix, and can have a query.
type Request struct {
	Method string `json:"method"`
	Path   string `json:"path"`
	Body   []byte `json:"body,omitempty"`
}

// Response is its answer. Next is the header Next-Page.
type Response struct {
	Status int    `json:"status"`
	Next   string `json:"next,omitempty"`
	Body   []byte `json:"body"`
}

// Server answers requests. An error means that no answer has come.
type Server func(ctx context.Context, r Request) (Response, error)

// OverHTTP returns the Server at a URL, with or without its "/v1". credentials are "name:password", a
// token, or empty.
func OverHTTP(client *http.Client, address, credentials string) Server {
	base := strings.TrimSuffix(strings.TrimRight(address, "/"), "/v1") + "/v1"
	return func(ctx context.Context, q Request) (Response, error) {
		r, err := http.NewRequestWithContext(ctx, q.Method, base+q.Path, bytes.NewReader(q.Body))
		if err != nil {
			return Response{}, err
		}
		r.Header.Set("Content-Type", "application/json")
		if name, password, ok := strings.Cut(credentials, ":"); ok {
			r.SetBasicAuth(name, password)
		} else if credentials != "" {
			r.Header.Set("Authorization", "Bearer "+credentials)
		}
		resp, err := client.Do(r)
		if err != nil {
			return Response{}, err
		}
		defer func() { _ = resp.Body.Close() }() // only reading
		body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
		return Response{resp.StatusCode, resp.Header.Get("Next-Page"), body}, err
	}
}

// refusal is an answer with a status of 400 or more.
type refusal struct {
	path   string
	status int
	body   canon.Value
}

// Error implements error.
func (r *refusal) Error() string {
	v, _ := r.body.Get("message")
	message, _ := v.String()
	return strings.TrimSpace(fmt.Sprintf("%s: %d %s %s", r.path, r.status, http.StatusText(r.status), printable(message)))
}

// call returns the JSON of an answer, and the query of the next page. The error can be a *refusal.
func (s Server) call(ctx context.Context, r Request) (body canon.Value, next string, err error) {
	answer, err := s(ctx, r)
	if err != nil {
		return nil, "", err
	}
	if body, err = canon.Canonical(answer.Body, canon.Limits{}); answer.Status >= http.StatusMultipleChoices {
		return nil, "", &refusal{r.Path, answer.Status, body}
	} else if err != nil {
		return nil, "", fmt.Errorf("%s: the answer is not that of quinto: %w", r.Path, err)
	}
	to, err := url.Parse(answer.Next)
	if err != nil {
		return nil, "", err
	}
	return body, to.RawQuery, nil
}

// each calls f for the objects of a list, on all its pages.
func (s Server) each(ctx context.Context, list, query string, f func(id string, data canon.Value)) error {
	for query != "" {
		body, next, err := s.call(ctx, Request{Method: http.MethodGet, Path: list + "?" + query})
		if err != nil {
			return err
		}
		page, _ := body.Get("data")
		for data := range page.Elements {
			v, _ := data.Get("id")
			id, _ := v.String()
			f(id, data)
		}
		query = next
	}
	return nil
}

func (s Server) ids(ctx context.Context, list string) (ids []string, err error) {
	err = s.each(ctx, list, "_fields=id", func(id string, _ canon.Value) { ids = append(ids, id) })
	return ids, err
}

// stored is an object on the server.
type stored struct {
	data        canon.Value // without id and last_modified
	permissions Permissions
	modified    int64 // 0: it does not exist
}

func (s Server) get(ctx context.Context, path string) (o stored, err error) {
	o.data = canon.Value("{}")
	body, _, err := s.call(ctx, Request{Method: http.MethodGet, Path: path})
	if err != nil {
		return o, err
	}
	data, _ := body.Get("data")
	modified, _ := data.Get("last_modified")
	permissions, _ := body.Get("permissions")
	o.data = canon.Delete(canon.Delete(data, "id"), "last_modified")
	o.modified, _ = modified.Int()
	err = json.Unmarshal(permissions, &o.permissions)
	return o, err
}
