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
	"strings"
	"time"

	"quinto/api/auth/session"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/canon"
)

const (
	// recordsPerBatch is the default limit of a batch. One that is refused as a whole is halved.
	recordsPerBatch = 25
	// sampledRecords are read for RecordsHead.Stored.
	sampledRecords = 100
	// ratePause is how long an import waits when it has reached a rate limit.
	ratePause = time.Second
)

// ErrStopped means that records were to be written to a node that only a command has opened.
var ErrStopped = errors.New("records are written through the API: start the node first")

// RecordsRequest names a collection by its path.
type RecordsRequest struct {
	Collection fsm.Path `json:"collection"`
}

// RecordsHead describes the records of a collection.
type RecordsHead struct {
	// Schema is that of the collection, or else the one that its bucket has for records.
	Schema json.RawMessage `json:"schema,omitempty"`
	// Stamped says that the node writes the time of the collection's schema into each record.
	Stamped bool `json:"stamped"`
	// Stored has the fields of the newest records, and says of each whether all its values are texts.
	Stored map[string]bool `json:"stored"`
}

// readRecordsCall writes JSON lines: a RecordsHead, and then the records, the oldest first.
var readRecordsCall = callWith(CallReadRecords, func(ctx context.Context, n *Node, q RecordsRequest, out io.Writer) error {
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
	head, err := n.recordsHead(v, &collection)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(out) // it keeps an error for Flush
	lines := json.NewEncoder(w)
	lines.SetEscapeHTML(false) // the schema stays canonical
	if err := lines.Encode(head); err != nil {
		return err
	}
	write := func(o *fsm.Object) bool {
		_, err := w.Write(append(canon.Splice(nil, o.Path.ID(), int64(o.LastModified), o.Data), '\n'))
		return err == nil && ctx.Err() == nil
	}
	err = v.Scan(q.Collection+"/records", fsm.ScanOptions{}, write)
	return errors.Join(err, ctx.Err(), w.Flush())
})

func (n *Node) recordsHead(v *fsm.View, collection *fsm.Object) (RecordsHead, error) {
	head := RecordsHead{Stored: map[string]bool{}}
	bucket, err := v.Get(collection.Path.Parent())
	if err != nil {
		return head, err
	}
	if schema, _ := canon.Value(collection.Data).Get("schema"); schema.Kind() == canon.Object && schema.Len() > 0 {
		head.Schema, head.Stamped = json.RawMessage(schema), n.config.Current().SchemaValidation
	} else if schema, _ := canon.Value(bucket.Data).Get("record:schema"); schema.Kind() == canon.Object {
		head.Schema = json.RawMessage(schema)
	}
	left := sampledRecords
	return head, v.Scan(collection.Path+"/records", fsm.ScanOptions{Reverse: true}, func(o *fsm.Object) bool {
		canon.Value(o.Data).Each(func(name string, value canon.Value) bool {
			texts, known := head.Stored[name]
			head.Stored[name] = (texts || !known) && value.Kind() == canon.String
			return true
		})
		left--
		return left > 0
	})
}

// RecordWrites are records for one collection.
type RecordWrites struct {
	Collection fsm.Path      `json:"collection"`
	Records    []RecordWrite `json:"records"`
	// Dry only asks which would be refused. Used is then that of the answer to the records before.
	Dry  bool                 `json:"dry"`
	Used map[string]fsm.Usage `json:"used"`
}

// RecordWrite is the PUT of a record.
type RecordWrite struct {
	ID       string `json:"id"`
	Replaces int64  `json:"replaces"` // the last_modified of the stored record; 0: there is none
	Data     []byte `json:"data"`
}

// RecordsDone says how far RecordWrites came. They are written in order, up to the first batch that
// is refused. A dry run goes on after that.
type RecordsDone struct {
	Done    int                  `json:"done"`    // so many are written, or were tried in a dry run
	Refused map[int]string       `json:"refused"` // reasons, by the index of the record
	Failure string               `json:"failure"` // why the node could not go on
	Unsure  int                  `json:"unsure"`  // so many behind Done may be written despite Failure
	Used    map[string]fsm.Usage `json:"used"`
}

