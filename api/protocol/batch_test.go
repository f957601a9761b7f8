package protocol

import (
	"fmt"
	"testing"

	"quinto/fsm/canon"
)

func parse(t *testing.T, text string) (*Batch, string) {
	t.Helper()
	v, err := canon.Canonical([]byte(text), canon.Limits{})
	if err != nil {
		t.Fatal(err)
	}
	b, fieldErrors, err := ParseBatch(v, 3, 1000)
	if err != nil {
		return nil, err.Error()
	}
	if fieldErrors != nil {
		var texts []string
		for _, f := range fieldErrors {
			texts = append(texts, "{"+f.Name+" "+f.Description+"}")
		}
		return nil, fmt.Sprint(texts)
	}
	return b, ""
}

func TestRequestsOfABatch(t *testing.T) {
	b, problem := parse(t, `{"transaction":true,"defaults":{"method":"PUT","headers":{"X":"d"},"body":{"data":{"a":1}}},"requests":[
		{"path":"/v1/buckets/%61/?x=1","body":{"data":{"b":2}}},{"path":"/buckets/b","method":"GET","headers":{"X":"own"}},{"path":"/%ff","method":"PATCH","headers":{"content-type":"application/json-patch+json"},"body":[]}]}`)
	if problem != "" || !b.Transaction {
		t.Fatal(problem, b)
	}
	outer := &Request{Method: "POST", Path: "/batch", Prefix: "/v1", Header: Header{"content-length": "9", "authorization": "u", "x": "outer"}}
	for i, want := range []string{
		`PUT /buckets/a x=1 {"data":{"b":2,"a":1}} map[authorization:u content-type:application/json x:d] /v1/buckets/a true`,
		`GET /buckets/b  {"data":{"a":1}} map[authorization:u content-type:application/json x:own] /v1/buckets/b true`,
		"PATCH /%ff  [] map[authorization:u content-type:application/json-patch+json x:d] /v1/%ff false",
	} {
		r, echo, ok := b.Parts[i].Request(outer)
		if got := fmt.Sprint(r.Method, " ", r.Path, " ", r.Query, " ", string(r.Body), " ", r.Header, " ", echo, " ", ok); got != want {
			t.Errorf("%s\nwant %s", got, want)
		}
	}
}

func TestInvalidBatches(t *testing.T) {
	for text, want := range map[string]string{
		`[]`:                                 `[{ "[]" is not a mapping type: Does not implement dict-like functionality.}]`,
		`{}`:                                 `[{requests Required}]`,
		`{"requests":5}`:                     `[{requests "5" is not iterable}]`,
		`{"requests":[],"x":1}`:              `[{ Unrecognized keys in mapping: "{'x': 1}"}]`,
		`{"requests":[{},{},{},{}]}`:         `[{requests Number of requests is limited to 3}]`,
		`{"requests":[{"path":"a"}]}`:        `[{requests.0.path String does not match expected pattern}]`,
		`{"requests":[{"path":5}]}`:          `[{requests.0.path 5 is not a string: {'path': ''}}]`,
		`{"requests":[],"transaction":"no"}`: `[{transaction "no" is not a boolean}]`,
	} {
		if _, problem := parse(t, text); problem != want {
			t.Errorf("%s: %s, want %s", text, problem, want)
		}
	}
}
