package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"quinto/fsm"
)

// Limits for reading over HTTP.
const (
	pageObjects   = 500
	readers       = 8        // objects that are read at the same time, for their permissions
	maxAnswer     = 64 << 20 // bytes of one answer
	answerTimeout = 60 * time.Second
	attempts      = 6
	firstPause    = 200 * time.Millisecond
	longestPause  = 10 * time.Second
)

// kintoSource is any Kinto server, over HTTP. Lists do not contain permissions, so each object
// is read once more, unless the cluster has it as the list shows it.
type kintoSource struct {
	base       string // with the version, without a slash at the end
	user       string // "name:password"
	selected   Selection
	client     http.Client
	leftOut    []string
	noAccounts bool
	skipped    int    // objects that were not read once more
	filesURL   string // the base_url of its attachments, or empty
}

func openKinto(ctx context.Context, base, user string, selected Selection) (*kintoSource, error) {
	u, err := url.Parse(strings.TrimRight(base, "/"))
	if err != nil || u.Host == "" {
		return nil, fmt.Errorf("%q is not the URL of a server", redact(base))
	}
	if u.User != nil && user == "" {
		password, _ := u.User.Password()
		user = u.User.Username() + ":" + password
	}
	u.User = nil
	if !strings.HasSuffix(u.Path, "/v1") {
		u.Path += "/v1"
	}
	k := &kintoSource{base: u.String(), user: user, selected: selected}
	k.client.Transport = &http.Transport{MaxIdleConnsPerHost: readers, Proxy: http.ProxyFromEnvironment}
	var hello struct {
		Capabilities map[string]json.RawMessage `json:"capabilities"`
		Version      string                     `json:"project_version"`
	}
	if _, err := k.get(ctx, "/", &hello); err != nil {
		return nil, err
	}
	if _, ok := hello.Capabilities["history"]; ok {
		k.leftOut = append(k.leftOut, "the history: over HTTP, the server does not say who may read an entry")
	}
	if _, ok := hello.Capabilities["accounts"]; !ok {
		k.noAccounts = true
	}
	var attachments struct {
		BaseURL string `json:"base_url"`
	}
	if json.Unmarshal(hello.Capabilities["attachments"], &attachments) == nil {
		k.filesURL = attachments.BaseURL
	}
	return k, nil
}

// Name implements Source.
func (k *kintoSource) Name() string { return k.base }

// LeftOut implements Source.
func (k *kintoSource) LeftOut() []string {
	if k.skipped == 0 {
		return k.leftOut
	}
	return append(slices.Clip(k.leftOut), fmt.Sprintf("the permissions of %d unchanged objects were not read again: "+
		"if DELETE /__user_data__ has changed some since the last import, add --full", k.skipped))
}

// Total implements Source. It is unknown, because it would take one request for each
// collection.
func (k *kintoSource) Total(context.Context) (int64, error) { return -1, nil }

// Close implements Source.
func (k *kintoSource) Close(context.Context) error {
	k.client.CloseIdleConnections()
	return nil
}

// statusError is an answer other than 200.
type statusError struct {
	status int
	text   string
	after  time.Duration // Retry-After
}

// Error returns the status and what the server said.
func (e *statusError) Error() string { return fmt.Sprintf("answered %d: %s", e.status, e.text) }

// passing reports whether a later try may work.
func (e *statusError) passing() bool {
	return e.status >= 500 || e.status == http.StatusTooManyRequests
}

// get reads a path below the version, and returns the headers.
func (k *kintoSource) get(ctx context.Context, path string, v any) (header http.Header, err error) {
	err = retry(ctx, k.base+path, func() (err error) {
		header, err = k.try(ctx, path, v)
		return err
	})
	return header, err
}

// retry calls try. If the network or the server at address fails, it tries again after a pause.
func retry(ctx context.Context, address string, try func() error) error {
	pause := firstPause
	for n := 1; ; n++ {
		err := try()
		if err == nil {
			return nil
		}
		wait := pause
		var s *statusError
		if errors.As(err, &s) {
			if !s.passing() {
				return err
			}
			wait = max(wait, min(s.after, longestPause))
		}
		if n == attempts || ctx.Err() != nil {
			return fmt.Errorf("%s: %w (tried %d times)", address, err, n)
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
		pause = min(2*pause, longestPause)
	}
}

func (k *kintoSource) try(ctx context.Context, path string, v any) (http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	answer, err := send(ctx, &k.client, k.base+path, k.user)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }() // only read
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		return nil, err
	}
	return answer.Header, json.Unmarshal(body, v)
}

// send sends a GET. An answer other than 200 is a *statusError.
func send(ctx context.Context, client *http.Client, address, user string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	if name, password, ok := strings.Cut(user, ":"); ok {
		r.SetBasicAuth(name, password)
	} else if user != "" { // an account with a second factor has only tokens
		r.Header.Set("Authorization", "Bearer "+user)
	}
	answer, err := client.Do(r)
	if err != nil {
		var u *url.Error // its text repeats the URL
		if errors.As(err, &u) {
			err = u.Err
		}
		return nil, err
	}
	if answer.StatusCode == http.StatusOK {
		return answer, nil
	}
	defer func() { _ = answer.Body.Close() }()                   // only read
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 200))      // the status says enough
	seconds, _ := strconv.Atoi(answer.Header.Get("Retry-After")) // 0 if absent
	return nil, &statusError{answer.StatusCode, string(text), time.Duration(seconds) * time.Second}
}

