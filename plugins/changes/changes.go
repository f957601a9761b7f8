// Package changes is the plugin kinto_changes: it lists the published collections with their
// timestamps in /buckets/monitor/collections/changes. For each collection it has a changeset:
// metadata, timestamp and records in one answer. Clients of Remote Settings poll both.
//
//	kinto.includes = kinto_changes
//	kinto.changes.resources = /buckets/main /buckets/blog/collections/articles
//
// It is compared with kinto_remote_settings.changes, a part of Mozilla's remote-settings. That
// replaced kinto-changes, and today's clients expect its answers. Its API is not stable.
package changes

import (
	"cmp"
	"context"
	"crypto/md5" //nolint:gosec // no security: kinto-changes makes its ids with MD5
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"uuid"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/version"
)

// Names of this plugin in `includes`.
const (
	Name               = "kinto_changes"
	RemoteSettingsName = "kinto_remote_settings.changes"
)

const (
	monitorBucket     = "monitor"
	changesCollection = "changes"
	changesVersion    = "4.1.2" // of kinto-changes
	debounceSetting   = "push_broadcast_min_debounce_interval_seconds"

	// MaxChangesetBytes limits a changeset. A larger one gets a 413; the client can use _limit.
	MaxChangesetBytes = 64 << 20
)

func init() {
	for name, whole := range map[string]string{Name: "", RemoteSettingsName: "kinto_remote_settings"} {
		plugins.Register(plugins.Module{Name: name, PartOf: whole, New: func() any { return new(Changes) },
			Settings: []plugins.Setting{{Name: "changes.resources changes.excluded_collections changes.http_host changes.since_max_age_days " +
				"changes.since_max_age_redirect_ttl_seconds *_cache_maximum_expires_seconds *_cache_minimum_expires_seconds " + debounceSetting}}})
	}
}

// Changes is the plugin. Its settings never change after Provision.
type Changes struct {
	admins      []string
	resources   []string
	excluded    []string // URIs of buckets and collections
	host        string   // of the entries
	redirect    string   // scheme and host for redirects; empty: those of the request
	sinceDays   int64    // an older _since is redirected to the whole list; negative: never
	redirectTTL int64
	debounce    int64 // seconds between broadcasts
	version     string
	settings    plugins.Settings
	bodies      *bodyCache
	dateWaiters atomic.Int32
}

var (
	_ plugins.Provisioner        = (*Changes)(nil)
	_ plugins.RouteProvider      = (*Changes)(nil)
	_ plugins.CapabilityProvider = (*Changes)(nil)
)

// Provision reads the settings changes.* and http_host.
func (c *Changes) Provision(_ context.Context, s plugins.Settings) error {
	c.settings, c.resources, c.excluded, c.host = s, s.List("changes.resources"), s.List("changes.excluded_collections"), s.Text("http_host", "")
	for _, uri := range slices.Concat(c.resources, c.excluded) {
		if _, _, err := monitored(uri); err != nil {
			return err
		}
	}
	if host := s.Text("changes.http_host", c.host); host != "" {
		c.redirect = cmp.Or(s.Text("http_scheme", ""), "https") + "://" + host
	}
	c.admins, c.bodies = s.Admins(), newBodyCache()
	if c.version = changesVersion; s.Use == RemoteSettingsName {
		c.version = version.OfRemoteSettings()
	}
	var err error
	if c.debounce, err = s.Number(debounceSetting, 300, 0, 1<<31); err != nil {
		return err
	}
	if c.sinceDays, err = s.Number("changes.since_max_age_days", 21, -1<<31, 1<<20); err != nil {
		return err
	}
	c.redirectTTL, err = s.Number("changes.since_max_age_redirect_ttl_seconds", 24*3600, -1, 1<<31)
	return err
}

// monitored parses a URI in the settings. Without a collection, it means all collections of the
// bucket.
func monitored(uri string) (bucket, collection string, err error) {
	parts := strings.Split(uri, "/")
	switch {
	case len(parts) == 3 && parts[0] == "" && parts[1] == "buckets" && parts[2] != "":
		return parts[2], "", nil
	case len(parts) == 5 && parts[0] == "" && parts[1] == "buckets" && parts[3] == "collections" && parts[2] != "" && parts[4] != "":
		return parts[2], parts[4], nil
	}
	return "", "", fmt.Errorf("changes.resources, changes.excluded_collections: %q is neither /buckets/ID nor /buckets/ID/collections/ID", uri)
}

// Capabilities implements plugins.CapabilityProvider, with the text of kinto-changes.
func (c *Changes) Capabilities() []plugins.Capability {
	b := []byte(`{"version":` + string(canon.AppendString(nil, c.version)) + `,"description":"Track modifications of records in Kinto and store the collection timestamps into a specific bucket and collection.",` +
		`"url":"http://kinto.readthedocs.io/en/latest/tutorials/synchronisation.html#polling-for-remote-changes","collections":[`)
	for i, uri := range c.resources {
		if i > 0 {
			b = append(b, ',')
		}
		b = canon.AppendString(b, uri)
	}
	return []plugins.Capability{{Name: "changes", Body: string(append(b, "]}"...))}}
}

//go:embed openapi.yaml
var openAPI string

