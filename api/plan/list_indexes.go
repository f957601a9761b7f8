package plan

import (
	"encoding/json"
	"net/http"

	"quinto/api/auth"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/api/query"
	"quinto/api/query/index"
	"quinto/api/query/words"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// TextIndex returns the text index that is declared for a list, whether it is built or not. fields
// is nil if there is none.
func (p *Plan) TextIndex(list fsm.Path) (name string, fields *words.Fields, err error) {
	declared, err := index.DeclaredFor(p.state, list)
	for _, d := range declared {
		if d.Text != nil {
			return d.Name, words.NewFields(d.Text), err
		}
	}
	return "", nil, err
}

// readIndexes returns the indexes of a list for a query; nil: none can help. Who may only read a part of
// the list gets none: the time that an index takes would tell him the values in the rest.
func (p *Plan) readIndexes(list fsm.Path, shared *Sharing, bounds fsm.ScanOptions) (*index.Reader, error) {
	if shared != nil {
		return nil, nil
	}
	return index.Read(p.view, p.state, list, bounds)
}

// ScanWords calls f for the records within bounds that may match q, the newest first. shared is what
// the sender may read. ok is false if the text index of the list cannot say which these are.
func (p *Plan) ScanWords(list fsm.Path, shared *Sharing, q *words.Query, bounds fsm.ScanOptions, f func(*fsm.Object) bool) (ok bool, err error) {
	bounds.Reverse = true
	r, err := p.readIndexes(list, shared, bounds)
	if r == nil {
		return false, err
	}
	defer r.Used("__search__", p.now)
	return r.Words(q, f)
}

// indexed returns the candidates that an index has for the query; nil: none fits. See choose.
func (l *listing) indexed(bounds fsm.ScanOptions, paged bool) (*source, error) {
	byTime := !paged || l.q.ScanRange().Ordered
	if byTime && len(l.q.Filters()) == 0 {
		return nil, nil
	}
	r, err := l.readIndexes(l.List, l.shared, bounds)
	if r == nil {
		return nil, err
	}
	if about, err := l.scanAbout(bounds, func(*fsm.Object) bool { return false }); about || err != nil {
		return nil, err
	}
	var fits bool
	if fits, l.building = r.Plan(l.q, paged); !fits {
		return nil, nil
	}
	return &source{name: "index", ordered: l.q.ScanRange().Ordered, each: func(f func(*fsm.Object) bool) error {
		defer l.noteIndexes(r)
		if byTime {
			return r.Each(nil, f)
		}
		return r.Each(l.filling, f)
	}}, nil
}

func (l *listing) noteIndexes(r *index.Reader) {
	names, rows := r.Used(l.q.Shape(), l.now)
	if l.how, l.rows = "index="+names, l.rows+rows; names == "" {
		l.how = byScan
	}
}

// counter returns the indexes for counting the matches; nil: none can help.
func (l *listing) counter() (*index.Reader, error) {
	var bounds fsm.ScanOptions
	since, _ := l.q.SinceBound()
	before, _ := l.q.BeforeBound()
	setBounds(&bounds, since, before)
	return l.readIndexes(l.List, l.shared, bounds)
}

// countIndexed counts the matches without reading them. ok is false if no index can.
func (l *listing) countIndexed() (n int64, ok bool, err error) {
	r, err := l.counter()
	if r == nil {
		return 0, false, err
	}
	if n, ok, err = r.Count(l.q); ok {
		l.noteIndexes(r)
	}
	return n, ok, err
}

// groupIndexed fills the groups without reading their records. ok is false if no index can.
func (l *listing) groupIndexed(g *query.Groups) (ok bool, err error) {
	r, err := l.counter()
	if r == nil {
		return false, err
	}
	if ok, err = r.Groups(l.q, g); ok {
		l.noteIndexes(r)
	}
	return ok, err
}

// checkIndexes refuses wrong declarations in the new data of a collection. Those that it has
// already are not checked, so that neither an import nor a lower limit blocks other changes.
func (w *write) checkIndexes(data canon.Value) error {
	if w.Kind.Name != "collection" || canon.Equal(index.Declarations(data), index.Declarations(w.current.Data)) {
		return nil
	}
	if _, fieldError := index.Parse(index.Declarations(data), w.cfg.Limits.Indexes); fieldError != nil {
		return protocol.Invalid(protocol.FieldError{Location: "body", Name: "data." + fieldError.Name, Description: fieldError.Description})
	}
	return nil
}

func indexesRoute() plugins.Route {
	return plugins.Route{Method: http.MethodGet, Path: "/buckets/:bucket/collections/:collection/indexes", Name: "indexes", OpenAPI: openAPI}
}

// showIndexes answers GET of the indexes of a collection. Their sizes say how much there is, so it
// is only for those who may read all records.
func (p *Plan) showIndexes(r *protocol.Request, who *auth.Identity) (*reply.Reply, error) {
	at := fsm.Path(r.Path).List()
	rt, ok := p.table.Route(string(at.Child("records")))
	if !ok {
		return nil, protocol.NoRoute()
	}
	shared, err := p.ReadsList(who, rt)
	if err != nil {
		return nil, err
	}
	if shared != nil {
		return nil, p.Deny(who)
	}
	collection, err := p.state.Get(at)
	if err != nil {
		return nil, err
	}
	if !collection.Exists() {
		return nil, protocol.NoParent("collection", at.ID())
	}
	all, err := index.Statuses(p.view, rt.List, index.Declared(collection.Data))
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(map[string]any{"data": all})
	return p.replyOf(&plugins.RouteResponse{Status: http.StatusOK, Header: map[string]string{"Cache-Control": "no-cache, no-store"}, Body: body}, r), err
}
