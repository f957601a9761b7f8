package plan

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// addNextPage adds the Next-Page header for the page after last, the last of so many shown objects.
func (l *listing) addNextPage(out *reply.Reply, last query.Object, shown int, nonce string) error {
	offset := int64(shown)
	if l.q.Token != nil {
		offset += l.q.Token.Offset
	}
	token, err := l.q.EncodeToken(last, query.Token{Offset: offset, Nonce: nonce, Revision: uint64(l.view.Revision()), Timestamp: int64(l.began)})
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

// The token of a page that a DELETE asks for works once (conformance row 4.6). Its nonce is stored
// with a deadline in one of a fixed number of replicated settings, so that every node knows it. A
// new nonce overwrites the old one in its setting.
const nonceSettings = 4096

func newNonce() string { return "pagination-token-" + kinds.NewUUID() }

// nonceSetting returns the name of the setting for a nonce.
func nonceSetting(nonce string) string {
	h := fnv.New32a()
	_, _ = h.Write([]byte(nonce))
	return plugins.NoncePrefix + strconv.FormatUint(uint64(h.Sum32()%nonceSettings), 16)
}

// checkNonce refuses a nonce that is not valid, or that this plan has used already.
func (l *listing) checkNonce(nonce string) error {
	name := nonceSetting(nonce)
	value, err := l.view.Setting(name)
	if err != nil {
		return err
	}
	valid := len(value) > 8 && string(value[8:]) == nonce && fsm.Timestamp(binary.BigEndian.Uint64(value)) > l.now
	for _, op := range l.ops {
		valid = valid && (op.Type != fsm.OpSetSetting || op.Name != name)
	}
	if !valid {
		return protocol.Invalid(protocol.FieldError{Location: query.Location, NoName: true, Description: "_token was already used or has expired."})
	}
	return nil
}

// delete answers DELETE of a list. It deletes what a GET would show, page by page.
func (l *listing) delete(info *fsm.ListInfo) (*reply.Reply, error) {
	if err := l.checkNoCondition(); err != nil {
		return nil, err
	}
	var nonces []fsm.Op
	if l.q.Token != nil {
		if err := l.checkNonce(l.q.Token.Nonce); err != nil {
			return nil, err
		}
		nonces = append(nonces, fsm.Op{Type: fsm.OpSetSetting, Name: nonceSetting(l.q.Token.Nonce)})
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
		nonce := newNonce()
		if err := l.addNextPage(out, objects[len(objects)-1], len(objects), nonce); err != nil {
			return nil, err
		}
		deadline := l.now + fsm.Timestamp(l.cfg.Timeouts.PageToken.Milliseconds())
		value := append(binary.BigEndian.AppendUint64(nil, uint64(deadline)), nonce...)
		nonces = append(nonces, fsm.Op{Type: fsm.OpSetSetting, Name: nonceSetting(nonce), Value: value})
	}
	if objects, err = l.deletable(objects); err != nil {
		return nil, err
	}
	if out.Stamp, err = l.deleteAll(objects); err != nil {
		return nil, err
	}
	if err := l.stageAll(nonces); err != nil {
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
