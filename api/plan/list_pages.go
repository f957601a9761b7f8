package plan

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// addNextPage adds the Next-Page header for the page after last, the last of so many shown objects.
func (l *listing) addNextPage(out *reply.Reply, last query.Object, shown int) error {
	offset := int64(shown)
	if l.q.Token != nil {
		offset += l.q.Token.Offset
	}
	next := query.Token{Offset: offset, Nonce: "pagination-token-" + kinds.NewUUID(), Revision: uint64(l.view.Revision()), Timestamp: int64(l.began)}
	if l.r.Method == http.MethodDelete {
		next.Deadline = int64(l.now) + l.cfg.Timeouts.PageToken.Milliseconds()
	}
	token, err := l.q.EncodeToken(last, next)
	if err != nil {
		return protocol.Invalid(protocol.FieldError{Location: query.Location, Name: "_sort", Description: fmt.Sprint(err)})
	}
	if l.r.Safe() && l.r.WantsSync() { // it needs only the token, and nginx takes only 4 KiB of headers
		out.Header = append(out.Header, protocol.Field("Next-Page", "?_token="+url.QueryEscape(token)))
		return nil
	}
	out.Header = append(out.Header, protocol.Field("Next-Page", l.r.URL(string(l.List))+"?"+l.q.NextPage(token)))
	return nil
}

// usedTokens has the tokens that DELETEs have used, because each works only once (conformance row
// 4.6). Kinto stores the unused ones instead. But their number needs a limit, and then anybody could
// push out the tokens of others. A forged token allows no more than a filter.
//
// It is a set-associative cache: the digest of a nonce chooses one of 4,096 rows. In one queue, all
// requests would conflict over the oldest token.
var usedTokens = plugins.NewTable[usedRow](plugins.TableOptions{Path: "/pagination/all/used"})

type usedRow struct {
	Digests []string `json:"digests"` // the oldest first
}

const (
	usedRowDigits = 3 // of a digest, which are the id of its row
	// maxUsedInRow limits the tokens in a row. An older one works again until it expires.
	maxUsedInRow = 8
)

// useToken returns the operations that use up the token of a DELETE, if it has one. It refuses a token
// that is used, too old, or from a GET.
func (l *listing) useToken() ([]fsm.Op, error) {
	if l.q.Token == nil {
		return nil, nil
	}
	digest := plugins.Digest(l.q.Token.Nonce)
	at := usedTokens.List().Child(digest[:usedRowDigits])
	row, _, err := usedTokens.Get(l.state, at)
	if err != nil {
		return nil, err
	}
	if slices.Contains(row.Digests, digest) || fsm.Timestamp(l.q.Token.Deadline) <= l.now {
		return nil, protocol.Invalid(protocol.FieldError{Location: query.Location, NoName: true, Description: "_token was already used or has expired."})
	}
	row.Digests = append(row.Digests[max(0, len(row.Digests)+1-maxUsedInRow):], digest)
	op, err := usedTokens.Put(at, row)
	return []fsm.Op{op}, err
}

// delete answers DELETE of a list. It deletes what a GET would show, page by page.
func (l *listing) delete(info *fsm.ListInfo) (*reply.Reply, error) {
	if err := l.checkNoCondition(); err != nil {
		return nil, err
	}
	used, err := l.useToken()
	if err != nil {
		return nil, err
	}
	hasFiles, err := l.hasFiles()
	if err != nil {
		return nil, err
	}
	if hasFiles {
		l.q.Limit = min(l.q.Limit, MaxDeletedFiles)
	}
	if err := l.findEnforcers(); err != nil {
		return nil, err
	}
	if l.Kind.Name == "record" && len(l.enforced.triggers) > 0 {
		l.q.Limit = min(l.q.Limit, MaxTriggered)
	}
	objects, more, err := l.pageToDelete()
	if err != nil {
		return nil, err
	}
	out := &reply.Reply{Status: 200, Header: []protocol.HeaderField{protocol.ContentTypeJSON}}
	if more {
		if err := l.addNextPage(out, objects[len(objects)-1], len(objects)); err != nil {
			return nil, err
		}
	}
	if objects, err = l.deletable(objects); err != nil {
		return nil, err
	}
	if out.Stamp, err = l.deleteAll(objects); err != nil {
		return nil, err
	}
	if err := l.stageAll(used); err != nil {
		return nil, err
	}
	if len(objects) == 0 {
		out.Header = protocol.AppendStamp(out.Header, info.Timestamp)
	}
	out.Literal([]byte(`{"data":[`))
	out.Parts = append(out.Parts, reply.Part{Ops: out.Stamp})
	out.Literal([]byte(`]}`))
	return out, nil
}

