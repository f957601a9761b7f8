// Package search finds records by words in them, in all collections that a user may read.
//
// The records are read, the newest first. So a search can stop at any place, from where the next
// request goes on. In a collection with a text index, it looks for the beginnings of words in the
// fields of the index, and only reads records that have them. Elsewhere it reads all, and finds the
// words anywhere. Its API is not stable.
package search

import (
	"context"
	_ "embed"
	"errors"
	"net/url"
	"strconv"
	"strings"
	"time"

	"quinto/api/admission"
	"quinto/api/auth"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/query"
	"quinto/api/query/words"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// OpenAPI describes the endpoints that package api serves with this package.
//
//go:embed openapi.yaml
var OpenAPI string

// Path is the endpoint, below the version prefix.
const Path = "/__search__"

// Limits of one request.
const (
	// MaxTime is how long it reads. What it does at least does not depend on the time, so each
	// request gets further.
	MaxTime = 5 * time.Second
	// MaxHits is how many records it finds, and MaxBytes how many bytes it shows of them.
	MaxHits  = 100
	MaxBytes = 192 << 10
	// maxLists is how many collections are searched at the same time, the newest records of all of
	// them first. If the user may read more, the others follow.
	maxLists = 10_000
)

// Search is one request. It is for one goroutine.
type Search struct {
	view    *fsm.View
	planner *plan.Planner
	who     *auth.Identity
	// What is searched for in collections with a text index, and in the others.
	indexed, anywhere *words.Query
	limit             int
	from              place
	sealer            sealer

	// For tests.
	time            time.Duration
	lists, mostRows int
}

// New reads the query of a request. The Search owns v, and Close closes it. secret is the same on all
// nodes, and known to nobody else. The error is a refusal, after which v is still the caller's.
func New(r *protocol.Request, p *plan.Planner, v *fsm.View, who *auth.Identity, secret string) (*Search, error) {
	s := &Search{view: v, planner: p, who: who, limit: MaxHits, sealer: newSealer(secret, v.ClusterID()),
		time: MaxTime, lists: maxLists, mostRows: maxRows}
	values, err := url.ParseQuery(r.Query)
	if err != nil {
		return nil, protocol.QueryEncoding(r.Query)
	}
	if err := query.CheckParams(r.Query, "q", "_limit", "_token"); err != nil {
		return nil, plan.QueryError(err)
	}
	refuse := func(name, why string) (*Search, error) {
		return nil, protocol.Invalid(protocol.FieldError{Location: query.Location, Name: name, Description: why})
	}
	text := values.Get("q")
	if s.indexed, err = words.ParsePrefixes(text); err == nil {
		s.anywhere, err = words.ParseParts(text)
	}
	if err != nil {
		return refuse("q", err.Error())
	}
	if s.indexed.Len() == 0 {
		return refuse("q", "a word to search for is needed")
	}
	if limit := values.Get("_limit"); limit != "" {
		if s.limit, err = strconv.Atoi(limit); err != nil || s.limit < 1 {
			return refuse("_limit", "a number above 0 is needed")
		}
		s.limit = min(s.limit, MaxHits)
	}
	if token := values.Get("_token"); token != "" {
		var ok bool
		if s.from, ok = s.sealer.place(token); !ok {
			return refuse("_token", "not a token of this search")
		}
	}
	return s, nil
}

// User returns the user, with the prefix of the policy; "": anonymous.
func (s *Search) User() string { return s.who.User }

// Revision returns the revision of the state that is searched.
func (s *Search) Revision() fsm.Revision { return s.view.Revision() }

// Close ends the use of the state.
func (s *Search) Close() { s.view.Close() }

// Postponed is the result of a search that did not get its turn in time.
func (s *Search) Postponed() Result { return Result{Next: s.sealer.token(&s.from)} }

// Result is how a search ended.
type Result struct {
	// Searched is how many records were read that the user may read.
	Searched int
	// Next is the token to go on with; "": everything is searched.
	Next string
}

// Run searches until it has found enough, everything is searched, or its time is over. ctx has to be
// that of a turn (see admission.Control). stop is asked now and then whether to end early. found gets
// each hit as JSON, the newest first. After an error, the search can be repeated.
func (s *Search) Run(ctx context.Context, stop func() bool, found func(hit []byte)) (Result, error) {
	begun := time.Now()
	v := s.view.For(admission.Work(ctx))
	who := s.who.On(v)
	who.SetWork(v.Work())
	m := &merge{Search: s, view: v, plan: s.planner.Within(ctx, v), who: who, found: found}
	over := func(share time.Duration) bool { return stop() || time.Since(begun) >= s.time/share }
	at := s.from
	for {
		err := m.open(&at, func() bool { return over(2) })
		if err == nil {
			err = m.run(&at, func() bool { return over(1) })
		}
		if err == nil {
			err = who.Err()
		}
		switch {
		case errors.Is(err, fsm.ErrTimeOver):
			return Result{Searched: m.searched, Next: s.sealer.token(&at)}, nil
		case err != nil:
			return Result{}, err
		case len(m.places) > 0 || m.full():
			return Result{Searched: m.searched, Next: s.sealer.token(&at)}, nil
		case at.Last == "":
			return Result{Searched: m.searched}, nil
		}
		at = place{First: at.Last}
		if over(1) {
			return Result{Searched: m.searched, Next: s.sealer.token(&at)}, nil
		}
	}
}

// appendHit appends what is shown of a record: where it is, and where the words are in it.
func appendHit(b []byte, q *words.Query, o *fsm.Object) []byte {
	segments := strings.Split(string(o.Path), "/") // "", buckets, b, collections, c, records, r
	b = canon.AppendString(append(b, `{"id":`...), o.Path.ID())
	b = strconv.AppendInt(append(b, `,"last_modified":`...), int64(o.LastModified), 10)
	b = canon.AppendString(append(b, `,"bucket_id":`...), segments[2])
	b = canon.AppendString(append(b, `,"collection_id":`...), segments[4])
	b = canon.AppendString(append(b, `,"uri":`...), string(o.Path))
	b = appendMatches(append(b, `,"matches":`...), q, o.Path.ID(), o.Data)
	return append(b, '}')
}
