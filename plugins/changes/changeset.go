package changes

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// maxSince is the year 2100 in ms. remote-settings refuses later times.
const maxSince = 4102444800000

// asked is the parsed query of a changeset.
type asked struct {
	since int64 // -1: none
	limit int   // 0: none
	more  url.Values
}

func invalid(name, description string) error {
	return &plugins.Error{Status: http.StatusBadRequest, Location: "querystring", Name: name, Message: description}
}

func readQuery(raw string) (a asked, err error) {
	a.more, _ = url.ParseQuery(raw) // the server has checked it
	a.since = -1
	if text := a.more.Get("_since"); text != "" { // empty means absent
		var ok bool
		if a.since, ok = timestamp(text); !ok {
			a.since, ok = timestamp(`"` + text + `"`)
		}
		switch {
		case !ok:
			return a, invalid("_since", "The value should be integer, optionally between double quotes.")
		case a.since > maxSince:
			return a, invalid("_since", fmt.Sprintf("%d is greater than maximum value %d", a.since, int64(maxSince)))
		}
	}
	if !a.more.Has("_expected") || a.more.Get("_expected") == "" {
		return a, invalid("_expected", "Required")
	}
	if text := a.more.Get("_limit"); text != "" {
		if a.limit, err = strconv.Atoi(text); err != nil {
			return a, invalid("_limit", fmt.Sprintf(`"%s" is not a number`, text))
		}
		if a.limit < 0 {
			return a, invalid("_limit", fmt.Sprintf("%d is less than minimum value 0", a.limit))
		}
	}
	return a, nil
}

// changeset answers with the metadata, timestamp and changes of a collection, all of one
// revision.
func (c *Changes) changeset(ctx context.Context, r *plugins.RouteRequest) (*plugins.RouteResponse, error) {
	bucket, collection := r.Params["bid"], r.Params["cid"]
	monitor := bucket == monitorBucket && collection == changesCollection
	p := fsm.Path("/buckets/" + bucket + "/collections/" + collection)
	if p.CheckObject() != nil {
		return nil, notFound()
	}
	if !monitor {
		if err := c.mayRead(r, p); err != nil {
			return nil, err
		}
	}
	a, err := readQuery(r.Query)
	if err != nil {
		return nil, err
	}
	var body []byte
	var modified int64
	if monitor {
		if resp, err := c.lead(r, true); resp != nil || err != nil {
			return resp, err
		}
		body, modified, err = c.monitorChangeset(r, a)
	} else {
		body, modified, err = c.recordsChangeset(r, p, a)
	}
	if err != nil {
		return nil, err
	}
	header := map[string]string{"Last-Modified": time.UnixMilli(cmp.Or(modified, int64(r.Now))).UTC().Format(http.TimeFormat)}
	c.cache(header, r, bucket, collection)
	if r.UserID == "" && !r.InBatch && header["Expires"] != "" && header["Pragma"] == "" { // a shared cache can keep it
		err = c.settleDate(ctx, header, fsm.Timestamp(modified), r.Now)
	}
	return &plugins.RouteResponse{Status: http.StatusOK, Header: header, Body: body}, err
}

// mayRead checks the permissions of the collection and its bucket.
func (c *Changes) mayRead(r *plugins.RouteRequest, p fsm.Path) error {
	if slices.ContainsFunc(c.admins, r.Is) {
		return nil
	}
	for _, at := range []fsm.Path{p.Parent(), p} {
		o, err := r.View.Get(at)
		if err != nil {
			return err
		}
		if o.Exists() && r.Is.Granted(o.ACL, fsm.Reading...) {
			return nil
		}
	}
	return plugins.ErrDenied
}

func notFound() error {
	return &plugins.Error{Status: http.StatusNotFound, Errno: 111, Message: "The resource you are looking for could not be found."}
}

// monitorChangeset returns 0 as modified while there is no collection.
func (c *Changes) monitorChangeset(r *plugins.RouteRequest, a asked) (body []byte, modified int64, err error) {
	all, err := c.entries(r.View)
	if err != nil {
		return nil, 0, err
	}
	at := newest(all, r.Now)
	filter := url.Values{}
	for _, name := range []string{"bucket", "collection"} {
		if a.more.Get(name) != "" {
			filter.Set(name, strconv.Quote(a.more.Get(name)))
		}
	}
	if a.since >= 0 {
		filter.Set("_since", strconv.FormatInt(a.since, 10))
	}
	if a.limit > 0 {
		filter.Set("_limit", strconv.Itoa(a.limit))
	}
	page, err := r.Page(filter.Encode(), all, at, fields)
	return fmt.Appendf(nil, `{"metadata":{"bucket":"%s"},"timestamp":%d,"changes":%s}`, monitorBucket, at, page.Objects), int64(newest(all, 0)), err
}

func (c *Changes) recordsChangeset(r *plugins.RouteRequest, p fsm.Path, a asked) (body []byte, modified int64, err error) {
	o, err := r.View.Get(p)
	if err != nil {
		return nil, 0, err
	}
	if !o.Exists() {
		return nil, 0, notFound()
	}
	list := p.Child("records")
	info, err := r.View.List(list)
	if err != nil {
		return nil, 0, err
	}
	key := bodyKey{p, o.Revision, info.Revision, info.Timestamp, a.since, a.limit}
	if body = c.bodies.get(key); body != nil {
		err = r.Grow(len(body))
	} else if body, err = render(r, &o, info.Timestamp, a); err == nil {
		c.bodies.add(key, body)
	}
	return body, int64(o.LastModified), err
}

// render returns the changeset of the collection o, whose records have the timestamp at.
func render(r *plugins.RouteRequest, o *fsm.Object, at fsm.Timestamp, a asked) (body []byte, err error) {
	metadata := canon.Set(o.Data, "bucket", canon.AppendString(nil, o.Path.Parent().ID()))
	b := canon.Splice([]byte(`{"metadata":`), o.Path.ID(), int64(o.LastModified), metadata)
	b = append(strconv.AppendInt(append(b, `,"timestamp":`...), int64(at), 10), `,"changes":[`...)
	bounds := fsm.ScanOptions{Reverse: true, Borrow: true}
	if a.since >= 0 {
		bounds.Start, bounds.Tombstones = &fsm.Position{LastModified: fsm.Timestamp(a.since + 1)}, true
	}
	n, large := 0, false
	var full error
	err = r.View.Scan(o.Path.Child("records"), bounds, func(o *fsm.Object) bool {
		if n++; n > 1 {
			b = append(b, ',')
		}
		data := o.Data
		if o.Deleted {
			data = []byte(`{"deleted":true}`)
		}
		b = canon.Splice(b, o.Path.ID(), int64(o.LastModified), data)
		large, full = len(b) > MaxChangesetBytes, r.Grow(len(b))
		return !large && full == nil && n != a.limit
	})
	if err = cmp.Or(err, full, r.Grow(len(b))); err == nil && large {
		err = &plugins.Error{Status: http.StatusRequestEntityTooLarge, Message: fmt.Sprintf("The changeset has more than %d bytes: use _limit or _since.", MaxChangesetBytes)}
	}
	return slices.Clip(append(b, "]}"...)), err
}
