package importexport

import (
	"cmp"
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
	"time"

	"golang.org/x/sync/errgroup"

	"quinto/fsm"
	"quinto/internal/wait"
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
	base        string // with the version, without a slash at the end
	user        string // "name:password"
	userID      string // as the server calls that user
	selected    Selection
	allowHidden bool
	client      http.Client
	leftOut     []string
	noAccounts  bool
	filesURL    string // the base_url of its attachments, or empty

	// unchanged are the collections that are as the cluster has them. Others may have been made again,
	// with other records of the same times.
	unchanged map[fsm.Path]bool
	confirmed confirmations
	groups    bool // the server has some
	shortened int  // lists of which only the end was read
}

func openKinto(ctx context.Context, f From) (*kintoSource, error) {
	base, user := f.Address, f.User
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
	k := &kintoSource{base: u.String(), user: user, selected: f.Selected, allowHidden: f.AllowHidden, unchanged: map[fsm.Path]bool{}}
	k.client.Transport = &http.Transport{MaxIdleConnsPerHost: readers, Proxy: http.ProxyFromEnvironment}
	var hello struct {
		Capabilities map[string]json.RawMessage `json:"capabilities"`
		User         struct{ ID string }        `json:"user"`
	}
	if _, err := k.get(ctx, "/", &hello); err != nil {
		return nil, err
	}
	// Kinto takes a wrong password for none, and then all that is private would seem deleted.
	if user != "" && hello.User.ID == "" {
		return nil, fmt.Errorf("%s does not know this user, or the password is wrong", k.base)
	}
	k.userID = cmp.Or(hello.User.ID, "an anonymous user")
	k.leftOut = append(k.leftOut, "all that "+k.userID+" cannot list: "+
		"to list everything, a user must be in Kinto's bucket_read_principals and account_read_principals")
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
	all := slices.Clip(k.leftOut)
	if k.groups {
		all = append(all, "whom DELETE /__user_data__ has taken out of groups: Kinto still shows him in their members, so remove him there")
	}
	if k.shortened > 0 {
		all = append(all, fmt.Sprintf("in %d long lists, changes that a client has given a last_modified in the past: --full finds them", k.shortened))
	}
	return all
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

var errTooLarge = &statusError{status: http.StatusRequestEntityTooLarge, text: fmt.Sprint("more than ", maxAnswer, " bytes")}

// passing reports whether a later try may work.
func (e *statusError) passing() bool {
	return e.status >= 500 && !e.neverRead() || e.status == http.StatusTooManyRequests
}

// neverRead reports whether this is what a read-only Kinto says of an empty list that has no timestamp yet.
func (e *statusError) neverRead() bool {
	return e.status == http.StatusServiceUnavailable && strings.Contains(e.text, "timestamp cannot be written")
}

// get reads a path below the version, and returns the headers. Without v, it only asks for those.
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
		d := pause
		if s, ok := errors.AsType[*statusError](err); ok {
			if !s.passing() {
				return fmt.Errorf("%s %w", address, err)
			}
			d = max(d, min(s.after, longestPause))
		}
		if n == attempts || ctx.Err() != nil {
			return fmt.Errorf("%s: %w (tried %d times)", address, err, n)
		}
		wait.Sleep(ctx, d)
		pause = min(2*pause, longestPause)
	}
}

func (k *kintoSource) try(ctx context.Context, path string, v any) (http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	method := http.MethodGet
	if v == nil {
		method = http.MethodHead
	}
	answer, err := send(ctx, &k.client, method, k.base+path, k.user)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }() // only read
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer+1))
	if len(body) > maxAnswer {
		err = errTooLarge
	}
	if err != nil || v == nil {
		return answer.Header, err
	}
	return answer.Header, json.Unmarshal(body, v)
}