// Routes implements plugins.RouteProvider.
func (c *Changes) Routes() []plugins.Route {
	var all []plugins.Route
	params := []string{"_since", "_limit", "bucket", "collection"}
	if c.settings.Use == RemoteSettingsName {
		all = []plugins.Route{{Method: http.MethodGet, Path: "/__broadcasts__", Name: "broadcast", Plan: c.broadcast, Concurrent: true, OpenAPI: openAPI}}
		params = []string{plugins.AnyParameter} // its clients cannot be updated, and it ignores what they add
	}
	return append(all, []plugins.Route{
		{Method: http.MethodGet, Path: "/buckets/" + monitorBucket + "/collections/" + changesCollection + "/records", Name: "changes-plural", Listing: true, Handle: answering(c.list),
			Query:   []string{plugins.AnyParameter}, // filters
			OpenAPI: openAPI},
		{Method: http.MethodGet, Path: "/buckets/:bid/collections/:cid/changeset", Name: "collection-changeset", Handle: answering(c.changeset),
			Query: params, OpenAPI: openAPI},
	}...)
}

// answering turns a function that can fail into a handler.
func answering(f func(context.Context, *plugins.RouteRequest) (*plugins.RouteResponse, error)) func(context.Context, *plugins.RouteRequest) *plugins.RouteResponse {
	return func(ctx context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
		resp, err := f(ctx, r)
		if err != nil {
			return &plugins.RouteResponse{Err: err}
		}
		return resp
	}
}

// fields are those of an entry.
var fields = []string{"host", "bucket", "collection"}

// entries returns the published collections with their timestamps.
func (c *Changes) entries(r fsm.Reader) (all []fsm.Object, err error) {
	seen := map[fsm.Path]bool{}
	add := func(bucket, collection string) error {
		p := fsm.Path("/buckets/" + bucket + "/collections/" + collection)
		l, err := r.List(p.Child("records"))
		if err != nil || l.Timestamp == 0 || seen[p] || slices.Contains(c.excluded, string(p)) || slices.Contains(c.excluded, string(p.Parent())) {
			return err
		}
		seen[p] = true
		b := canon.AppendString([]byte(`{"bucket":`), bucket)
		b = canon.AppendString(append(b, `,"collection":`...), collection)
		b = append(canon.AppendString(append(b, `,"host":`...), c.host), '}')
		id := uuid.UUID(md5.Sum([]byte(c.host + string(p)))).String() //nolint:gosec // see the import
		all = append(all, fsm.Object{Path: fsm.Path("/" + id), LastModified: l.Timestamp, Data: b})
		return nil
	}
	for _, uri := range c.resources {
		bucket, collection, err := monitored(uri)
		if err != nil {
			return nil, err
		}
		if collection != "" {
			if err := add(bucket, collection); err != nil {
				return nil, err
			}
			continue
		}
		var failed error
		err = r.Scan(fsm.Path("/buckets/"+bucket+"/collections"), fsm.ScanOptions{}, func(o *fsm.Object) bool {
			failed = add(bucket, o.Path.ID())
			return failed == nil
		})
		if err = errors.Join(failed, err); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func newest(all []fsm.Object, now fsm.Timestamp) fsm.Timestamp {
	if len(all) == 0 {
		return now
	}
	return slices.MaxFunc(all, func(a, b fsm.Object) int { return cmp.Compare(a.LastModified, b.LastModified) }).LastModified
}

// list answers with the list of published collections.
func (c *Changes) list(_ context.Context, r *plugins.RouteRequest) (*plugins.RouteResponse, error) {
	if resp, err := c.lead(r, false); resp != nil || err != nil {
		return resp, err
	}
	all, err := c.entries(r.View)
	if err != nil {
		return nil, err
	}
	at := newest(all, r.Now)
	page, err := r.Page(r.Query, all, at, fields)
	if err != nil {
		return nil, err
	}
	began := int64(page.Timestamp)
	header := map[string]string{"ETag": `"` + strconv.FormatInt(began, 10) + `"`, "Last-Modified": time.UnixMilli(began).UTC().Format(http.TimeFormat)}
	switch known, err := precondition(r, int64(at), header); {
	case err != nil:
		return nil, err
	case known: // caches do not store a 304, so a client that is up to date gets an empty list
		page.Objects = []byte("[]")
	case page.Next != "":
		header["Next-Page"] = r.Base + r.Path + "?" + page.Next
	}
	header["Cache-Control"] = "no-cache, no-store" // the default for a list; the settings can replace it
	c.cache(header, r, monitorBucket, changesCollection)
	body := fmt.Appendf(nil, `{"data":%s}`, page.Objects)
	return &plugins.RouteResponse{Status: http.StatusOK, Header: header, Body: body}, nil
}

// precondition checks If-Match and If-None-Match in the same way as a list does, and reports
// whether the client is up to date.
func precondition(r *plugins.RouteRequest, at int64, header map[string]string) (known bool, err error) {
	read := func(name string) (n int64, any bool, err error) {
		text := strings.TrimSpace(r.Header[strings.ToLower(name)])
		if text == "" || text == "*" {
			return 0, text == "*", nil
		}
		n, ok := timestamp(strings.TrimPrefix(text, "W/")) // a proxy may add W/
		if !ok {
			err = &plugins.Error{Status: http.StatusBadRequest, Location: "header", Name: name, Message: "The value should be integer between double quotes."}
		}
		return n, false, err
	}
	match, _, err := read("If-Match")
	if err != nil {
		return false, err
	}
	noneMatch, any, err := read("If-None-Match")
	switch {
	case err != nil:
		return false, err
	case noneMatch == at:
		return true, nil
	case any, match != 0 && match != at: // 0 means no condition, as for every list
		return false, &plugins.Error{Status: http.StatusPreconditionFailed, Message: "Resource was modified meanwhile", Header: header}
	}
	return false, nil
}

// timestamp parses digits in quotes.
func timestamp(text string) (int64, bool) {
	if len(text) < 3 || text[0] != '"' || text[len(text)-1] != '"' {
		return 0, false
	}
	n, err := strconv.ParseInt(text[1:len(text)-1], 10, 64)
	return n, err == nil && n >= 0
}
