package resource

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"slices"

	"quinto/api/auth"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

// requestIDs is how a retry finds its first attempt. An Idempotency-Key belongs to a user. But once
// the credentials have ended, the retry comes from nobody, or from somebody else, and would be done
// again. So a request also gets an alias, which only the same request with the same credentials has.
type requestIDs struct {
	id, hash    []byte        // see requestID and requestHash
	alias       []byte        // nil without a key or credentials; one of the bytes below follows it
	credentials []fsm.Compare // what was read to identify the sender
	byAlias     bool          // firstAttempt has found only the alias
}

// The last byte of an alias says what a retry gets that has only found the alias.
const (
	aliasRefuses byte = iota
	aliasAnswers      // the request itself has changed its credentials
)

// idsOf returns the ids of a request whose sender has just been identified on v.
func (s *Service) idsOf(w *write, who *auth.Identity, v *fsm.View) requestIDs {
	ids := requestIDs{id: requestID(w.Request, who), hash: s.requestHash(w.Request)}
	if authorization := w.Header["authorization"]; ids.hash != nil && authorization != "" {
		ids.alias = slices.Clip(sumOf(s.mac("alias"), []string{authorization}, ids.hash))
		if w.batch == nil { // the answer to a batch can show anything
			ids.credentials = v.Reads()
		}
	}
	return ids
}

// firstAttempt returns what is remembered of a request, or nil. It refuses one that was done for
// another user than who. Ended credentials get an answer only for as long as a retry is promised.
func (s *Service) firstAttempt(ids *requestIDs, v *fsm.View, who *auth.Identity) (*fsm.StoredRequest, error) {
	own, err := v.Request(ids.id)
	same := err == nil && own != nil && bytes.Equal(own.Hash, ids.hash)
	if same && ids.hash != nil && own.User != who.User { // a part had the credentials
		if locked, err := stamp.Locked(own.User, v); err != nil {
			return nil, err
		} else if locked {
			return nil, s.Deny(who)
		}
	}
	if err != nil || ids.alias == nil || same {
		return own, err
	}
	for _, kind := range []byte{aliasAnswers, aliasRefuses} {
		stored, err := v.Request(append(ids.alias, kind))
		var locked bool
		if stored != nil && err == nil {
			locked, err = stamp.Locked(stored.User, v)
		}
		switch {
		case err != nil:
			return nil, err
		case stored == nil:
		case kind == aliasAnswers && !locked && s.node.Now() <= stored.Now+fsm.RequestWindow:
			ids.byAlias = true
			return stored, nil
		case who.User == "":
			return nil, s.Deny(who)
		default:
			return nil, &protocol.Error{Status: 409, Errno: protocol.ErrnoConstraint, Message: "The request was done before, when its credentials were those of another user."}
		}
	}
	return own, nil
}

// addTo has the request remembered with its transaction.
func (ids *requestIDs) addTo(txn *fsm.Txn) {
	if txn.RequestID, txn.RequestHash = ids.id, ids.hash; ids.alias == nil {
		return
	}
	kind := aliasRefuses
	for _, read := range ids.credentials {
		if slices.ContainsFunc(txn.Ops, func(op fsm.Op) bool { return writes(&op, fsm.Path(read.Key)) }) {
			kind = aliasAnswers
		}
	}
	txn.RequestAlias = slices.Concat(ids.alias, []byte{kind})
}

// writes reports whether op puts or deletes the object at a path.
func writes(op *fsm.Op, at fsm.Path) bool {
	if op.Type == fsm.OpDropSystemRows {
		return at.Under(op.Path) && slices.Contains(op.Members, at.ID())
	}
	return op.Path == at || op.Type == fsm.OpFlush
}

// mac returns an HMAC for one purpose, under the secret of all nodes, which no backup has.
func (s *Service) mac(purpose string) hash.Hash {
	return hmac.New(sha256.New, []byte(purpose+"\x00"+s.cfg.Auth.UserIDSecret))
}

