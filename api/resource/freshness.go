package resource

import (
	"net/url"
	"strconv"
	"strings"
	"time"

	"quinto/api/protocol"
	"quinto/fsm"
)

// demand is how fresh a client wants an answer.
type demand struct {
	fsm.Freshness
	named   bool // the client has named the level
	bounded bool
	bound   time.Duration // the highest staleness
}

var levels = map[string]fsm.Level{"": fsm.Linearizable, "linearizable": fsm.Linearizable, "session": fsm.Session, "stale": fsm.Stale}

// demandOf reads it from a request. The parameter counts before the header. A bound without a level
// means a session, and without both the answer is linearizable.
func demandOf(r *protocol.Request) (d demand, err error) {
	invalid := func(location, name, why string) (demand, error) {
		return d, protocol.Invalid(protocol.FieldError{Location: location, Name: name, Description: why})
	}
	level, location, name := r.Header["quinto-consistency"], "header", protocol.ConsistencyHeader
	if strings.Contains(r.Query, protocol.ConsistencyParam) || strings.Contains(r.Query, "%") { // a name can be encoded
		values, _ := url.ParseQuery(r.Query)
		if len(values[protocol.ConsistencyParam]) > 1 {
			return invalid("querystring", protocol.ConsistencyParam, "Given more than once")
		}
		if v := values.Get(protocol.ConsistencyParam); v != "" {
			level, location, name = v, "querystring", protocol.ConsistencyParam
		}
	}
	var known bool
	if d.Level, known = levels[level]; !known {
		return invalid(location, name, `"`+level+`" is not one of linearizable, session, stale`)
	}
	d.named = level != ""
	if text, given := r.Header["quinto-max-staleness"]; given {
		ms, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return invalid("header", protocol.MaxStalenessHeader, "The value should be a number of milliseconds, up to 4294967295.")
		}
		d.limit(time.Duration(ms) * time.Millisecond)
	}
	if text := r.Header["quinto-revision"]; text != "" && d.Level == fsm.Session {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return invalid("header", protocol.RevisionHeader, "The value should be an integer.")
		}
		d.Revision = fsm.Revision(n)
	}
	return d, nil
}

func (d *demand) limit(bound time.Duration) {
	if d.bounded, d.bound = true, bound; !d.named {
		d.Level = fsm.Session
	}
}

// freshness is how this node meets a demand now.
type freshness struct {
	fsm.Freshness
	header []protocol.HeaderField // that says how old the answer can be; nil: it does not say
}

// freshnessFor returns it for a read. Call it before the view is opened, which can then only be newer.
func (s *Service) freshnessFor(r *protocol.Request) (freshness, error) {
	d, err := demandOf(r)
	if bound := s.cfg.Cluster.AnonymousStaleness; bound > 0 && !d.named && !d.bounded && readsPublicData(r) {
		d.limit(bound)
	}
	if err != nil || !d.bounded && d.Level != fsm.Stale {
		return freshness{Freshness: d.Freshness}, err
	}
	age := s.node.Staleness()
	if d.Level == fsm.Linearizable || d.bounded && age > d.bound {
		d.Level, age = fsm.Linearizable, 0
	}
	return freshness{d.Freshness, stalenessHeader(age)}, nil
}

// partWantsMore reports whether a part of a batch names a level that the batch's own may not meet.
func partWantsMore(r *protocol.Request, b *protocol.Batch, level fsm.Level) bool {
	outer := *r
	outer.Header = nil // which the parts would inherit
	for i := range b.Parts {
		part, _, _ := b.Parts[i].Request(&outer)
		if d, _ := demandOf(part); d.named && d.Level != fsm.Stale && d.Level != level {
			return true
		}
	}
	return false
}

// readsPublicData is false for the other anonymous requests, such as the steps of a sign-in, which need
// what was written a moment ago. So does _expected: a cache would keep an old answer under the new URL.
func readsPublicData(r *protocol.Request) bool {
	return r.Safe() && r.Header["authorization"] == "" && r.Header["quinto-revision"] == "" && !strings.Contains(r.Query, "_expected") &&
		(r.Path == "/" || strings.HasPrefix(r.Path, "/buckets") || strings.HasPrefix(r.Path, "/attachments/"))
}

func stalenessHeader(age time.Duration) []protocol.HeaderField {
	ms := (age + time.Millisecond - 1).Milliseconds()
	return []protocol.HeaderField{protocol.Field(protocol.StalenessHeader, strconv.FormatInt(ms, 10))}
}
