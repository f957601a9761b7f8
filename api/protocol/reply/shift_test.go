package reply

import (
	"bytes"
	"fmt"
	"testing"

	"quinto/api/protocol"
	"quinto/fsm"
)

// Answers of a batch that only differ in their objects are stored once, and others are not mixed up
// with them.
func TestAnswersOfABatchAreStoredOnce(t *testing.T) {
	batch, made := &Reply{Status: 200}, Applied{}
	for i, status := range []int{201, 201, 201, 200, 200, 201} {
		path := fsm.Path(fmt.Sprint("/buckets/b", i/4, "/groups/g", i))
		made = append(made, fsm.Object{Path: path, LastModified: fsm.Timestamp(i), Data: []byte(`{}`)}, fsm.Object{})
		batch.Batch = append(batch.Batch, Entry{Path: string(path), Out: &Reply{Status: status, Header: []protocol.HeaderField{protocol.ContentTypeJSON},
			Stamp: Op(2 * i), Parts: []Part{{Literal: []byte(`{"data":`)}, {Ops: Op(2 * i)}, {Literal: []byte(`}`)}}}})
	}
	stored := batch.Encode()
	again, err := Decode(stored)
	if err != nil {
		t.Fatal(err)
	}
	want, _ := batch.Render(made)
	if got, err := again.Render(made); err != nil || !bytes.Equal(got.Body, want.Body) || bytes.Count(stored, []byte("data")) != 3 {
		t.Errorf("%q\nis %s, %v\nwant %s", stored, got.Body, err, want.Body)
	}
}
