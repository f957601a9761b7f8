package resource

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/reply"
	"quinto/fsm"
	"quinto/plugins"
)

// requestID returns the id by which a request is remembered: the client's key together with the
// user, or the id that the first node gave the request.
func requestID(r *protocol.Request, user string) []byte {
	key := r.Header["idempotency-key"]
	if key == "" {
		return r.ID
	}
	sum := sha256.Sum256([]byte(user + "\x00" + key))
	return sum[:]
}

// requestHash returns a hash that tells requests with the same id apart. It is stored, so it leaves
// out a body that may have a password: one could guess the password from the hash.
func requestHash(r *protocol.Request) []byte {
	media, body := r.Header["content-type"], r.Body
	if u := r.Upload; u != nil { // each attempt has another boundary, and another name in the store
		media = string((&protocol.Upload{Hash: u.Hash, Filename: u.Filename, Type: u.Type}).Encode())
		if u.Resumable != "" { // its pieces are gone after the first attempt
			media = u.Resumable
		}
		body = (&protocol.Upload{Data: u.Data, Permissions: u.Permissions}).Encode()
	}
	h := sha256.New()
	for _, part := range []string{r.Method, r.Path, r.Query, media} {
		_, _ = h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		_, _ = h.Write([]byte(part))
	}
	if !bytes.Contains(body, []byte("password")) {
		_, _ = h.Write(body)
	}
	return h.Sum(nil)
}

// repeat returns the answer to a request that was done before. It returns no answer if slow work
// has to be done first.
func (s *Service) repeat(ctx context.Context, v *fsm.View, w *write, stored *fsm.StoredRequest, hash []byte) (*protocol.Response, *plugins.Later) {
	if !bytes.Equal(stored.Hash, hash) {
		return s.answer(nil, protocol.Invalid(protocol.Problem{Location: "header", Name: "Idempotency-Key",
			Description: "The key was used for another request"}), v.Revision()), nil
	}
	out, err := reply.Decode(stored.Reply)
	if err == nil {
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
