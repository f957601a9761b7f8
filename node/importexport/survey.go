package importexport

import (
	"context"
	"errors"
	"math"

	"quinto/api/kinds"
	"quinto/fsm"
)

// Limits of a survey.
const (
	pageSize = 100 // objects and tombstones of a Page; more if they have the same time
	maxNamed = 10  // objects that a report names, of those that did not come from the source
)

// Sum stands for objects and tombstones of a source. Two sets of them with the same Sum are equal.
type Sum struct {
	Count    int64  `json:"count"`
	Versions uint64 `json:"versions"` // sum of their fsm.Origin.Version
}

func (s *Sum) add(more Sum) { s.Count, s.Versions = s.Count+more.Count, s.Versions+more.Versions }

// Span is the part of a list with a last_modified from From on, and before To.
type Span struct {
	From fsm.Timestamp `json:"from"`
	To   fsm.Timestamp `json:"to"`
}

// always is all of a list.
var always = Span{math.MinInt64, math.MaxInt64}

// Page is a part of a list, with what came from the source. The pages of a list cover all times.
type Page struct {
	Span
	Sum
}

// Survey asks a node what it has from a source.
type Survey struct {
	Source   uint64     `json:"source"` // as in fsm.Origin
	Selected Selection  `json:"selected"`
	Lists    []fsm.Path `json:"lists"` // none: all of the selection
	// With Spans, the answer has the Items in these parts of the lists, and nothing else.
	Spans []Span `json:"spans"`
	// With Permissions, the Items have theirs, or else the answer has Named.
	Permissions bool `json:"permissions,omitempty"`
}

// Held is what a cluster has in one list.
type Held struct {
	Timestamp fsm.Timestamp `json:"timestamp"`
	// These are about the objects and tombstones that came from the source.
	Sum            Sum           `json:"sum"`
	Live           int64         `json:"live"` // objects, without tombstones
	Newest         fsm.Timestamp `json:"newest"`
	FirstTombstone fsm.Timestamp `json:"first_tombstone"` // 0: there is none
	Pages          []Page        `json:"pages,omitempty"`
	Items          []Item        `json:"items,omitempty"` // without data
	// Named has, for each principal, the first object that was written with a permission for him.
	Named map[string]*Item `json:"named,omitempty"`
	// Others are the ids of the first objects that did not come from the source. Mixed also counts tombstones.
	Others []string `json:"others,omitempty"`
	Mixed  bool     `json:"mixed,omitempty"`
}

// Answer reads the lists in r. Errors are those of ctx and r.
func (s *Survey) Answer(ctx context.Context, r fsm.Reader, all []*kinds.Kind) (answer map[fsm.Path]*Held, err error) {
	lists := s.Lists
	if len(lists) == 0 {
		lists, err = listsOf(ctx, r, all, s.Selected)
	}
	answer = make(map[fsm.Path]*Held, len(lists))
	for _, list := range lists {
		l, cause := r.List(list)
		if err = errors.Join(err, cause, ctx.Err()); err != nil {
			break
		}
		h := &Held{Timestamp: l.Timestamp}
		answer[list] = h
		if len(s.Spans) == 0 {
			err = s.scan(r, list, always, h, func(o *fsm.Object) {
				h.count(o)
				if s.Permissions {
					h.notePrincipals(o)
				}
			})
		}
		for _, span := range s.Spans {
			err = errors.Join(err, s.scan(r, list, span, h, func(o *fsm.Object) {
				h.Items = append(h.Items, outline(o, s.Permissions))
			}))
		}
	}
	return answer, err
}

// scan calls own for what came from the source.
func (s *Survey) scan(r fsm.Reader, list fsm.Path, span Span, h *Held, own func(*fsm.Object)) error {
	o := fsm.ScanOptions{Start: &fsm.Position{LastModified: span.From}, End: &fsm.Position{LastModified: span.To}, Tombstones: true, Borrow: true}
	return r.Scan(list, o, func(o *fsm.Object) bool {
		switch {
		case !s.Selected.Wants(o.Path):
		case o.Origin.Source == s.Source:
			own(o)
		case o.Deleted:
			h.Mixed = true
		case len(h.Others) < maxNamed:
			h.Mixed, h.Others = true, append(h.Others, o.Path.ID())
		}
		return true
	})
}

func (h *Held) count(o *fsm.Object) {
	if n := len(h.Pages); n == 0 {
		h.Pages = []Page{{Span: always}}
	} else if h.Pages[n-1].Count >= pageSize && o.LastModified > h.Newest {
		h.Pages[n-1].To = o.LastModified
		h.Pages = append(h.Pages, Page{Span: Span{o.LastModified, always.To}})
	}
	one := Sum{1, o.Origin.Version}
	h.Pages[len(h.Pages)-1].add(one)
	h.Sum.add(one)
	h.Newest = o.LastModified
	if !o.Deleted {
		h.Live++
	} else if h.FirstTombstone == 0 {
		h.FirstTombstone = o.LastModified
	}
}

func (h *Held) notePrincipals(o *fsm.Object) {
	if h.Named == nil {
		h.Named = map[string]*Item{}
	}
	o.ACL.Each(func(permission, principal []byte) bool {
		if first := h.Named[string(principal)]; first == nil || first.Revision > o.Revision {
			i := outline(o, false)
			i.Revision, i.Permissions = o.Revision, map[string][]string{string(permission): {string(principal)}}
			h.Named[string(principal)] = &i
		}
		return true
	})
}

// outline returns an object without its data.
func outline(o *fsm.Object, permissions bool) Item {
	i := Item{Path: o.Path, LastModified: o.LastModified, Deleted: o.Deleted, Version: o.Origin.Version}
	if permissions {
		i.Revision, i.Permissions = o.Revision, o.ACL.Map()
	}
	return i
}

// spans returns the spans of all pages.
func (h *Held) spans() []Span {
	spans := make([]Span, len(h.Pages))
	for n, p := range h.Pages {
		spans[n] = p.Span
	}
	return spans
}
