package main

import "testing"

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

func TestASequenceEndsWhereAnOlderObjectReplacesATombstone(t *testing.T) {
	with := func(status int, body string) Outcome {
		o := answered("POST", "/", status)
		o.Answers[0].Body = []byte(body)
		return o
	}
	const tombstone = `{"id":"a","last_modified":5,"deleted":true}`
	for _, deletion := range []string{`{"data":` + tombstone + `}`, `{"responses":[{"status":200,"body":{"data":[` + tombstone + `]}}]}`} {
		for created, want := range map[string]bool{
			`{"data":{"id":"a","last_modified":4}}`: true,
			`{"data":{"id":"a","last_modified":6}}`: false,
			`{"data":{"id":"b","last_modified":4}}`: false,
		} {
			if got := replacesLaterTombstone([]Outcome{with(200, deletion), with(201, created)}); got != want {
				t.Errorf("%s after %s: got %v", created, deletion, got)
			}
		}
	}
}
