package plan

import (
	"bytes"
	"cmp"
	"errors"
	"net/http"
	"strconv"
	"sync"

	"quinto/api/admission"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/api/query"
	"quinto/fsm"
)

// listing is a GET, HEAD or DELETE of a list.
type listing struct {
	*call
	q       *query.Query
	began   fsm.Timestamp // last_modified of the list when its first page was read; 0 where that is not its ETag
	filling *query.Page   // while page runs; an index stops when it is complete

	// For the header Quinto-Query.
	how      string // the name of the source
	rows     int    // that were read
	building string // an index that would fit, and how far it is built
}

// QueryError returns the answer to an error of package query.
func QueryError(err error) error {
	var bad *query.Error
	var encoding *query.EncodingError
	switch {
	case errors.As(err, &bad):
		return protocol.Invalid(queryFieldErrors(bad)...)
	case errors.As(err, &encoding):
		return protocol.QueryEncoding(encoding.Query)
	}
	return err
}

func queryFieldErrors(e *query.Error) (problems []protocol.FieldError) {
	for _, d := range e.Details {
		problems = append(problems, protocol.FieldError{Location: cmp.Or(d.Location, query.Location), Name: d.Name, NoName: d.NoName, Description: d.Description})
	}
	return problems
}

// parseQuery is query.Parse with the text index of the list.
func (p *Plan) parseQuery(list fsm.Path, raw string, o query.Options) (q *query.Query, err error) {
	if raw != "" {
		if o.SearchName, o.SearchFields, err = p.TextIndex(list); err != nil {
			return nil, err
		}
	}
	return query.Parse(raw, o)
}

// list answers GET, HEAD and DELETE of a list.
func (c *call) list(problems []protocol.FieldError) (*reply.Reply, error) {
	info, err := c.state.List(c.List)
	if err != nil {
		return nil, err
	}
	if info.Timestamp, err = c.scopedTime(info.Timestamp); err != nil {
		return nil, err
	}
	limits := &c.cfg.Current().Limits
	q, err := c.parseQuery(c.List, c.r.Query, query.Options{Groups: true, Now: max(int64(c.now), int64(info.Timestamp)),
		PaginateBy: limits.PaginateBy, MaxFetch: limits.FetchSize, KnownFields: c.Kind.Fields,
		TextFields: c.Kind.TextFields, Delete: c.r.Method == http.MethodDelete, Spend: c.spend})
	var bad *query.Error
	if errors.As(err, &bad) && !bad.Late {
		problems = append(problems, queryFieldErrors(bad)...)
	} else if err != nil && bad == nil {
		return nil, QueryError(err)
	}
	if err := c.checkNoPayload(problems); err != nil {
		return nil, err
	}
	if out := c.unmodified(info.Timestamp); out != nil && c.r.Method != http.MethodDelete {
		return out, nil
	}
	if c.r.Method == http.MethodDelete && bad == nil {
		c.dependOn(c.List)
	}
	if err := c.checkList(); err != nil {
		return nil, err
	}
	if bad != nil { // Kinto finds these problems only now
		return nil, QueryError(bad)
	}
	l := &listing{call: c, q: q}
	answer := l.read
	if c.r.Method == http.MethodDelete {
		answer = l.delete
	}
	out, err := answer(&info)
	l.showCost(out)
	l.logSlowScan()
	return l.withAlert(out), err
}

// toDeprecated is the Alert for the parameter _to.
var toDeprecated = protocol.Field("Alert", `{"code":"soft-eol","message":"_to is now deprecated, you should use _before instead",`+
	`"url":"https://kinto.readthedocs.io/en/2.4.0/api/resource.html#list-of-available-url-parameters"}`)

// withAlert adds a warning to an answer if the query uses a deprecated parameter.
func (l *listing) withAlert(out *reply.Reply) *reply.Reply {
	if out != nil && l.q.DeprecatedTo {
		out.Header = append(out.Header, toDeprecated)
	}
	return out
}

// read answers GET and HEAD.
func (l *listing) read(info *fsm.ListInfo) (*reply.Reply, error) {
	if l.q.Token != nil && l.q.Token.Revision > 0 {
		if err := CheckHistory(l.view, fsm.Revision(l.q.Token.Revision)); err != nil {
			return nil, err
		}
	}
	l.began = fsm.Timestamp(l.q.Began(int64(info.Timestamp)))
	out := &reply.Reply{Status: 200, Header: append(protocol.AppendStamp(make([]protocol.HeaderField, 0, 8), l.began), protocol.ContentTypeJSON)}
	var err error
	if out.Header, err = l.appendCaching(out.Header); err != nil {
		return nil, err
	}
	if l.r.Method == http.MethodHead && !l.Methods.PlainHead {
		n, err := l.count(info)
		showCount(out, n)
		return out, err
	}
	if l.q.Group != nil {
		return out, l.groups(out)
	}
	from, err := l.pageSource(l.q.IncludesTombstones())
	if err != nil {
		return nil, err
	}
	if from.ordered && !l.batch && l.q.ScanRange().Ordered {
		return out, l.stream(out, info, from)
	}
	objects, more, err := l.page(from)
	if err != nil {
		return nil, err
	}
	if more {
		if err := l.addNextPage(out, objects[len(objects)-1], len(objects)); err != nil {
			return nil, err
		}
	}
	l.show(out, objects)
	return out, nil
}

