package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/encoding/protowire"
)

// The window of remembered requests. A request is remembered as long as its row is in the journal.
// No trim takes that for at least RequestWindow, by the clock of the entries, and for at least
// RequestCount writes, unless the later rows take more than RequestBytes. What Apply does depends on
// these numbers, so they are part of feature level 1 and cannot be settings of a node.
const (
	RequestWindow Timestamp = 10 * 60 * 1000 // ms
	RequestCount            = 100_000
	RequestBytes            = 256 << 20
)

const (
	// RandomIDBytes is how many random bytes the id of a request has.
	RandomIDBytes = 16
	// stampedIDBytes is the length of the ids that NewRequestID makes, and of no others.
	stampedIDBytes = RandomIDBytes + 8
)

// NewRequestID returns the id for a request that a node has just received. at is the revision of the
// node's state. The request can only be in the journal after that, so it is found without a row
// under its id. Any other id, such as that of an Idempotency-Key, must not have 24 bytes.
func NewRequestID(random [RandomIDBytes]byte, at Revision) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, stampedIDBytes), random[:]...), uint64(at))
}

// rememberedRequest is the part of a journalRow that a retry needs.
type rememberedRequest struct {
	number uint64    // of the requests before it
	bytes  uint64    // of the rows before it
	clock  Timestamp // see meta.Clock
	hash   []byte
	reply  []byte
	user   string // if that of the row is empty: the user of the first operation
	ops    int
	refs   []byte // what the operations made that have no event in the row
}

const (
	reqFieldNumber protowire.Number = 1
	reqFieldBytes  protowire.Number = 2
	reqFieldClock  protowire.Number = 3
	reqFieldHash   protowire.Number = 4
	reqFieldReply  protowire.Number = 5
	reqFieldUser   protowire.Number = 6
	reqFieldOps    protowire.Number = 7
	reqFieldRefs   protowire.Number = 8

	refsFieldPosition protowire.Number = 1 // of the operation whose Ref follows
	refsFieldRef      protowire.Number = 2
)

func (q *rememberedRequest) encode() []byte {
	b := make([]byte, 0, 48+len(q.hash)+len(q.reply)+len(q.user)+len(q.refs))
	b = appendSigned(appendUint(appendUint(b, reqFieldNumber, q.number), reqFieldBytes, q.bytes), reqFieldClock, q.clock)
	b = appendSome(appendSome(appendSome(b, reqFieldHash, q.hash), reqFieldReply, q.reply), reqFieldUser, q.user)
	return appendSome(appendUint(b, reqFieldOps, uint64(q.ops)), reqFieldRefs, q.refs)
}

func decodeRequest(v []byte) (q rememberedRequest, err error) {
	err = EachField(v, func(num protowire.Number, b []byte, n uint64) error {
		switch num {
		case reqFieldNumber:
			q.number = n
		case reqFieldBytes:
			q.bytes = n
		case reqFieldClock:
			q.clock = signed(n)
		case reqFieldHash:
			q.hash = b
		case reqFieldReply:
			q.reply = b
		case reqFieldUser:
			q.user = string(b)
		case reqFieldOps:
			q.ops = int(min(n, MaxOps))
		case reqFieldRefs:
			q.refs = b
		default:
			return unknownField("request", num)
		}
		return nil
	})
	return q, err
}

// remember writes the last row of t, which has these events, with what a retry needs.
func (a *applier) remember(t *Txn, r *Result, events []Event) error {
	q := rememberedRequest{number: a.meta.RequestCount, bytes: a.meta.RequestBytes, clock: a.meta.Clock,
		hash: t.RequestHash, reply: t.Reply, ops: len(t.Ops)}
	if t.UserID == "" {
		q.user = t.UserOf(0)
	}
	for i := range t.Ops {
		switch op, o := &t.Ops[i], &r.Objects[i]; {
		case len(events) > 0 && events[0].Position == i:
			events = events[1:]
		case op.Path != "" && op.Type != OpAppendHistory: // no answer shows a new entry
			ref := Ref{Path: op.Path, Revision: o.Revision, LastModified: o.LastModified, Deleted: o.Deleted}
			q.refs = AppendNested(appendUint(q.refs, refsFieldPosition, uint64(i)), refsFieldRef, ref.append)
		}
	}
	a.row.request, a.row.alias = q.encode(), t.RequestAlias
	a.meta.RequestCount++
	a.requests[xxhash.Sum64(t.RequestID)] = struct{}{}
	if len(t.RequestAlias) > 0 { // the store finds it too, and the memory has to agree
		a.requests[xxhash.Sum64(t.RequestAlias)] = struct{}{}
	}
	err := a.appendJournal(a.row.revision)
	for _, k := range a.row.requestKeys() {
		err = errors.Join(err, a.set(k, binary.BigEndian.AppendUint64(nil, uint64(a.row.revision))))
	}
	return err
}

