package changes

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// lead handles requests for monitor/changes that would fill caches with answers that hardly
// anybody shares. It redirects them to a URL that others use too, or answers that there is
// nothing new. For an ordinary request it returns nil.
func (c *Changes) lead(r *plugins.RouteRequest, changeset bool) (*plugins.RouteResponse, error) {
	values, _ := url.ParseQuery(r.Query)
	expected, since := values.Get("_expected"), strings.Trim(values.Get("_since"), `"`)
	if changeset && strings.Contains(expected, `"`) {
		return &plugins.RouteResponse{Redirect: c.elsewhere(r, "_expected", strings.ReplaceAll(expected, `"`, ""))}, nil
	}
	if since == "" || since == "null" && !changeset { // which any list takes for none
		return nil, nil
	}
	from, err := strconv.ParseInt(since, 10, 64)
	if err != nil {
		return nil, invalid("_since", `"`+since+`" is not a number`)
	}
	header := map[string]string{}
	if c.redirectTTL >= 0 {
		expires(header, c.redirectTTL, r.Now)
	}
	if to, err := strconv.ParseInt(expected, 10, 64); err == nil && 0 < to && to < from { // the client expects something older than it has
		return &plugins.RouteResponse{Status: http.StatusNoContent, Header: header}, nil
	}
	if c.sinceDays < 0 || from >= int64(r.Now)-c.sinceDays*24*3600*1000 {
		return nil, nil
	}
	return &plugins.RouteResponse{Redirect: c.elsewhere(r, "_since", ""), Header: header}, nil
}

// elsewhere returns the public URL of r with another value for a parameter. An empty value
// removes the parameter.
func (c *Changes) elsewhere(r *plugins.RouteRequest, name, value string) string {
	base := r.Base
	if c.redirect != "" {
		base = c.redirect + r.Base[strings.LastIndexByte(r.Base, '/'):]
	}
	var query []string
	for one := range strings.SplitSeq(r.Query, "&") {
		key, its, _ := strings.Cut(one, "=")
		key, _ = url.QueryUnescape(key) // cannot fail: api has checked it (validQuery)
		its, _ = url.QueryUnescape(its)
		if key == name {
			its = value
		}
		if one != "" && (key != name || value != "") {
			query = append(query, url.QueryEscape(key)+"="+url.QueryEscape(its))
		}
	}
	if len(query) == 0 {
		return base + r.Path
	}
	return base + r.Path + "?" + strings.Join(query, "&")
}

// cache says how long an answer may be cached. An answer to a client that names the timestamp it
// expects may be cached longer. The exception is a timestamp that never existed, which clients
// use to see the newest state.
func (c *Changes) cache(header map[string]string, r *plugins.RouteRequest, bucket, collection string) {
	find := func(prefix string) string { return c.settings.Text(prefix+"expires_seconds", "") }
	own := bucket + "." + collection + ".record_cache_"
	text := cmp.Or(find(own), find(bucket+".record_cache_"), find("record_cache_"))
	if values, err := url.ParseQuery(r.Query); err == nil && values.Has("_expected") {
		name, expected := "maximum_", values.Get("_expected")
		if expected == "0" || strings.HasPrefix(expected, "9999") {
			name = "minimum_"
		}
		text = cmp.Or(find(own+name), text)
	}
	if seconds, err := strconv.ParseInt(text, 10, 32); err == nil && seconds >= 0 {
		expires(header, seconds, r.Now)
	}
}

// expires sets the headers of WebOb's cache_expires, which does not change an existing
// Last-Modified.
func expires(header map[string]string, seconds int64, now fsm.Timestamp) {
	header["Cache-Control"] = "max-age=" + strconv.FormatInt(seconds, 10)
	if seconds == 0 {
		header["Cache-Control"], header["Pragma"] = "max-age=0, must-revalidate, no-cache, no-store", "no-cache"
		if header["Last-Modified"] == "" {
			header["Last-Modified"] = time.UnixMilli(int64(now)).UTC().Format(http.TimeFormat)
		}
	}
	header["Expires"] = time.UnixMilli(int64(now)).UTC().Add(time.Duration(seconds) * time.Second).Format(http.TimeFormat)
}
