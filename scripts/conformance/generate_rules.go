package main

import (
	"cmp"
	"encoding/json"
	"iter"
	"maps"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// rule recognises a known deviation in a generated request.
type rule struct {
	deviation Deviation // Scenario is the name of a hand-written scenario with the same deviation
	ends      bool      // from here on, the servers store different data
	matches   func(o *Outcome, d Difference, before []Outcome) bool
}

var (
	partField = regexp.MustCompile(`^body\.responses\[(\d+)\]\.`)
	aclField  = regexp.MustCompile(`^(body\.responses\[\d+\]\.)?body\.permissions(\.|$)`)
)

// rules are the intentional deviations that random requests encounter.
var rules = []rule{
	{
		deviation: Deviation{Scenario: "an unexpected error", Kinto: "500, an unhandled error", Quinto: "any other answer", Reason: "the request is not a server error"},
		ends:      true,
		matches: func(o *Outcome, d Difference, _ []Outcome) bool {
			return d.Field == "status" && o.Answers[0].Status == http.StatusInternalServerError && o.Answers[1].Status < http.StatusInternalServerError
		},
	},
	{
		deviation: Deviation{Backend: "postgresql", Scenario: "U+0000 in a value on PostgreSQL", Kinto: "503, the database rejects the query", Quinto: "any other answer", Reason: "the request is not a server error"},
		ends:      true,
		matches: func(o *Outcome, d Difference, _ []Outcome) bool {
			return d.Field == "status" && o.Answers[0].Status == http.StatusServiceUnavailable && o.Answers[1].Status < http.StatusInternalServerError
		},
	},
	{
		deviation: Deviation{Backend: "postgresql", Scenario: "Retry-After of a conflict", Kinto: "409, because two objects in a list cannot have the same time", Quinto: "both are stored", Reason: "two objects can have been written in the same millisecond, for example before an import. They are sorted by id"},
		ends:      true,
		matches: func(o *Outcome, d Difference, _ []Outcome) bool {
			conflict := o.Answers[0].Status == http.StatusConflict || strings.HasSuffix(d.Field, "].status") && d.Kinto == "409"
			return strings.HasSuffix(d.Field, "status") && conflict && strings.Contains(requestText(o), "last_modified")
		},
	},
	{
		deviation: Deviation{Scenario: "creating and deleting in one batch", Kinto: "the time when the list was first read", Quinto: "the time when its parent was created", Reason: "a read should never write, so an empty list gets its timestamp when it is created"},
		ends:      true,
		matches:   isUnwrittenList,
	},
	{
		deviation: Deviation{Scenario: "PUT with If-None-Match star needs only create", Kinto: "the stored object, even if the user cannot read it", Quinto: "no details if the user cannot read the object", Reason: "the right to create does not include the right to read"},
		matches: func(o *Outcome, d Difference, _ []Outcome) bool {
			return strings.HasSuffix(d.Field, "body.details") && d.Target == absent && strings.Contains(requestText(o), "If-None-Match")
		},
	},
	{
		deviation: Deviation{Scenario: "a JSON patch of data by somebody who does not see the ACL", Kinto: "only the user who sent the patch", Quinto: "the old permissions, and the user who sent the patch", Reason: "a patch of the data must not change permissions"},
		ends:      true,
		matches: func(o *Outcome, d Difference, _ []Outcome) bool {
			return aclField.MatchString(d.Field) && isPatchType(o.Request) && len(d.Target) > len(d.Kinto)
		},
	},
	{
		deviation: Deviation{Scenario: "JSON patch of a permission that is none", Kinto: "200, it stores a permission that does not exist", Quinto: "400, as for PUT and other patches", Reason: "an unknown permission is always a mistake"},
		ends:      true,
		matches: func(o *Outcome, d Difference, _ []Outcome) bool {
			return d.Field == "status" && o.Answers[0].Status == http.StatusOK && o.Answers[1].Status == http.StatusBadRequest && isPatchType(o.Request)
		},
	},
}

// explainByRule returns the rule that matches a difference, or nil if there is none.
func (s *Suite) explainByRule(o *Outcome, d Difference, before []Outcome) *Deviation {
	for i := range rules {
		r := &rules[i]
		if r.deviation.on(s.Backend) && r.matches(o, d, before) {
			o.Ended = o.Ended || r.ends
			return &Deviation{
				Scenario: r.deviation.Scenario, Request: o.Request.Label, Field: d.Field,
				Kinto: r.deviation.Kinto, Quinto: r.deviation.Quinto, Reason: r.deviation.Reason,
			}
		}
	}
	return nil
}

// cannotGoOn reports whether the servers may differ from the last request of a sequence on.
func (s *Suite) cannotGoOn(outcomes []Outcome) bool {
	last := len(outcomes) - 1
	o := &outcomes[last]
	return len(o.Diffs) > 0 || o.Ended || readsUnwritten(o, outcomes[:last]) ||
		s.Backend == "postgresql" && replacesLaterTombstone(outcomes) || s.Backend == "memory" && hasTie(outcomes)
}

func headerOf(r *Request, name string) string {
	for _, h := range r.Header {
		if strings.EqualFold(h[0], name) {
			return h[1]
		}
	}
	return ""
}

func isPatchType(r *Request) bool {
	return strings.HasSuffix(headerOf(r, "Content-Type"), "patch+json")
}

func requestText(o *Outcome) string { return sentText(o.Sent[0]) }

// exchanged is one request and its answer, alone or in a batch.
type exchanged struct {
	method, path string
	status       int
	etag         string
	body         []byte
}

// exchangesOf returns the parts of a batch, or the request itself.
func exchangesOf(o *Outcome) []exchanged {
	if !strings.HasPrefix(o.Sent[0].Target, "/batch") {
		return []exchanged{{o.Sent[0].Method, barePath(o.Sent[0].Target), o.Answers[0].Status, o.Answers[0].Header.Get("ETag"), o.Answers[0].Body}}
	}
	var sent struct {
		Defaults struct{ Method string }
		Requests []struct{ Method, Path string }
	}
	var got struct {
		Responses []struct {
			Status  int
			Headers struct{ ETag string }
			Body    json.RawMessage
		}
	}
	if json.Unmarshal(o.Sent[0].Body, &sent) != nil || json.Unmarshal(o.Answers[0].Body, &got) != nil || len(sent.Requests) != len(got.Responses) {
		return nil // the whole batch was refused
	}
	var all []exchanged
	for i, part := range sent.Requests {
		method := cmp.Or(part.Method, sent.Defaults.Method, http.MethodGet)
		all = append(all, exchanged{method, barePath(part.Path), got.Responses[i].Status, got.Responses[i].Headers.ETag, got.Responses[i].Body})
	}
	return all
}

// barePath removes the address, the version prefix and the query from a target.
func barePath(target string) string {
	if i := strings.Index(target, "/v1/"); i >= 0 {
		target = target[i+len("/v1"):]
	}
	path, _, _ := strings.Cut(target, "?")
	return path
}

// isUnwrittenList reports whether a difference is the time of a list without any writes since
// its parent was created.
func isUnwrittenList(o *Outcome, d Difference, before []Outcome) bool {
	if !strings.HasSuffix(d.Field, "ETag") {
		return false
	}
	at := 0
	if m := partField.FindStringSubmatch(d.Field); m != nil {
		at, _ = strconv.Atoi(m[1])
	}
	return unwritten(o, at, before)
}

// readsUnwritten reports whether a request read the time of such a list, even without a
// difference. Later times are then in another order on the two servers.
func readsUnwritten(o *Outcome, before []Outcome) bool {
	for at := range exchangesOf(o) {
		if unwritten(o, at, before) {
			return true
		}
	}
	return false
}

// unwritten reports whether part number at of a batch, or the request itself, read a list
// without any writes since its parent was created. A 412 for a missing object reads its list.
func unwritten(o *Outcome, at int, before []Outcome) bool {
	this, earlier := exchangesOf(o), []exchanged{}
	if at >= len(this) || this[at].path == "/batch" {
		return false
	}
	list := this[at].path
	isObject := strings.Count(list, "/")%2 == 0 // an object has a path of pairs
	if this[at].status != http.StatusPreconditionFailed && (isObject || this[at].status >= http.StatusBadRequest) {
		return false
	}
	if isObject {
		list = path.Dir(list) // if the object exists, its list has been written
	}
	for i := range before {
		earlier = append(earlier, exchangesOf(&before[i])...)
	}
	earlier = append(earlier, this[:at+1]...)
	for _, e := range slices.Backward(earlier) {
		switch {
		case !isWrite(e.method) || e.status >= http.StatusBadRequest:
		case e.path == list && e.method == http.MethodDelete: // it may have deleted nothing
		case e.path == list || path.Dir(e.path) == list:
			return false
		case e.method == http.MethodDelete && strings.HasPrefix(list, e.path+"/"):
			return true
		}
	}
	return list != "/" && list != "/buckets"
}

// replacesLaterTombstone reports whether a request has made Kinto replace the newest tombstone of
// a list by an older object, while nothing else in that list is as new. On PostgreSQL, the time of
// the list then goes back.
func replacesLaterTombstone(outcomes []Outcome) bool {
	newest := map[string]version{} // by list
	for e, v := range written(outcomes) {
		last := newest[e.list()]
		if e.status == http.StatusCreated && v.ID == last.ID && v.LastModified < last.LastModified {
			return true // it is created, so last is its tombstone
		}
		if v.LastModified > last.LastModified {
			newest[e.list()] = v
		}
		maps.DeleteFunc(newest, func(list string, _ version) bool { return e.removes(v, list) })
	}
	return false
}

// hasTie reports whether two objects or tombstones of a list have the same time in Kinto.
func hasTie(outcomes []Outcome) bool {
	times := map[string]int64{} // by the path of the object
	for e, v := range written(outcomes) {
		object := e.list() + "/" + v.ID
		for other, at := range times {
			if at == v.LastModified && other != object && path.Dir(other) == e.list() {
				return true
			}
		}
		times[object] = v.LastModified
		maps.DeleteFunc(times, func(below string, _ int64) bool { return e.removes(v, below) })
	}
	return false
}

// written yields each version that Kinto has written, with its request.
func written(outcomes []Outcome) iter.Seq2[exchanged, version] {
	return func(yield func(exchanged, version) bool) {
		for i := range outcomes {
			for _, e := range exchangesOf(&outcomes[i]) {
				if !isWrite(e.method) || e.status >= http.StatusMultipleChoices {
					continue
				}
				for _, v := range e.versions() {
					if !yield(e, v) {
						return
					}
				}
			}
		}
	}
}

// list returns the list of a request, or that of its object.
func (e exchanged) list() string {
	if strings.Count(e.path, "/")%2 == 0 { // an object has a path of pairs
		return path.Dir(e.path)
	}
	return e.path
}

// removes reports whether v is a tombstone above a path, which then goes without one.
func (e exchanged) removes(v version, below string) bool {
	return e.method == http.MethodDelete && strings.HasPrefix(below, e.list()+"/"+v.ID+"/")
}

type version struct {
	ID           string
	LastModified int64 `json:"last_modified"`
}

// versions returns the object or the objects in an answer. Other answers have none.
func (e exchanged) versions() []version {
	if e.method == http.MethodPatch { // with Response-Behavior, its body may have neither id nor time
		at, _ := strconv.ParseInt(strings.Trim(e.etag, `"`), 10, 64)
		return []version{{path.Base(e.path), at}}
	}
	var list struct{ Data []version }
	if json.Unmarshal(e.body, &list) == nil {
		return list.Data
	}
	var one struct{ Data version }
	if json.Unmarshal(e.body, &one) == nil {
		return []version{one.Data}
	}
	return nil
}
