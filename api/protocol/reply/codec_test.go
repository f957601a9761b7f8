package reply

import (
	"encoding/hex"
	"os"
	"reflect"
	"testing"

	"quinto/api/protocol"
	"quinto/fsm"
)

func sampleOutline() *Reply {
	return &Reply{Status: 200, Header: []protocol.HeaderField{protocol.ContentTypeJSON}, Batch: []Entry{
		{Path: "/v1/buckets/b", Out: &Reply{Status: 201, Stamp: Ops{0, 1}, Parts: []Part{{Literal: []byte(`{"data":`)}, {Ops: Ops{0, 1}}}}},
		{Path: "/v1/buckets", Head: true, Out: &Reply{Status: 404, Raised: true, Parts: []Part{
			{Stored: &fsm.Object{Path: "/buckets/b", Revision: 7, LastModified: -3, Deleted: true}}}}},
	}}
}

// Stored answers are in the log, so their encoding must never change. A change needs a new format,
// not just a new file.
func TestEncodingIsGolden(t *testing.T) {
	b := sampleOutline().Encode()
	if want, err := os.ReadFile("testdata/reply.golden"); err != nil || hex.EncodeToString(b)+"\n" != string(want) {
		t.Errorf("the encoding changed: %v\n%x", err, b)
	}
	if back, err := Decode(b); err != nil || !reflect.DeepEqual(back, sampleOutline()) {
		t.Errorf("%v\n%+v", err, back)
	}
}

func FuzzDecodeReply(f *testing.F) {
	f.Add(sampleOutline().Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if o, err := Decode(b); err == nil {
			_, _ = o.Render(Applied{{Path: "/buckets/b", LastModified: 1, Data: []byte("{}")}})
		}
	})
}
