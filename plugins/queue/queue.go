// Package queue has the notifiers that put changes into a queue: Kinto's Redis list, a Redis
// stream, a NATS JetStream.
//
//	event_listeners = redis
//	event_listeners.redis.use = kinto_redis.listeners
//	event_listeners.redis.url = redis://:password@localhost:6379/0
//	event_listeners.redis.listname = kinto.core.events
//	event_listeners.redis.actions = create update
//	event_listeners.redis.resources = record
//
// To add a queue, write one file with a backend, and add a row to backends. Its API is not stable.
package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"quinto/plugins"
	"quinto/plugins/kit/listener"
)

// Limits of a queue.
const (
	DefaultTimeout = 10 * time.Second // for one attempt; setting timeout_seconds
	MaxTimeout     = 30 * time.Second
	MaxNameBytes   = 1024 // for a list, a stream or a subject
)

// message is one change in the form in which a queue gets it.
type message struct {
	id   string // of the delivery; the same in each attempt
	body []byte // JSON
}

// sender is a connection to one queue. Several goroutines use it.
type sender interface {
	// send returns nil when the queue has acknowledged m. It must return soon after ctx ends. A
	// plugins.Permanent error means that the queue can never accept m.
	send(ctx context.Context, m message) error
	io.Closer
}

// backend is a kind of queue.
type backend struct {
	module string
	params []string // names of its own settings
	// short means that it sends Kinto's payload without the objects, once for each of Kinto's
	// events.
	short bool
	// check reads the settings without connecting. The function that it returns creates the
	// sender, which connects now or with its first message.
	check func(s *plugins.Settings) (connect func(ctx context.Context) (sender, error), err error)
}

// backends returns all kinds of queues.
func backends() []backend {
	return []backend{redisList(), redisStream(), jetStream()}
}

func init() {
	for _, b := range backends() {
		plugins.Register(plugins.Module{Name: b.module, New: func() any { return &Queue{backend: b} }})
	}
}

// Queue is a notifier that puts each change into one queue.
type Queue struct {
	listener.Base
	backend
	timeout time.Duration
	secrets []string // must not appear in errors
	connect func(ctx context.Context) (sender, error)

	mu     sync.Mutex
	sender sender // nil: not connected
	closed bool
}

// Provision reads the settings. Errors name the setting, and never contain a password.
func (q *Queue) Provision(_ context.Context, s plugins.Settings) (err error) {
	q.secrets = passwords(s.URL)
	if q.Base, err = listener.New(s, q.short); err != nil { // Kinto's list gets Kinto's events
		return err
	}
	if q.timeout, err = listener.Seconds(&s, "timeout_seconds", DefaultTimeout, MaxTimeout); err != nil {
		return err
	}
	listener.WarnUnknown(s.Log, "a queue", s.Params, append([]string{"grouped", "timeout_seconds"}, q.params...)...)
	q.connect, err = q.check(&s)
	return q.hide(err)
}

// number reads a setting with a whole number within limits.
func number(s *plugins.Settings, name string, otherwise, least, most int64) (int64, error) {
	text := s.Params[name]
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%s = %q: a number from %d to %d", name, text, least, most)
	}
	return n, nil
}

// text reads a setting with the name of a list, a stream or a subject.
func text(s *plugins.Settings, name, otherwise string) (string, error) {
	value := cmp.Or(s.Params[name], otherwise)
	if len(value) > MaxNameBytes {
		return "", fmt.Errorf("%s: %d bytes, but at most %d are allowed", name, len(value), MaxNameBytes)
	}
	return value, nil
}

// passwords returns the secrets in some URLs, both as written and decoded.
func passwords(urls string) (all []string) {
	for _, text := range strings.FieldsFunc(urls, func(r rune) bool { return r == ',' || r == ' ' || r == '\n' }) {
		if at := strings.LastIndex(text, "@"); at >= 0 && text[at+1:] != "" {
			_, user, _ := strings.Cut(text[:at], "://")
			name, password, ok := strings.Cut(user, ":")
			if !ok {
				password = name // a token
			}
			plain, _ := url.PathUnescape(password)
			all = append(all, password, plain)
		}
	}
	return slices.DeleteFunc(all, func(s string) bool { return s == "" })
}

// hide removes passwords from the errors of a library.
func (q *Queue) hide(err error) error {
	if err == nil {
		return nil
	}
	shown := err.Error()
	for _, secret := range q.secrets {
		shown = strings.ReplaceAll(shown, secret, "***")
	}
	if shown == err.Error() {
		return err
	}
	if plugins.IsPermanent(err) {
		return plugins.Permanent(errors.New(shown))
	}
	return errors.New(shown)
}

// Deliver returns nil when the queue has acknowledged d.
func (q *Queue) Deliver(ctx context.Context, d plugins.Delivery) error {
	if !q.Filter.Choose(&d) {
		return nil
	}
	if q.short {
		return q.put(ctx, message{id: d.ID, body: plugins.ShortPayload(&d)})
	}
	return q.put(ctx, message{id: d.ID, body: plugins.Payload(&d)})
}

// Lost implements plugins.LossNotifier.
func (q *Queue) Lost(ctx context.Context, l plugins.Loss) error {
	return q.put(ctx, message{id: l.ID, body: plugins.LossPayload(l)})
}

// Test implements plugins.Tester: it sends {"action":"test"} once.
func (q *Queue) Test(ctx context.Context, id string) error {
	return q.put(ctx, message{id: id, body: fmt.Appendf(nil, `{"action":"test","delivery_id":%q}`, id)})
}

func (q *Queue) put(ctx context.Context, m message) error {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	s, err := q.open(ctx)
	if err == nil {
		err = s.send(ctx, m)
	}
	if err != nil {
		return q.hide(fmt.Errorf("queue: %w", err))
	}
	return nil
}

// open returns the connection, which all partitions share.
func (q *Queue) open(ctx context.Context) (sender, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return nil, errors.New("closed")
	}
	if q.sender == nil {
		s, err := q.connect(ctx)
		if err != nil {
			return nil, err
		}
		q.sender = s
	}
	return q.sender, nil
}

// Close closes the connection.
func (q *Queue) Close() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	if q.sender == nil {
		return nil
	}
	err := q.sender.Close()
	q.sender = nil
	return err
}

var (
	_ plugins.Notifier      = (*Queue)(nil)
	_ plugins.GroupNotifier = (*Queue)(nil)
	_ plugins.LossNotifier  = (*Queue)(nil)
	_ plugins.Tester        = (*Queue)(nil)
	_ plugins.Provisioner   = (*Queue)(nil)
	_ io.Closer             = (*Queue)(nil)
)