// requestKeys returns the keys of the rows that lead to j, which has a request.
func (j *journalRow) requestKeys() (keys [][]byte) {
	for _, id := range [][]byte{j.requestID, j.alias} {
		if len(id) > 0 && len(id) != stampedIDBytes {
			keys = append(keys, key(spaceRequest, string(id)))
		}
	}
	return keys
}

// stored returns the request of j, which has one. The result does not point into j.
func (j *journalRow) stored() (*StoredRequest, error) {
	q, err := decodeRequest(j.request)
	s := &StoredRequest{Hash: bytes.Clone(q.hash), Revision: j.revision, Now: j.time}
	if err != nil || q.ops == 0 { // it is erased
		return s, err
	}
	s.Reply, s.User, s.Refs = bytes.Clone(q.reply), cmp.Or(j.user, q.user), make([]Ref, q.ops)
	err = j.eachEvent(func(e *Event) bool {
		if e.Path != "" && e.Position >= 0 && e.Position < q.ops {
			s.Refs[e.Position] = Ref{Path: e.Path, Revision: e.Revision, LastModified: e.LastModified, Deleted: !e.hasBody()}
		}
		return true
	})
	var position uint64
	return s, errors.Join(err, EachField(q.refs, func(num protowire.Number, b []byte, n uint64) (err error) {
		switch {
		case num == refsFieldPosition && n < uint64(q.ops):
			position = n
		case num == refsFieldRef:
			s.Refs[position], err = decodeRef(b)
		default:
			err = unknownField("list of references", num)
		}
		return err
	}))
}

// inWindow reports whether j has a request that must not be forgotten in the state m.
func (j *journalRow) inWindow(m *meta) (bool, error) {
	if j.request == nil {
		return false, nil
	}
	q, err := decodeRequest(j.request)
	return m.RequestBytes-q.bytes <= RequestBytes && (m.RequestCount-q.number <= RequestCount || q.clock+RequestWindow > m.Clock), err
}

// requestAfter returns the revision after which the request with this id was made, or 0 if the id
// does not say.
func requestAfter(id []byte) Revision {
	if len(id) != stampedIDBytes {
		return 0
	}
	return lastRevision(id)
}

// readRequest returns what is remembered of a request id within some spans of the journal, or nil.
func readRequest(s source, id []byte, within []span, work *Work) (stored *StoredRequest, err error) {
	if len(id) != stampedIDBytes && len(within) > 0 {
		v, found, err := readCopy(s, key(spaceRequest, string(id)))
		if err != nil || !found {
			return nil, err
		}
		at, err := decodeNumber(v)
		if err != nil || Revision(at) <= within[0].after {
			return nil, err
		}
		within = []span{{Revision(at) - 1, Revision(at)}}
	}
	for i := 0; i < len(within) && stored == nil && err == nil; i++ {
		err = eachJournal(s, within[i].after, func(j *journalRow, size int) (_ bool, err error) {
			if j.revision <= within[i].last && j.request != nil && (bytes.Equal(j.requestID, id) || bytes.Equal(j.alias, id)) {
				stored, err = j.stored()
			}
			return stored == nil && j.revision < within[i].last, cmp.Or(err, work.spendRow(size))
		})
	}
	if err != nil {
		return nil, fmt.Errorf("looking for a request: %w", err)
	}
	return stored, nil
}

// repeated returns what the request of t has done before, or nil.
func (a *applier) repeated(t *Txn) (*StoredRequest, error) {
	if len(t.RequestID) == 0 {
		return nil, nil
	}
	hash, after := xxhash.Sum64(t.RequestID), max(t.ReadAt, requestAfter(t.RequestID))
	within := a.hot.written(hash, after)
	if _, now := a.requests[hash]; now && after < a.meta.Revision {
		within = append(within, span{max(after, a.hot.revision), a.meta.Revision})
	}
	return readRequest(a.writes, t.RequestID, within, nil)
}

// Request returns what is remembered of a request id or alias, or nil. For a new id of NewRequestID
// it seldom reads the store.
func (v *View) Request(id []byte) (*StoredRequest, error) {
	within := []span{{0, v.meta.Revision}}
	if len(id) == stampedIDBytes {
		within = v.hot.written(xxhash.Sum64(id), requestAfter(id))
	}
	q, err := readRequest(v.source(), id, within, v.work)
	if q == nil || err != nil {
		return nil, err
	}
	s := v.erasures()
	if s.request(q) {
		q = &StoredRequest{Hash: q.Hash, Revision: q.Revision, Now: q.Now} // that it was done
	}
	return q, s.err
}

// RequestFloor returns a revision above which no request is forgotten: all that made a later one
// are remembered. It is 0 until the first request is forgotten.
func (v *View) RequestFloor() Revision { return v.meta.RequestFloor }
