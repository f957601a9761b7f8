package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
)

// A remembered request is stored under its sequence number: 8 bytes of the clock that decides
// when it is forgotten, a byte for the length of the id, the id, and the stored request. Under
// the id there is only the sequence number, because ids have no order.
const rememberedHead = 8 + 1

func encodeRemembered(clock Timestamp, id []byte, r *StoredRequest) []byte {
	size := rememberedHead + len(id) + len(r.Hash) + len(r.Reply) + len(r.User) + 32
	for i := range r.Refs {
		size += len(r.Refs[i].Path) + 24
	}
	b := binary.BigEndian.AppendUint64(make([]byte, 0, size), uint64(clock))
	return appendRequest(append(append(b, byte(len(id))), id...), r)
}

func splitRemembered(v []byte) (clock Timestamp, id, stored []byte, err error) {
	if len(v) < rememberedHead || len(v) < rememberedHead+int(v[8]) {
		return 0, nil, nil, fmt.Errorf("%w: remembered request of %d bytes", ErrCorrupt, len(v))
	}
	clock, v, n := Timestamp(binary.BigEndian.Uint64(v)), v[rememberedHead:], int(v[8])
	return clock, v[:n], v[n:], nil
}

// readRemembered returns the request with a sequence number, or nil if it is forgotten.
func readRemembered(r getter, number uint64) (*StoredRequest, error) {
	v, found, err := readCopy(r, keyNumber(spaceRequests, number))
	if err != nil || !found {
		return nil, err
	}
	_, _, row, err := splitRemembered(v)
	if err != nil {
		return nil, err
	}
	stored := &StoredRequest{}
	return stored, decodeRequest(row, stored)
}

// readRequest returns what is remembered of a request id, or nil.
func readRequest(r getter, id []byte) (*StoredRequest, error) {
	v, found, err := readCopy(r, key(spaceRequest, string(id)))
	if err != nil || !found {
		return nil, err
	}
	number, err := decodeNumber(v)
	if err != nil {
		return nil, err
	}
	stored, err := readRemembered(r, number)
	if err == nil && stored == nil {
		err = fmt.Errorf("%w: request %d has an id and no row", ErrCorrupt, number)
	}
	return stored, err
}

// RequestFloor returns a revision above which no request is forgotten: all that made a later one
// are remembered. It is 0 until the first request is forgotten.
func (v *View) RequestFloor() (Revision, error) {
	if v.meta.RequestFirst == 0 {
		return 0, nil
	}
	oldest, err := readRemembered(v.snap, v.meta.RequestFirst)
	if oldest == nil || err != nil {
		return v.meta.Revision, err
	}
	return oldest.Revision, nil
}

// oldRequest is what is needed to forget a request.
type oldRequest struct {
	clock Timestamp
	idKey []byte // of its row in spaceRequest
	bytes uint64 // of its row in spaceRequests
}

// Under a long load each write forgets one request. They are read many at a time, up to these
// limits, because a lookup in all levels of the store costs as much as applying the write.
const (
	oldestCount = 1024
	oldestBytes = 256 << 10
)

// readOldest returns some remembered requests, from the sequence number first on.
func readOldest(w *writes, first uint64) (oldest []oldRequest, err error) {
	it, err := w.newIter(keyNumber(spaceRequests, first), keyNumber(spaceRequests, first+oldestCount))
	if err != nil {
		return nil, err
	}
	for ok, read := it.First(), 0; ok && read < oldestBytes; ok = it.Next() {
		row := it.Value()
		clock, id, _, err := splitRemembered(row)
		if err != nil {
			return nil, errors.Join(err, it.Close())
		}
		oldest = append(oldest, oldRequest{clock, key(spaceRequest, string(id)), uint64(len(row))})
		read += len(row)
	}
	return oldest, it.Close()
}

// seenIDs is the number of ids in one generation of the filter. An id takes 2 bytes of memory.
// For each generation, fewer than one in 500 new ids are looked up in vain.
const seenIDs = 1 << 18

// seen tells that a request id is certainly not remembered, without a look into the store,
// which for a new id was a tenth of Apply's work. It is a Bloom filter for each seenIDs
// sequence numbers. A filter is dropped when the last of its ids is forgotten. After a start it
// only knows the ids from then on, and gives no answer until all earlier ones are forgotten. So
// a node need not read them when it starts. Only Apply uses it, and does the same with and
// without it.
type seen struct {
	from uint64 // sequence number of the first id that is known
	gens []seenGeneration

	oldest []oldRequest // the next ones to be forgotten, from meta.RequestFirst on
}

// seenGeneration has the ids with sequence numbers below end.
type seenGeneration struct {
	end uint64
	ids bloom
}

func newSeen(m *meta) *seen { return &seen{from: m.RequestNext} }

// fresh reports that id is not remembered in the state m. If it returns false, the id may be
// remembered.
func (s *seen) fresh(m *meta, id []byte) bool {
	if m.RequestFirst < s.from {
		return false
	}
	h := xxhash.Sum64(id)
	for i := range s.gens {
		if s.gens[i].ids.has(h) {
			return false
		}
	}
	return true
}

// add notes the id that gets the sequence number m.RequestNext.
func (s *seen) add(m *meta, id []byte) {
	for len(s.gens) > 0 && s.gens[0].end <= m.RequestFirst {
		s.gens = s.gens[1:]
	}
	if n := len(s.gens); n == 0 || s.gens[n-1].end <= m.RequestNext {
		s.gens = append(s.gens, seenGeneration{m.RequestNext + seenIDs, newBloom(seenIDs)})
	}
	s.gens[len(s.gens)-1].ids.add(xxhash.Sum64(id))
}