// Items implements Source.
func (k *kintoSource) Items(ctx context.Context, here *inventory, yield func(*Item) error) error {
	name, _, ok := strings.Cut(k.user, ":")
	if !ok {
		name = "" // a token changes
	}
	if err := here.load(ctx, k.base+" "+name); err != nil { // what another user cannot see is not gone
		return err
	}
	var buckets, collections []fsm.Path
	remember := func(into *[]fsm.Path) func(*Item) error {
		return func(i *Item) error {
			if !i.List && !i.Deleted {
				*into = append(*into, i.Path)
			}
			return yield(i)
		}
	}
	if len(k.selected) == 0 && !k.noAccounts {
		if err := k.list(ctx, "/accounts", here, yield); err != nil {
			return err
		}
	}
	if err := k.list(ctx, "/buckets", here, remember(&buckets)); err != nil {
		return err
	}
	for _, b := range buckets {
		if !k.selected.Wants(b) {
			continue
		}
		if err := k.list(ctx, b.Child("groups"), here, yield); err != nil {
			return err
		}
		if err := k.list(ctx, b.Child("collections"), here, remember(&collections)); err != nil {
			return err
		}
	}
	for _, c := range collections {
		if err := k.list(ctx, c.Child("records"), here, yield); err != nil {
			return err
		}
	}
	return nil
}

// list passes the content of a list to yield, the oldest first, and then the timestamp that the
// list had at the beginning.
func (k *kintoSource) list(ctx context.Context, list fsm.Path, here *inventory, yield func(*Item) error) error {
	var known map[uint64]bool
	var read *part
	if here.maySkip(list) {
		known, read = map[uint64]bool{}, &part{read: here.of(list).spans()}
		if err := here.each(ctx, list, read.read, func(i *Item) error { known[i.Version] = true; return nil }); err != nil {
			return err
		}
	}
	count := func(i *Item) error {
		if read != nil {
			read.sum.add(Sum{1, i.Version})
		}
		return yield(i)
	}
	query := fmt.Sprintf("?_since=0&_sort=last_modified&_limit=%d", pageObjects)
	var stamp fsm.Timestamp
	for query != "" {
		var page struct {
			Data []json.RawMessage `json:"data"`
		}
		header, err := k.get(ctx, string(list)+query, &page)
		if err != nil {
			return err
		}
		etag, err := strconv.ParseInt(strings.Trim(header.Get("ETag"), `"`), 10, 64)
		if err != nil {
			return fmt.Errorf("%s%s: the list has no ETag", k.base, list)
		}
		if stamp == 0 {
			stamp = fsm.Timestamp(etag)
		}
		query = nextQuery(header.Get("Next-Page"))
		if err := k.page(ctx, list, page.Data, known, count); err != nil {
			return err
		}
	}
	return yield(&Item{Path: list, List: true, LastModified: stamp, part: read})
}

// nextQuery returns the query of a Next-Page URL. The host in it may be another name for the
// same server.
func nextQuery(next string) string {
	u, err := url.Parse(next)
	if err != nil || u.RawQuery == "" {
		return ""
	}
	return "?" + u.RawQuery
}

// page reads the live objects of a page whose version is not known, several at a time, and passes all
// to yield in order.
func (k *kintoSource) page(ctx context.Context, list fsm.Path, page []json.RawMessage, known map[uint64]bool, yield func(*Item) error) error {
	items := make([]Item, len(page))
	errs := make([]error, len(page))
	slots := make(chan struct{}, readers)
	var wg sync.WaitGroup
	for i, raw := range page {
		var head struct {
			ID           string        `json:"id"`
			LastModified fsm.Timestamp `json:"last_modified"`
			Deleted      bool          `json:"deleted"`
		}
		if err := json.Unmarshal(raw, &head); err != nil || head.ID == "" {
			return fmt.Errorf("%s%s: an object without id", k.base, list)
		}
		items[i] = Item{Path: list.Child(head.ID), LastModified: head.LastModified, Deleted: head.Deleted, Version: hashOf(raw)}
		if items[i].skipped = known[items[i].Version]; items[i].skipped && !head.Deleted {
			items[i].Data = raw // for its file
			k.skipped++
		}
		if items[i].skipped || head.Deleted || !k.selected.Wants(items[i].Path) {
			continue
		}
		slots <- struct{}{}
		wg.Go(func() {
			errs[i] = k.object(ctx, &items[i])
			<-slots
		})
	}
	wg.Wait()
	for i := range items {
		if errs[i] != nil {
			return errs[i]
		}
		if err := yield(&items[i]); err != nil {
			return err
		}
	}
	return nil
}

func (k *kintoSource) object(ctx context.Context, i *Item) error {
	var whole struct {
		Data        json.RawMessage     `json:"data"`
		Permissions map[string][]string `json:"permissions"`
	}
	path := (&url.URL{Path: string(i.Path)}).EscapedPath()
	_, err := k.get(ctx, path, &whole)
	var s *statusError
	if errors.As(err, &s) && s.status < 500 {
		i.Refused = "the server " + s.Error()
		return nil
	}
	if err != nil {
		return err
	}
	i.Data, i.Permissions = whole.Data, whole.Permissions
	var head struct {
		LastModified fsm.Timestamp `json:"last_modified"`
		Password     *string       `json:"password"`
	}
	if err := json.Unmarshal(whole.Data, &head); err != nil {
		return err
	}
	i.LastModified = head.LastModified
	switch {
	case whole.Permissions == nil:
		i.Refused = "the server hides its permissions from this user, who may not write the object"
	case i.Path.List() == "/accounts" && head.Password == nil:
		i.Refused = "the server hides its password hash"
	}
	return nil
}