// send sends a request without a body. An answer other than 200 is a *statusError.
func send(ctx context.Context, client *http.Client, method, address, user string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, address, nil)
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
		if u, ok := errors.AsType[*url.Error](err); ok { // its text repeats the URL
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
	if err := here.load(ctx, k.base+" "+k.userID); err != nil { // what another user cannot see is not gone
		return err
	}
	here.permissions = true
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
func (k *kintoSource) list(ctx context.Context, list fsm.Path, here *inventory, yield func(*Item) error) (err error) {
	end := &Item{Path: list, List: true}
	if k.mayShorten(list, here) {
		if err := k.changes(ctx, end, here, yield); err != nil {
			return err
		}
		if end.part != nil {
			k.shortened++
			return yield(end)
		}
	}
	var known map[uint64]*Item
	if here.maySkip(list) {
		end.part = &part{read: here.of(list).spans()}
		if known, err = versions(ctx, here, list, end.part.read); err != nil {
			return err
		}
	}
	end.LastModified, err = k.since(ctx, list, 0, known, func(i *Item) error {
		if end.part != nil {
			end.part.sum.add(Sum{1, i.Version})
		}
		return yield(i)
	})
	if s := new(statusError); errors.As(err, &s) && s.status == http.StatusForbidden {
		end.Refused = "the server " + s.Error() // anybody can make a bucket that is listed, but closed
	} else if err != nil {
		return err
	}
	return yield(end)
}

// since passes to yield what a list has after a time. It returns the timestamp that the list had at the
// beginning. known is what the cluster has, by version.
func (k *kintoSource) since(ctx context.Context, list fsm.Path, after fsm.Timestamp, known map[uint64]*Item, yield func(*Item) error) (stamp fsm.Timestamp, _ error) {
	query, limit := url.Values{"_since": {fmt.Sprint(after)}, "_sort": {"last_modified"}}, pageObjects
	for len(query) > 0 {
		var page struct {
			Data []json.RawMessage `json:"data"`
		}
		query.Set("_limit", strconv.Itoa(limit))
		header, err := k.get(ctx, string(list)+"?"+query.Encode(), &page)
		if errors.Is(err, errTooLarge) && limit > 1 {
			limit = max(limit/8, 1)
			continue
		}
		if s := new(statusError); errors.As(err, &s) && s.neverRead() {
			return 0, nil
		}
		if err != nil {
			return 0, err
		}
		etag, err := strconv.ParseInt(strings.Trim(header.Get("ETag"), `"`), 10, 64)
		if err != nil {
			return 0, fmt.Errorf("%s%s: the list has no ETag", k.base, list)
		}
		stamp, query = cmp.Or(stamp, fsm.Timestamp(etag)), nextQuery(header.Get("Next-Page"))
		if err := k.page(ctx, list, page.Data, known, yield); err != nil {
			return 0, err
		}
	}
	return stamp, nil
}

// nextQuery returns the query of a Next-Page URL. The host in it may be another name for the
// same server.
func nextQuery(next string) url.Values {
	u, err := url.Parse(next)
	if err != nil {
		return nil
	}
	return u.Query()
}

// listed returns an element of a list, without its data.
func listed(list fsm.Path, raw json.RawMessage) (_ Item, ok bool) {
	var fields map[string]json.RawMessage
	var id string
	i := Item{Version: hashOf(raw)}
	ok = json.Unmarshal(raw, &fields) == nil && json.Unmarshal(fields["id"], &id) == nil && id != "" &&
		json.Unmarshal(fields["last_modified"], &i.LastModified) == nil
	// An object can have a field "deleted" too. If it has no others, only a GET tells it from a tombstone.
	i.Path, i.Deleted = list.Child(id), string(fields["deleted"]) == "true" && len(fields) == 3
	return i, ok
}

// page reads those objects of a page that may have changed, several at a time, and passes all to
// yield in order.
func (k *kintoSource) page(ctx context.Context, list fsm.Path, page []json.RawMessage, known map[uint64]*Item, yield func(*Item) error) error {
	items := make([]Item, len(page))
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(readers)
	for n, raw := range page {
		g.Go(func() error {
			i, ok := listed(list, raw)
			defer func() { items[n] = i }()
			switch held := known[i.Version]; {
			case !ok:
				return fmt.Errorf("%s%s: an object without id or last_modified", k.base, list)
			case held != nil && k.confirmed.cover(held):
				i.skipped, i.Deleted, i.Data = true, held.Deleted, raw // the data for its file
			case k.selected.Wants(i.Path):
				return k.object(running, &i, held)
			}
			return nil
		})
	}
	err := g.Wait()
	for n := 0; n < len(items) && err == nil; n++ {
		i := &items[n]
		if known[i.Version] != nil && list.ID() == "collections" {
			k.unchanged[i.Path] = true
		}
		k.groups = k.groups || list.ID() == "groups" && !i.Deleted
		err = yield(i)
	}
	return err
}

// hiddenPermissions is the reason to refuse an object that would arrive without its permissions.
const hiddenPermissions = "the server shows its permissions only to those who are in its own \"write\": " +
	"import from the database, or without them by --allow-hidden-permissions"

// object reads the data and permissions of i. held is the same version in the cluster, or nil.
func (k *kintoSource) object(ctx context.Context, i, held *Item) error {
	var whole struct {
		Data        json.RawMessage     `json:"data"`
		Permissions map[string][]string `json:"permissions"`
	}
	path := (&url.URL{Path: string(i.Path)}).EscapedPath()
	_, err := k.get(ctx, path, &whole)
	var s *statusError
	if errors.As(err, &s) && !s.passing() {
		if !i.Deleted {
			i.Refused = "the server " + s.Error()
		}
		return nil
	}
	if err != nil {
		return err
	}
	var fields map[string]json.RawMessage // a struct would take "Last_Modified" too
	if err = json.Unmarshal(whole.Data, &fields); err == nil {
		err = json.Unmarshal(fields["last_modified"], &i.LastModified)
	}
	if err != nil {
		return fmt.Errorf("%s%s: %w", k.base, path, err)
	}
	i.Data, i.Permissions, i.Deleted = whole.Data, whole.Permissions, false
	if held != nil {
		k.confirmed.note(held, i)
	}
	// Kinto answers {} also to writers of the bucket, and to those whom its settings let write.
	switch hidden, account := len(i.Permissions) == 0, i.Path.List() == "/accounts"; {
	case account && fields["password"] == nil:
		i.Refused = "the server hides its password hash"
	case account && hidden: // what Kinto gives to each account
		i.Permissions = map[string][]string{"write": {"account:" + i.Path.ID()}}
	case hidden && !k.allowHidden:
		i.Refused = hiddenPermissions
	}
	return nil
}
