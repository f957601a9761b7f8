package protocol

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"quinto/fsm/canon"
	"quinto/plugins"
)

// Batch is the body of a batch: several requests in one.
type Batch struct {
	Parts       []BatchPart
	Transaction bool // "transaction": true
}

// BatchPart is one request of a batch.
type BatchPart struct {
	Method, Path string
	headers      canon.Value
	body         canon.Value
}

// ParseBatch reads a batch with at most so many requests, which may have so many bytes together;
// 0: no limit. The error is a 413. If there are field errors, the batch cannot be used.
func ParseBatch(v canon.Value, maxRequests, maxBytes int) (*Batch, []plugins.FieldError, error) {
	p := &batchParser{maxRequests: maxRequests, maxBytes: maxBytes}
	b, err := p.batch(v)
	return b, p.fieldErrors, err
}

// batchParser collects what is wrong with a batch.
type batchParser struct {
	maxRequests int
	maxBytes    int
	merged      int // bytes that withDefaults has read
	fieldErrors []plugins.FieldError
}

// mergePasses times the size of a batch is what may be read to add its defaults. Each level of objects
// that a request shares with them takes a pass over both.
const mergePasses = 4

func (p *batchParser) mergedTooMuch() bool {
	return p.maxBytes > 0 && p.merged/mergePasses > p.maxBytes
}

func (p *batchParser) add(name, description string) {
	if description != "" {
		p.fieldErrors = append(p.fieldErrors, plugins.FieldError{Name: name, Description: description})
	}
}

func (p *batchParser) batch(v canon.Value) (*Batch, error) {
	b := &Batch{}
	if v.Kind() != canon.Object {
		p.add("", NotMapping(v))
		return b, nil
	}
	m, known := membersOf(v, batchKeys)
	if !known {
		p.add("", UnknownKeys(v, batchKeys...))
		return b, nil
	}
	defaults, requests, transaction := m[0], m[1], m[2]
	if transaction != nil {
		var ok bool
		if b.Transaction, ok = transaction.Bool(); !ok {
			p.add("transaction", `"`+canon.PythonStr(transaction)+`" is not a boolean`)
		}
	}
	if defaults != nil {
		p.part("defaults", defaults, false)
	}
	var all []canon.Value
	requests.Elements(func(e canon.Value) bool {
		all = append(all, e)
		return p.maxRequests <= 0 || len(all) <= p.maxRequests
	})
	switch {
	case requests == nil:
		p.add("requests", Required)
	case requests.Kind() != canon.Array:
		p.add("requests", NotIterable(requests))
	case p.maxRequests > 0 && len(all) > p.maxRequests:
		p.add("requests", fmt.Sprintf("Number of requests is limited to %d", p.maxRequests))
	default:
		return b, p.parts(b, all, defaults)
	}
	return b, nil
}

// The members that a batch and its requests can have.
var (
	batchKeys = []string{"defaults", "requests", "transaction"}
	partKeys  = []string{"method", "path", "headers", "body"}
)

// members are the values of an object, in the order of a list of keys; nil: it has no such member.
type members [4]canon.Value

// membersOf reads an object in one pass. known is false for another kind, or if it has other keys.
func membersOf(v canon.Value, keys []string) (m members, known bool) {
	known = v.Kind() == canon.Object
	v.Each(func(key string, val canon.Value) bool {
		i := slices.Index(keys, key)
		if known = i >= 0; known {
			m[i] = val
		}
		return known
	})
	return m, known
}

// addDefaults is withDefaults for the members of a request, without copying its body. It returns the
// size that the request then has as JSON, in bytes.
func (p *batchParser) addDefaults(m, defaults *members) (size int) {
	for i, d := range defaults {
		if m[i] == nil {
			m[i] = d
		} else if m[i].Kind() == canon.Object && d.Kind() == canon.Object {
			m[i] = p.withDefaults(m[i], d)
		}
		if m[i] != nil {
			size += len(`"":,`) + len(partKeys[i]) + len(m[i])
		}
	}
	return max(size+len(`{}`)-len(`,`), len(`{}`))
}

func (p *batchParser) parts(b *Batch, requests []canon.Value, defaults canon.Value) error {
	b.Parts = make([]BatchPart, len(requests))
	d, defaultsKnown := membersOf(defaults, partKeys)
	size := 0
	for i, e := range requests {
		m, known := membersOf(e, partKeys)
		if known = known && (defaultsKnown || defaults.Kind() != canon.Object); known {
			size += p.addDefaults(&m, &d)
		} else { // the batch is refused, and Kinto's message shows the request with its defaults
			if e.Kind() == canon.Object && defaults.Kind() == canon.Object {
				e = p.withDefaults(e, defaults)
			}
			size += len(e)
		}
		if p.maxBytes > 0 && size > p.maxBytes || p.mergedTooMuch() {
			return TooLarge(fmt.Sprintf("Requests of a batch are limited to %d bytes together, by quinto.limit_body_bytes", p.maxBytes))
		}
		if name := "requests." + strconv.Itoa(i); known {
			b.Parts[i] = p.request(name, &m, true)
		} else {
			p.part(name, e, true)
		}
	}
	return nil
}

// part checks one request, or the defaults, which need no path.
func (p *batchParser) part(name string, v canon.Value, needsPath bool) {
	switch m, known := membersOf(v, partKeys); {
	case known:
		p.request(name, &m, needsPath)
	case v.Kind() != canon.Object:
		p.add(name, NotMapping(v))
	default:
		p.add(name, UnknownKeys(v, partKeys...))
	}
}