// checkNoCondition refuses a DELETE of a list whose body says something. Other servers take a filter
// or ids from there. kinto-http.py sends {}. Kinto's own tests send data and permissions, so its
// rules allow these.
func (l *listing) checkNoCondition() error {
	if len(bytes.TrimSpace(l.r.Body)) == 0 {
		return nil
	}
	var sent body
	sent.parse(l.r.Body, l.jsonLimits())
	says := sent.value.Kind() != canon.Object
	for name, value := range sent.value.Each {
		says = says || name != "data" && name != "permissions" || !l.cfg.AsKinto && !canon.Falsy(value)
	}
	if says {
		return protocol.Invalid(protocol.FieldError{Location: "body", Description: "A DELETE of a list takes its filters from the query string, not from a body"})
	}
	return nil
}

// pagesAsGet reports whether tombstones and what the sender may only read take up places in the page
// of a DELETE, as they do in the same GET. Otherwise it can reach objects of later pages, as in Kinto.
func (l *listing) pagesAsGet() bool { return l.q.Limited || !l.cfg.AsKinto }

// pageToDelete returns the page of a DELETE.
func (l *listing) pageToDelete() (objects []query.Object, more bool, err error) {
	reader := l
	if l.pagesAsGet() && l.shared != nil {
		c, get := *l.call, *l.r
		get.Method, c.r, c.shared, c.grantees = http.MethodGet, &get, nil, nil
		if err := c.authorizeList(); err != nil {
			return nil, false, err
		}
		c.r, reader = l.r, &listing{call: &c, q: l.q}
	}
	from, err := reader.pageSource(l.pagesAsGet() && l.q.IncludesTombstones())
	if err != nil {
		return nil, false, err
	}
	return reader.page(from)
}

// deletable returns the objects of such a page that exist, and that the sender may delete.
func (l *listing) deletable(page []query.Object) (objects []query.Object, err error) {
	for _, v := range page {
		allowed := !v.Deleted
		if allowed && l.pagesAsGet() && l.shared != nil {
			o, err := l.state.Get(l.List.Child(v.ID))
			if err != nil {
				return nil, err
			}
			allowed = l.shared.Includes(&o)
		}
		if allowed {
			objects = append(objects, v)
		}
	}
	return objects, nil
}

// deleteAll deletes the objects of a page. Plugins are asked about all records or collections before
// the first one goes, so that a refusal leaves nothing behind.
func (l *listing) deleteAll(objects []query.Object) (made reply.Ops, err error) {
	made.From = len(l.ops)
	together := 1 // the hooks of other kinds see each deletion before the next
	if l.Kind.Name == "record" || l.Kind.Name == "collection" {
		together += len(objects)
	}
	for some := range slices.Chunk(objects, together) {
		if err := l.deleteTogether(some); err != nil {
			return made, err
		}
	}
	made.To = len(l.ops)
	return made, nil
}

func (l *listing) deleteTogether(objects []query.Object) error {
	olds, ops := make([]*fsm.Object, len(objects)), make([]fsm.Op, len(objects))
	for i := range objects {
		ops[i] = l.removal(l.List.Child(objects[i].ID))
		old, err := l.state.Get(ops[i].Path)
		if err == nil {
			err = l.askBefore(&old, &ops[i])
		}
		if err != nil {
			return err
		}
		// All bodies together may not fit into memory.
		olds[i] = &fsm.Object{Path: old.Path, Revision: old.Revision, LastModified: old.LastModified}
		if err := cmp.Or(l.dropFile(old.Path), l.endResumable(old.Path)); err != nil {
			return err
		}
	}
	if err := l.fire(olds, ops); err != nil {
		return err
	}
	return l.stageAll(ops)
}
