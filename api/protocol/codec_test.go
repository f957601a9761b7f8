package protocol

import (
	"bytes"
	"encoding/hex"
	"os"
	"reflect"
	"testing"
)

func sampleRequest() *Request {
	return &Request{ID: []byte{1, 2, 3}, Method: "PUT", Path: "/buckets/b", Query: "a=1", Header: Header{"accept": "*/*", "if-match": `"5"`},
		Body: []byte(`{}`), Scheme: "https", Host: "example.org", Prefix: "/v1", Client: "127.0.0.1", Hop: 1, Retries: 1}
}

func sampleResponse() *Response {
	return &Response{Status: 412, Header: []HeaderField{{"ETag", `"5"`}, {"Allow", "GET"}}, Body: []byte(`{"code":412}`), Outcome: Unknown}
}

// Nodes of other releases read these encodings. If they change, add a field with a new number; do
// not just update the file.
func TestEncodingsAreGolden(t *testing.T) {
	request, response := EncodeRequest(sampleRequest()), EncodeResponse(sampleResponse())
	got := hex.EncodeToString(request) + "\n" + hex.EncodeToString(response) + "\n"
	if want, err := os.ReadFile("testdata/encodings.golden"); err != nil || got != string(want) {
		t.Errorf("encodings changed: %v\n%s", err, got)
	}
	if back, err := DecodeRequest(request); err != nil || !reflect.DeepEqual(back, sampleRequest()) {
		t.Errorf("%v\n%+v", err, back)
	}
	if back, err := DecodeResponse(response); err != nil || !reflect.DeepEqual(back, sampleResponse()) {
		t.Errorf("%v\n%+v", err, back)
	}
}

func TestFencingTokenIsGolden(t *testing.T) {
	r := &Request{Header: Header{}, Retries: 2, Term: 7}
	back, err := DecodeRequest(EncodeRequest(r))
	if got := hex.EncodeToString(EncodeRequest(r)); got != "0160027007" || err != nil || !reflect.DeepEqual(back, r) {
		t.Errorf("%s, %v, %+v", got, err, back)
	}
}

func TestUploadIsGolden(t *testing.T) {
	r := &Request{Header: Header{}, Upload: &Upload{File: "f", Hash: "h", Size: 5, Filename: "n", Type: "t", Data: []byte{}, Permissions: []byte("p")}}
	if got := hex.EncodeToString(EncodeRequest(r)); got != "016a130a0166120168180522016e2a017432003a0170" {
		t.Errorf("the encoding changed: %s", got)
	}
	r.Upload.Permissions = nil // a part that is missing differs from an empty one
	if back, err := DecodeRequest(EncodeRequest(r)); err != nil || !reflect.DeepEqual(back, r) {
		t.Errorf("%v\n%+v", err, back)
	}
}

func TestStepsOfUploadsAreGolden(t *testing.T) {
	u, back := Upload{Resumable: "r", Step: StepDelete, Offset: 5, Metadata: "m"}, Upload{}
	if got := hex.EncodeToString(u.Encode()); got != "420172480450055a016d" || StepBegin != 1 || StepPiece != 2 || StepJoin != 3 {
		t.Errorf("the encoding changed: %s", got)
	}
	if err := back.decode(u.Encode()); err != nil || !reflect.DeepEqual(back, u) {
		t.Errorf("%v\n%+v", err, back)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(EncodeRequest(sampleRequest()))
	f.Add(EncodeResponse(sampleResponse()))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := DecodeRequest(b); err == nil {
			again, err := DecodeRequest(EncodeRequest(r))
			if err != nil || !bytes.Equal(EncodeRequest(again), EncodeRequest(r)) {
				t.Fatalf("request: %v", err)
			}
		}
		_, _ = DecodeResponse(b)
	})
}