func (p *batchParser) request(name string, m *members, needsPath bool) (r BatchPart) {
	method, path, headers, body := m[0], m[1], m[2], m[3]
	r.Method = cmp.Or(p.text(name, "method", method, false), http.MethodGet)
	if !slices.Contains(partMethods, r.Method) {
		p.add(name+".method", `"`+r.Method+`" is not one of `+strings.Join(partMethods, ", "))
	}
	r.Path = p.text(name, "path", path, needsPath)
	if r.Path != "" && r.Path[0] != '/' {
		p.add(name+".path", NoMatch)
	}
	r.headers = p.mapping(name, "headers", headers)
	r.headers.Each(func(_ string, value canon.Value) bool {
		if value.Kind() != canon.String {
			p.add(name+".headers", canon.Python(r.headers)+" contains non string value")
			return false
		}
		return true
	})
	if body.Kind() == canon.Array && r.patchType() == JSONPatch {
		r.body = body
	} else {
		r.body = p.mapping(name, "body", body)
	}
	return r
}

var partMethods = []string{"GET", "HEAD", "DELETE", "TRACE", "POST", "PUT", "PATCH"}

func (p *batchParser) text(name, key string, value canon.Value, required bool) string {
	text, problem := textOf(value, key, required)
	if problem != "" {
		p.add(name+"."+key, problem)
	}
	return text
}

func (p *batchParser) mapping(name, key string, value canon.Value) canon.Value {
	if value != nil && value.Kind() != canon.Object {
		p.add(name+"."+key, NotMapping(value))
		return nil
	}
	return value
}

// withDefaults adds to v the members of defaults that it lacks, also in nested objects (Kinto's
// merge_dicts). After mergedTooMuch the result is of no use.
func (p *batchParser) withDefaults(v, defaults canon.Value) canon.Value {
	if p.merged += len(v) + len(defaults); p.mergedTooMuch() {
		return v
	}
	missing := map[string]canon.Value{}
	var order []string
	defaults.Each(func(key string, val canon.Value) bool {
		missing[key] = val
		order = append(order, key)
		return true
	})
	var out canon.ObjectBuilder
	v.Each(func(key string, val canon.Value) bool {
		if d := missing[key]; d.Kind() == canon.Object && val.Kind() == canon.Object {
			val = p.withDefaults(val, d)
		}
		delete(missing, key)
		out.Add(key, val)
		return true
	})
	for _, key := range order {
		if d, ok := missing[key]; ok {
			out.Add(key, d)
		}
	}
	return out.Value()
}

// Reads reports whether the method only reads.
func (s *BatchPart) Reads() bool { return s.Method == http.MethodGet || s.Method == http.MethodHead }

// Parsed reports whether body was read with the batch, so that it is canonical and within the limits
// of JSON. Even with its defaults it has no more members than the batch.
func (s *BatchPart) Parsed(body []byte) bool {
	return len(body) > 0 && bytes.Equal(body, s.body)
}

// patchType returns the media type of a PATCH that names one of the types of patches; "" otherwise.
func (s *BatchPart) patchType() (media string) {
	if s.Method != http.MethodPatch {
		return ""
	}
	s.headers.Each(func(name string, value canon.Value) bool {
		if strings.EqualFold(name, "content-type") {
			text, _ := value.String()
			media = MediaType(text)
		}
		return true
	})
	if media != MergePatch && media != JSONPatch {
		return ""
	}
	return media
}

// Target returns path and query, the path without the version prefix and decoded. ok is false if it
// cannot be decoded.
func (s *BatchPart) Target(outer *Request) (path, query string, ok bool) {
	raw, query, _ := strings.Cut(outer.WithoutPrefix(s.Path), "?")
	path, err := url.PathUnescape(raw)
	ok = err == nil && utf8.ValidString(path)
	if !ok {
		path = strings.ToValidUTF8(raw, "\uFFFD")
	}
	if path = strings.TrimRight(path, "/"); path == "" {
		path = "/"
	}
	return path, query, ok
}

// Literal reports whether the path of Target has the segments that were sent. If not, it has lost
// a slash at its end, as by Kinto's redirect, or a slash in it was encoded.
func (s *BatchPart) Literal() bool {
	raw, _, _ := strings.Cut(s.Path, "?")
	return !strings.HasSuffix(raw, "/") && !strings.Contains(raw, "%2F") && !strings.Contains(raw, "%2f")
}

// Request makes the request. outer is the request with the batch, whose headers are the defaults.
// Any body counts as application/json, as in Kinto, unless it is a patch of a type that the part
// names. echo is the path for the answer. ok is false if the path cannot be decoded.
func (s *BatchPart) Request(outer *Request) (r *Request, echo string, ok bool) {
	decoded, query, ok := s.Target(outer)
	r = &Request{ID: outer.ID, Method: s.Method, Path: decoded, Query: query, Header: maps.Clone(outer.Header), Scheme: outer.Scheme,
		Host: outer.Host, Prefix: outer.Prefix, Client: outer.Client, Hop: outer.Hop}
	if r.Header == nil {
		r.Header = Header{}
	}
	s.headers.Each(func(name string, value canon.Value) bool {
		r.Header[strings.ToLower(name)], _ = value.String()
		return true
	})
	copySite(r, outer)
	delete(r.Header, "content-length")
	if media := s.patchType(); media != "" && len(s.body) > 0 {
		r.Body = s.body
		r.Header["content-type"] = media
	} else if len(s.body) > 2 {
		r.Body = s.body
		r.Header["content-type"] = JSON
	}
	return r, outer.Prefix + decoded, ok
}
