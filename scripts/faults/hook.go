package main

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"quinto/internal/freeport"
	"quinto/internal/servers"
	"quinto/plugins/kit/outbound"
	"quinto/scripts/internal/checker"
	"quinto/scripts/internal/clients"
)

// hook is an HTTP server that receives a webhook. Its mood says how it answers.
type hook struct {
	name   string
	addr   string
	secret string
	tls    *tls.Config // nil: plaintext
	verify *standardwebhooks.Webhook
	note   func(*checker.Hook) // is told what was taken; nil: nobody

	mu      sync.Mutex
	servers []*http.Server
	next    func() mood // for the next delivery
	rand    *rand.Rand
	got     []*checker.Hook
	wrong   error          // of a delivery that is not what it should be
	moods   map[string]int // how often there was which
}

// mood says what the receiver does with a delivery.
type mood struct {
	name   string
	weight int  // in a hundred deliveries to an ill receiver
	taken  bool // it counts as received
	status int  // of the answer; 0: the connection is cut
	wait   time.Duration
}

var (
	well    = mood{name: "204", taken: true, status: http.StatusNoContent}
	slow    = mood{name: "slow", taken: true, status: http.StatusNoContent, wait: 300 * time.Millisecond}
	failing = mood{name: "500", status: http.StatusInternalServerError}
	gone    = mood{name: "410", status: http.StatusGone}
	illness = []mood{
		{name: "500", weight: 4, status: http.StatusInternalServerError},
		{name: "429", weight: 2, status: http.StatusTooManyRequests},
		{name: "hung", weight: 2, wait: time.Hour},
		{name: "taken and hung", weight: 2, taken: true, wait: time.Hour},
		{name: "taken and cut", weight: 3, taken: true},
		{name: "taken and 500", weight: 3, taken: true, status: http.StatusInternalServerError},
	}
)

// newHook returns a receiver that is well, and does not listen yet.
func newHook(name string, config *tls.Config, seed uint64) (*hook, error) {
	h := &hook{name: name, tls: config, next: func() mood { return well }, rand: rand.New(rand.NewPCG(seed, 5)), moods: map[string]int{}}
	key := make([]byte, outbound.MinSecretBytes)
	cryptorand.Read(key)
	h.secret = "whsec_" + base64.StdEncoding.EncodeToString(key)
	var err, none error
	h.verify, err = standardwebhooks.NewWebhook(h.secret)
	h.addr, none = freeport.Addr()
	return h, errors.Join(err, none)
}

// settings declare the webhook as an event listener of its name.
func (h *hook) settings() []string {
	prefix := "event_listeners." + h.name + "."
	return []string{prefix + "use = quinto.webhook", prefix + "url = http://" + h.addr + "/", prefix + "secret = " + h.secret}
}

// open serves at the hook's address. listen is net.Listen, or does the same elsewhere.
func (h *hook) open(listen func(network, addr string) (net.Listener, error)) error {
	l, err := listen("tcp4", h.addr)
	if err != nil {
		return err
	}
	if h.tls != nil {
		l = tls.NewListener(l, h.tls)
	}
	s := &http.Server{Handler: h, ReadHeaderTimeout: time.Minute}
	h.mu.Lock()
	h.servers = append(h.servers, s)
	h.mu.Unlock()
	go func() { _ = s.Serve(l) }() // until it is closed
	return nil
}

// close cuts all connections.
func (h *hook) close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.servers {
		_ = s.Close() // connections may be closed already
	}
	h.servers = nil
	return nil
}

// restart is away for a moment.
func (h *hook) restart() error {
	_ = h.close()
	time.Sleep(300 * time.Millisecond)
	return h.open(net.Listen)
}

// feel sets the moods from now on.
func (h *hook) feel(next func() mood) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.next = next
}

// fall makes the receiver ill. With refuse it answers the next delivery with 410, which
// pauses the webhook.
func (h *hook) fall(refuse bool) {
	h.feel(func() mood {
		if refuse {
			refuse = false
			return gone
		}
		n := h.rand.IntN(100)
		for _, m := range illness {
			if n -= m.weight; n < 0 {
				return m
			}
		}
		return well
	})
}

// ServeHTTP receives a delivery.
func (h *hook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler) // the sender has died
	}
	m := h.take(body, r.Header)
	_ = servers.Sleep(r.Context(), m.wait)
	switch m.status {
	case 0:
		panic(http.ErrAbortHandler) // cuts the connection without an answer
	case http.StatusTooManyRequests:
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(m.status)
}

func (h *hook) take(body []byte, header http.Header) mood {
	k, err := parse(body, header.Get(standardwebhooks.HeaderWebhookID))
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wrong = cmp.Or(h.wrong, err, h.verify.Verify(body, header))
	m := h.next()
	h.moods[m.name]++
	if m.taken {
		h.got = append(h.got, k)
		if h.note != nil {
			h.note(k)
		}
	}
	return m
}

// parse reads the payload of a change. Without id, it contains the id of the delivery.
func parse(body []byte, id string) (*checker.Hook, error) {
	var p struct {
		Action     string `json:"action"`
		Bucket     string `json:"bucket_id"`
		Collection string `json:"collection_id"`
		Record     string `json:"record_id"`
		Revision   uint64 `json:"revision"`
		Delivery   string `json:"delivery_id"`
		Impacted   []struct {
			New clients.Record `json:"new"`
		} `json:"impacted_objects"`
	}
	err := json.Unmarshal(body, &p)
	k := &checker.Hook{ID: cmp.Or(id, p.Delivery), Revision: p.Revision, Action: p.Action, Partition: p.Bucket + "/" + p.Collection}
	if p.Record != "" && len(p.Impacted) > 0 {
		k.Value = p.Impacted[0].New.Value()
	}
	return k, err
}

// read returns what was taken, the oldest first.
func (h *hook) read(context.Context) ([]*checker.Hook, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.got), h.wrong
}

// has returns an error until a revision was taken.
func (h *hook) has(revision uint64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	var newest uint64
	for _, k := range h.got {
		newest = max(newest, k.Revision)
	}
	if newest < revision {
		return fmt.Errorf("deliveries end at revision %d of %d", newest, revision)
	}
	return nil
}

// told says how often the receiver did what.
func (h *hook) told() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var all []string
	for _, name := range slices.Sorted(maps.Keys(h.moods)) {
		all = append(all, fmt.Sprintf("%s %d times", name, h.moods[name]))
	}
	return strings.Join(all, ", ")
}
