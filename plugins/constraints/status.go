package constraints

import (
	"cmp"
	"context"
	_ "embed"
	"net/http"
	"net/url"
	"strings"

	"quinto/fsm"
	"quinto/plugins"
)

// MaxChecked bounds the entries of one index that a request for violations reads.
const MaxChecked = 1000

//go:embed openapi.yaml
var openAPI string

// Routes implements plugins.RouteProvider.
func (*plugin) Routes() []plugins.Route {
	return []plugins.Route{{Method: http.MethodGet, Path: "/buckets/:bucket_id/collections/:collection_id/constraints", Name: "constraints",
		Query: []string{"after"}, OpenAPI: openAPI, Handle: func(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
			all, err := statuses(r)
			answer := plugins.Data(http.StatusOK, all)
			answer.Err = cmp.Or(err, answer.Err)
			return &answer
		}}}
}

// status is what a client learns of an index.
type status struct {
	ID         string      `json:"id"`
	State      string      `json:"state"`
	Violations []violation `json:"violations"`
	Next       string      `json:"next,omitempty"` // the parameter "after" for more of them
}

// violation is a record that clashes with another, or whose target does not exist.
type violation struct {
	Record string `json:"record"`
	With   string `json:"with,omitempty"`
}

func statuses(r *plugins.RouteRequest) ([]status, error) {
	collection := fsm.Path(r.Path).List()
	if may, err := r.May("write", collection); !may {
		return nil, cmp.Or(err, plugins.ErrDenied)
	}
	if o, err := r.View.Get(collection); !o.Exists() {
		return nil, cmp.Or[error](err, &plugins.Error{Status: http.StatusNotFound, Message: "There is no such collection."})
	}
	query, _ := url.ParseQuery(r.Query) // the server has checked it
	after, all := query.Get("after"), []status{}
	own, err := catalogOf(r.View, collection)
	for i := 0; err == nil && i < len(own.Indexes); i++ {
		if x := &own.Indexes[i]; after == "" || strings.HasPrefix(after, x.Prefix) {
			all = append(all, status{ID: x.Name, State: map[bool]string{true: "building", false: "ready"}[x.Building], Violations: []violation{}})
			err = all[len(all)-1].findViolations(r.View, collection, x, after)
		}
	}
	if err == nil && after != "" && len(all) == 0 {
		err = &plugins.Error{Status: http.StatusBadRequest, Location: "querystring", Name: "after", Message: "No constraint has this position."}
	}
	return all, err
}

func (s *status) findViolations(r fsm.Reader, collection fsm.Path, x *index, after string) error {
	list, prefix := entriesOf(collection), x.Prefix
	if x.To == "" {
		prefix += clashMark
	}
	rows, err := scan(r, entries, list, prefix, after, MaxChecked)
	if len(rows) == MaxChecked {
		s.Next = rows[len(rows)-1].id
	}
	for i := 0; err == nil && i < len(rows); i++ {
		record := rows[i].row.Record
		if x.To == "" {
			var owner entry
			owner, _, err = entries.Get(r, list.Child(x.Prefix+rows[i].id[len(prefix):][:digestLength]))
			s.Violations = append(s.Violations, violation{record, owner.Record})
			continue
		}
		o, failed := r.Get(recordsOf(collection).Child(record))
		target, unread := r.Get(x.target(collection, o.Data))
		if err = cmp.Or(failed, unread); !target.Exists() {
			s.Violations = append(s.Violations, violation{Record: record})
		}
	}
	return err
}