// showCount makes the answer to a HEAD that counts.
func showCount(out *reply.Reply, n int64) {
	total := strconv.FormatInt(n, 10)
	out.Header = append(out.Header, protocol.Field("Total-Objects", total), protocol.Field("Total-Records", total))
	out.Literal([]byte(`{"data":[]}`))
}

// buffers are used again for the bodies of streams. Larger ones than maxBuffer are not kept.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

const maxBuffer = 256 << 10

// stream makes the body of a GET in the order of the list: directly from the rows of the store,
// without collecting a page.
func (l *listing) stream(out *reply.Reply, info *fsm.ListInfo, from *source) error {
	buffer := buffers.Get().(*[]byte) // the pool makes nothing else
	b, n, more, large := append((*buffer)[:0], `{"data":[`...), 0, false, false
	var last query.Object
	size, most := 0, l.bytesLeft()
	var noPlace error
	err := l.scanShown(from, func(o *fsm.Object, v query.Object) bool {
		if !l.q.After(v) {
			return true
		}
		if more = n == l.q.Limit || size >= most; more {
			return false
		}
		if noPlace = admission.Grow(l.ctx, l.listed+len(b)+len(v.Data)); noPlace != nil {
			return false
		}
		if len(b) > admission.LargeAnswer && !large { // growing step by step would leave several times as much garbage
			large = true
			// slices.Grow clears megabytes in one step. The garbage collector would wait for that.
			room := min(most, len(b)/n*min(l.q.Limit, int(info.Count))) + admission.LargeAnswer
			b = append(make([]byte, 0, len(b)+room), b...)
		}
		if n++; n > 1 {
			b = append(b, ',')
		}
		if before := len(b); l.q.Fields != nil {
			b = AppendProjected(b, l.q.Fields, &v)
			size += min(v.Size(), len(b)-before) // so a page of a few fields has more objects
		} else {
			size += v.Size()
			row := *o
			row.Data = v.Data
			b = reply.AppendObject(b, &row)
		}
		last = query.Object{ID: v.ID, LastModified: v.LastModified}
		return true
	})
	b = append(b, `]}`...)
	if l.listed += len(b); cap(b) <= maxBuffer {
		*buffer = b
		b = bytes.Clone(b)
		buffers.Put(buffer)
	} else if len(b) < cap(b)/2 {
		b = bytes.Clone(b)
	}
	out.Literal(b)
	if err = errors.Join(err, noPlace); err != nil || !more {
		return err
	}
	return l.addNextPage(out, last, n)
}

// bytesLeft is the size at which the next page ends. A page has at least one object. The lists in
// the answer to a batch share one limit. If the batch can write, they share a quarter, because the
// answer may travel between nodes.
func (p *Plan) bytesLeft() int {
	most := p.cfg.Current().Limits.PageBytes
	if p.batch {
		most /= 4
	}
	return max(1, most-p.listed)
}

// page returns the objects of the page. Of an ordered source it reads no more than these.
func (l *listing) page(from *source) (objects []query.Object, more bool, err error) {
	page, deletes := l.q.NewPage(l.bytesLeft()), l.r.Method == http.MethodDelete
	l.filling = page
	defer func() { l.filling = nil }()
	var noPlace error
	err = l.scanShown(from, func(o *fsm.Object, v query.Object) bool {
		if v.Revision = uint64(o.Revision); deletes {
			v = l.q.Lean(v)
		}
		if noPlace = admission.Grow(l.ctx, l.listed+page.Bytes()+len(v.Data)); noPlace != nil {
			return false
		}
		page.Add(v)
		return !from.ordered || !page.Full()
	})
	objects, more = page.Objects()
	return objects, more, errors.Join(err, noPlace, l.view.Work().Spend(0)) // sorting needs time too
}

// show makes the body of a GET.
func (l *listing) show(out *reply.Reply, objects []query.Object) {
	size := 16
	for i := range objects {
		size += len(objects[i].Data) + 80
	}
	l.listed += size
	b := append(make([]byte, 0, size), `{"data":[`...)
	for i := range objects {
		if i > 0 {
			b = append(b, ',')
		}
		v := &objects[i]
		o := fsm.Object{Path: l.List.Child(v.ID), Revision: fsm.Revision(v.Revision), LastModified: fsm.Timestamp(v.LastModified),
			Deleted: v.Deleted, Data: v.Data}
		switch {
		case l.q.Fields != nil:
			b = AppendProjected(b, l.q.Fields, v)
		case l.batch && l.Kind.Show == nil:
			out.Literal(b)
			b = nil
			out.Parts = append(out.Parts, l.reference(&o))
		default:
			b = reply.AppendObject(b, &o)
		}
	}
	out.Literal(append(b, `]}`...))
}

// AppendProjected appends some fields of an object.
func AppendProjected(b []byte, fields *query.Fields, o *query.Object) []byte {
	shown := fsm.Object{Path: fsm.Path("/" + o.ID), LastModified: fsm.Timestamp(o.LastModified), Data: fields.Project(*o)}
	return reply.AppendObject(b, &shown)
}