// writeRecordsCall sends writes through the API as the local administrator, so that schemas, hooks,
// quotas and the history count as they do on the admin page.
var writeRecordsCall = callWith(CallWriteRecords, func(ctx context.Context, n *Node, q RecordWrites, out io.Writer) (err error) {
	if n.resources == nil {
		return ErrStopped
	}
	if q.Dry {
		dry := plan.DryRun{User: adminUser, Used: q.Used}
		done := q.send(ctx, func(r *protocol.Request) *protocol.Response { return n.resources.DryRun(ctx, r, &dry) })
		done.Used = dry.Used
		return json.NewEncoder(out).Encode(done)
	}
	var token string
	var begin, end fsm.Op
	_, err = n.Write(ctx, func(v *fsm.View) (_ []fsm.Op, err error) {
		token, begin, end, err = session.Local(n.cluster.Now(), v)
		return []fsm.Op{begin}, err
	})
	if err != nil {
		return json.NewEncoder(out).Encode(RecordsDone{Failure: err.Error()})
	}
	defer func() { // if this fails, the session runs out, and nobody has its token
		_, _ = n.Write(context.WithoutCancel(ctx), func(*fsm.View) ([]fsm.Op, error) { return []fsm.Op{end}, nil })
	}()
	return json.NewEncoder(out).Encode(q.send(ctx, func(r *protocol.Request) *protocol.Response {
		r.Header["authorization"] = "Bearer " + token
		return n.resources.Do(ctx, r)
	}))
})

// batchAnswer is the answer to a batch, or the error that has refused it as a whole.
type batchAnswer struct {
	Message   string
	Responses []struct {
		Status int
		Body   partBody
	}
}

// partBody is what a reason needs of the answer to one record.
type partBody struct {
	Error, Message string
	Details        json.RawMessage
}

// reason returns the message with the name of the field, which that of a schema lacks.
func (b partBody) reason() string {
	var details []struct{ Name string }
	_ = json.Unmarshal(b.Details, &details) // only those of a 400 are a list
	if len(details) > 0 && details[0].Name != "" && !strings.HasPrefix(b.Message, details[0].Name+" in ") {
		return b.Error + ": " + details[0].Name + ": " + b.Message
	}
	return b.Error + ": " + b.Message
}

// send gives the records to do, in batches.
func (q *RecordWrites) send(ctx context.Context, do func(*protocol.Request) *protocol.Response) RecordsDone {
	d := RecordsDone{Refused: map[int]string{}}
	for size := recordsPerBatch; d.Done < len(q.Records); {
		some := q.Records[d.Done:min(d.Done+size, len(q.Records))]
		resp := do(q.batch(some))
		var answer batchAnswer
		err := errors.Join(json.Unmarshal(resp.Body, &answer), ctx.Err())
		switch {
		case err == nil && answer.Responses != nil:
			for i, one := range answer.Responses {
				if one.Status >= http.StatusMultipleChoices && (q.Dry || one.Status == resp.Status) {
					d.Refused[d.Done+i] = fmt.Sprintf("%d %s", one.Status, one.Body.reason())
				}
			}
		case err != nil || resp.Status >= http.StatusInternalServerError:
			d.Failure, d.Unsure = fmt.Sprintf("%d: %s", resp.Status, answer.Message), len(some)
			return d
		case resp.Status == http.StatusTooManyRequests:
			time.Sleep(ratePause)
			continue
		case len(some) > 1:
			size = len(some) / 2
			continue
		default:
			d.Refused[d.Done] = fmt.Sprintf("%d: %s", resp.Status, answer.Message)
		}
		if !q.Dry && resp.Status != http.StatusOK {
			return d
		}
		d.Done += len(some)
	}
	return d
}

// batch returns the request that writes all of some records or none. A dry run wants each refusal.
func (q *RecordWrites) batch(some []RecordWrite) *protocol.Request {
	body := fmt.Appendf(nil, `{"transaction":%t,"defaults":{"method":"PUT"},"requests":[`, !q.Dry)
	for _, w := range some {
		condition := `"If-None-Match":"*"`
		if w.Replaces != 0 {
			condition = fmt.Sprintf(`"If-Match":"\"%d\""`, w.Replaces)
		}
		path := canon.AppendString(nil, string(q.Collection)+"/records/"+w.ID)
		body = fmt.Appendf(body, `{"path":%s,"headers":{%s},"body":{"data":%s}},`, path, condition, w.Data)
	}
	r := &protocol.Request{ID: make([]byte, 16), Method: http.MethodPost, Path: "/batch", Body: append(body[:len(body)-1], "]}"...),
		Scheme: "http", Host: "localhost", Prefix: "/v1", Client: "127.0.0.1", Header: protocol.Header{"content-type": protocol.JSON}}
	_, _ = rand.Read(r.ID) // never fails
	return r
}
