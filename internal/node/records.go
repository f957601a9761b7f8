package node

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"quinto/api/protocol"
	"quinto/api/session"
	"quinto/fsm"
	"quinto/internal/canon"
)

// recordsPerBatch is the default limit of a batch. One that is refused is halved.
const recordsPerBatch = 25

// ErrStopped means that records were to be written to a node that only a command has opened.
var ErrStopped = errors.New("records are written through the API: start the node first")

// RecordsRequest names a collection by its path.
type RecordsRequest struct {
	Collection fsm.Path `json:"collection"`
}

// readRecordsCall writes JSON lines: the data of the collection, and then its records, the oldest first.
var readRecordsCall = adminCall{name: CallReadRecords, run: func(ctx context.Context, n *Node, in io.Reader, out io.Writer) error {
	var q RecordsRequest
	if err := readAdmin(in, &q); err != nil {
		return err
	}
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return err
	}
	defer v.Close()
	collection, err := v.Get(q.Collection)
	if err != nil {
		return err
	}
	if collection.Deleted || len(collection.Data) == 0 {
		return fmt.Errorf("there is no collection %s: create it first", q.Collection)
	}
	w := bufio.NewWriter(out) // it keeps an error for Flush
	write := func(o *fsm.Object) bool {
		_, err := w.Write(append(canon.Splice(nil, o.Path.ID(), int64(o.LastModified), o.Data), '\n'))
		return err == nil && ctx.Err() == nil
	}
	write(&collection)
	err = v.Scan(q.Collection+"/records", fsm.ScanOptions{}, write)
	return errors.Join(err, ctx.Err(), w.Flush())
}}

// RecordWrite is the PUT of a record, as a part of a batch.
type RecordWrite struct {
	Path    string            `json:"path"`
	Headers map[string]string `json:"headers"`
	Body    json.RawMessage   `json:"body"`
}

// writeRecordsCall sends writes through the API as the local administrator, so that schemas, hooks and
// the history count as they do on the admin page. It answers with the reason for each that was refused,
// and "" for the others.
var writeRecordsCall = adminCall{name: CallWriteRecords, run: func(ctx context.Context, n *Node, in io.Reader, out io.Writer) (err error) {
	var writes []RecordWrite
	if err := readAdmin(in, &writes); err != nil {
		return err
	}
	if n.resources == nil {
		return ErrStopped
	}
	var token string
	var begin, end fsm.Op
	_, err = n.Write(ctx, func(v *fsm.View) (_ []fsm.Op, err error) {
		token, begin, end, err = session.Local(n.cluster.Now(), v)
		return []fsm.Op{begin}, err
	})
	if err != nil {
		return err
	}
	defer func() { // if this fails, the session runs out, and nobody has its token
		_, _ = n.Write(context.WithoutCancel(ctx), func(*fsm.View) ([]fsm.Op, error) { return []fsm.Op{end}, nil })
	}()
	var reasons []string
	for some := range slices.Chunk(writes, recordsPerBatch) {
		more, err := n.writeRecords(ctx, token, some)
		if err != nil {
			return err
		}
		reasons = append(reasons, more...)
	}
	return json.NewEncoder(out).Encode(reasons)
}}

func (n *Node) writeRecords(ctx context.Context, token string, writes []RecordWrite) (reasons []string, err error) {
	body, err := json.Marshal(map[string]any{"defaults": map[string]string{"method": http.MethodPut}, "requests": writes})
	if err != nil {
		return nil, err
	}
	r := &protocol.Request{ID: make([]byte, 16), Method: http.MethodPost, Path: "/batch", Body: body,
		Scheme: "http", Host: "localhost", Prefix: "/v1", Client: "127.0.0.1",
		Header: protocol.Header{"authorization": "Bearer " + token, "content-type": "application/json"}}
	_, _ = rand.Read(r.ID) // never fails
	resp := n.resources.Do(ctx, r)
	var answer struct {
		Message   string
		Responses []struct {
			Status int
			Body   struct{ Error, Message string }
		}
	}
	if err := json.Unmarshal(resp.Body, &answer); err != nil {
		return nil, err
	}
	switch {
	case resp.Status == http.StatusOK:
		for _, one := range answer.Responses {
			reason := ""
			if one.Status >= http.StatusMultipleChoices {
				reason = fmt.Sprintf("%d %s: %s", one.Status, one.Body.Error, one.Body.Message)
			}
			reasons = append(reasons, reason)
		}
		return reasons, nil
	case resp.Status >= http.StatusInternalServerError || resp.Status == http.StatusTooManyRequests:
		return nil, fmt.Errorf("%d: %s", resp.Status, answer.Message)
	case len(writes) == 1:
		return []string{fmt.Sprintf("%d: %s", resp.Status, answer.Message)}, nil
	}
	for half := range slices.Chunk(writes, (len(writes)+1)/2) {
		more, err := n.writeRecords(ctx, token, half)
		if err != nil {
			return nil, err
		}
		reasons = append(reasons, more...)
	}
	return reasons, nil
}
