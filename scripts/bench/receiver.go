package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/valyala/fasthttp"
)

// deadPath is the collection whose deliveries are sometimes refused.
const deadPath = bucketPath + "/collections/dead"

// arrival says when a change first arrived, and with which delivery.
type arrival struct {
	id string
	at time.Time
}

// repeat is a change that arrived again.
type repeat struct{ first, again time.Time }

// receiver accepts webhooks, and checks their signatures, their order and their ids.
type receiver struct {
	verify *standardwebhooks.Webhook
	refuse atomic.Bool // refuse changes in deadPath

	mu      sync.Mutex
	first   map[string]arrival // by the path of the record; each record is only written once
	ids     map[string]string  // path of the record, by the id of the delivery
	last    map[string]uint64  // highest revision that has arrived, by collection
	repeats []repeat
	wrong   error
}

func newReceiver() (*receiver, error) {
	verify, err := standardwebhooks.NewWebhook(secret)
	return &receiver{verify: verify, first: map[string]arrival{}, ids: map[string]string{}, last: map[string]uint64{}}, err
}

func (r *receiver) serve(c *fasthttp.RequestCtx) {
	body := c.PostBody()
	path := string(between(body, `"uri":"`, `"`))
	if r.refuse.Load() && strings.HasPrefix(path, deadPath) {
		c.SetStatusCode(http.StatusInternalServerError)
		return
	}
	header := http.Header{}
	for _, name := range []string{standardwebhooks.HeaderWebhookID, standardwebhooks.HeaderWebhookTimestamp, standardwebhooks.HeaderWebhookSignature} {
		header.Set(name, string(c.Request.Header.Peek(name)))
	}
	revision, err := strconv.ParseUint(string(between(body, `"revision":`, ",")), 10, 64)
	r.note(path, header.Get(standardwebhooks.HeaderWebhookID), revision, errors.Join(err, r.verify.Verify(body, header)))
}

func between(b []byte, before, after string) []byte {
	_, b, _ = bytes.Cut(b, []byte(before))
	b, _, _ = bytes.Cut(b, []byte(after))
	return b
}

// note records an arrival. It checks that each change has one id, that no other change has this
// id, and that the first arrivals in a collection are in order.
func (r *receiver) note(path, id string, revision uint64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	collection, _, _ := strings.Cut(path, "/records/")
	now := time.Now()
	first, again := r.first[path]
	switch {
	case err != nil:
	case again && first.id == id:
		r.repeats = append(r.repeats, repeat{first.at, now})
		return
	case again || r.ids[id] != "":
		err = fmt.Errorf("%s came as %s; before, it came as %s, and %[2]s was %s", path, id, first.id, r.ids[id])
	case revision <= r.last[collection]:
		err = fmt.Errorf("in %s revision %d first came after %d", collection, revision, r.last[collection])
	}
	r.wrong = errors.Join(r.wrong, err)
	r.first[path], r.ids[id], r.last[collection] = arrival{id, now}, path, revision
}

// came returns when the records first arrived, by their paths. It waits until all have arrived.
func (r *receiver) came(ctx context.Context, paths []string) (map[string]time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for all := map[string]time.Time{}; ; time.Sleep(5 * time.Millisecond) {
		r.mu.Lock()
		for len(all) < len(paths) && r.wrong == nil {
			next := paths[len(all)]
			a, ok := r.first[next]
			if !ok {
				break
			}
			all[next] = a.at
		}
		err := r.wrong
		r.mu.Unlock()
		switch {
		case err != nil || len(all) == len(paths):
			return all, err
		case ctx.Err() != nil:
			return nil, fmt.Errorf("%d of %d changes were delivered: %w", len(all), len(paths), ctx.Err())
		}
	}
}