// requestID returns the id by which a request is remembered: the id that the first node gave it, or
// the client's key together with the user and the grants of his API key. So a stored answer is never
// given for fewer grants than it needed.
func requestID(r *protocol.Request, who *auth.Identity) []byte {
	key := r.Header["idempotency-key"]
	if key == "" {
		return r.ID
	}
	id := sha256.Sum256([]byte(who.User + "\x00" + key))
	if who.Key != nil { // the first half stays: by it, clients recognise their changes in streams
		var grants []string
		for _, g := range who.Key {
			grants = append(grants, string(g.URI), g.Right)
		}
		copy(id[len(id)/2:], sumOf(sha256.New(), grants, id[:]))
	}
	return id[:]
}

// sumOf hashes parts, each with its length, and then rest.
func sumOf(h hash.Hash, parts []string, rest []byte) []byte {
	for _, part := range parts {
		_, _ = h.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(part))), part...))
	}
	_, _ = h.Write(rest)
	return h.Sum(nil)
}

// requestHash returns a hash that tells requests with the same Idempotency-Key apart. The id of any
// other request is random, and needs none. The hash is stored, and the body may have a password. So
// it is an HMAC.
func (s *Service) requestHash(r *protocol.Request) []byte {
	key := r.Header["idempotency-key"]
	if key == "" {
		return nil
	}
	media, body := r.Header["content-type"], r.Body
	if u := r.Upload; u != nil { // each attempt has another boundary, and another name in the store
		media = string((&protocol.Upload{Hash: u.Hash, Filename: u.Filename, Type: u.Type}).Encode())
		if u.Resumable != "" { // its pieces are gone after the first attempt
			media = u.Resumable
		}
		body = (&protocol.Upload{Data: u.Data, Permissions: u.Permissions}).Encode()
	}
	return sumOf(s.mac("request"), []string{key, r.Method, r.Path, r.Query, media}, body)
}

// repeat returns the answer to a request that was done before. It returns no answer if slow work
// has to be done first.
func (s *Service) repeat(ctx context.Context, v *fsm.View, w *write, stored *fsm.StoredRequest, sum []byte) (*protocol.Response, *plugins.Deferred) {
	if !bytes.Equal(stored.Hash, sum) {
		return s.answer(nil, protocol.Invalid(protocol.FieldError{Location: "header", Name: "Idempotency-Key",
			Description: "The key was used for another request"}), v.Revision()), nil
	}
	out, err := reply.Decode(stored.Reply)
	if len(stored.Reply) == 0 {
		err = fsm.ErrErased
	}
	if err == nil {
		leaveOutLostReads(out, w.batch, &reply.Stored{View: v, Refs: stored.Refs})
		err = s.Reader(ctx, v, s.node.Now()).DecideLeftOut(out, w.Request, w.batch)
	}
	if work := plan.SlowWork(err); work != nil {
		return nil, work
	}
	var resp *protocol.Response
	if err == nil {
		resp, err = s.Render(out, &reply.Stored{View: v, Refs: stored.Refs})
	}
	switch {
	case err == nil:
		return withRevision(resp, stored.Revision), nil
	case errors.Is(err, fsm.ErrTrimmed):
		err = &protocol.Error{Status: 409, Errno: protocol.ErrnoConstraint, Message: "The request was done before, and what it wrote is no longer kept."}
	}
	return s.answer(nil, err, v.Revision()), nil
}

// leaveOutLostReads has those parts of a batch read again that show what is no longer kept. Only
// what was written has events that keep it through a cascade.
func leaveOutLostReads(out *reply.Reply, b *protocol.Batch, from reply.Source) {
	for i := range out.Batch {
		if b == nil || i >= len(b.Parts) || !b.Parts[i].Reads() {
			continue
		}
		if _, err := out.Batch[i].Out.Render(from); errors.Is(err, fsm.ErrTrimmed) {
			out.Batch[i].Out = &reply.Reply{}
		}
	}
}
