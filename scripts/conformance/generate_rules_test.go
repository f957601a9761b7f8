package main

import (
	"fmt"
	"net/http"
	"testing"
)

func answered(method, target string, status int) Outcome {
	o := Outcome{Request: &Request{}}
	o.Sent[0].Method, o.Sent[0].Target, o.Answers[0].Status = method, target, status
	return o
}

func TestAFailedConditionOnAMissingObjectReadsTheTimeOfItsList(t *testing.T) {
	const list = "/buckets/b/collections"
	bucket, collection := answered("PUT", "/buckets/b", 201), answered("PUT", list+"/c", 201)
	for name, tt := range map[string]struct {
		before []Outcome
		read   Outcome
		want   bool
	}{
		"nobody wrote the list": {[]Outcome{bucket}, answered("PUT", list+"/c", 412), true},
		"the object exists":     {[]Outcome{bucket, collection}, answered("PUT", list+"/c", 412), false},
		"another object exists": {[]Outcome{bucket, collection}, answered("PUT", list+"/d", 412), false},
		"the object is created": {[]Outcome{bucket}, collection, false},
		"the list of buckets":   {nil, answered("PUT", "/buckets/b", 412), false},
	} {
		if got := isUnwrittenList(&tt.read, Difference{Field: "header:ETag"}, tt.before); got != tt.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func with(method, target string, status int, id string, at int) Outcome {
	o := answered(method, target, status)
	o.Answers[0].Body = fmt.Appendf(nil, `{"data":{"id":%q,"last_modified":%d,"deleted":%t}}`, id, at, method == "DELETE")
	return o
}

func put(list, id string, at int) Outcome { return with("PUT", list+"/"+id, 201, id, at) }

func TestASequenceEndsWhereTwoObjectsOfAListHaveOneTime(t *testing.T) {
	const parent, list, other = "/buckets/b/collections/c", "/buckets/b/collections/c/records", "/buckets/b/groups"
	first, second := put(list, "a", 3), put(list, "b", 3)
	for name, tt := range map[string]struct {
		sequence []Outcome
		want     bool
	}{
		"two objects":            {[]Outcome{first, second}, true},
		"a tombstone":            {[]Outcome{first, with("DELETE", list+"/b", 200, "b", 3)}, true},
		"another time":           {[]Outcome{first, put(list, "b", 4)}, false},
		"another list":           {[]Outcome{first, put(other, "b", 3)}, false},
		"the same object":        {[]Outcome{first, with("POST", list, 200, "a", 3)}, false},
		"a refused write":        {[]Outcome{first, with("PUT", list+"/b", 412, "b", 3)}, false},
		"the first has changed":  {[]Outcome{first, put(list, "a", 5), second}, false},
		"the parent was deleted": {[]Outcome{first, with("DELETE", parent, 200, "c", 6), second}, false},
	} {
		if got := hasTie(tt.sequence); got != tt.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestASequenceEndsWhereAnOlderObjectReplacesATombstone(t *testing.T) {
	const parent, list, other = "/buckets/b/collections/c", "/buckets/b/collections/c/records", "/buckets/b/groups"
	deleted, older := with("DELETE", list+"/a", 200, "a", 5), put(list, "a", 3)
	light := answered("PATCH", list+"/b", 200)
	light.Answers[0].Header, light.Answers[0].Body = http.Header{"Etag": {`"6"`}}, []byte(`{"data":{}}`)
	batch := answered("POST", "/batch", 200)
	batch.Sent[0].Body = []byte(`{"defaults":{"method":"DELETE"},"requests":[{"path":"/v1` + list + `?n=1"}]}`)
	batch.Answers[0].Body = []byte(`{"responses":[{"status":200,"body":{"data":[{"id":"a","last_modified":5,"deleted":true}]}}]}`)
	for name, tt := range map[string]struct {
		sequence []Outcome
		want     bool
	}{
		"an older object":              {[]Outcome{deleted, older}, true},
		"with POST":                    {[]Outcome{deleted, with("POST", list, 201, "a", 3)}, true},
		"after a batch":                {[]Outcome{batch, older}, true},
		"beside an older one":          {[]Outcome{deleted, put(list, "b", 4), older}, true},
		"another list has a later one": {[]Outcome{deleted, put(other, "b", 6), older}, true},
		"another list has the id too":  {[]Outcome{deleted, with("DELETE", other+"/a", 200, "a", 2), older}, true},
		"a later object":               {[]Outcome{deleted, put(list, "a", 6)}, false},
		"another id":                   {[]Outcome{deleted, put(list, "b", 3)}, false},
		"another list":                 {[]Outcome{deleted, put(other, "a", 3)}, false},
		"the list has a later one":     {[]Outcome{deleted, put(list, "b", 6), older}, false},
		"a short answer hides that":    {[]Outcome{deleted, light, older}, false},
		"the parent was deleted":       {[]Outcome{deleted, with("DELETE", parent, 200, "c", 6), older}, false},
		"all parents were deleted":     {[]Outcome{deleted, with("DELETE", "/buckets/b/collections", 200, "c", 6), older}, false},
	} {
		if got := replacesLaterTombstone(tt.sequence); got != tt.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
