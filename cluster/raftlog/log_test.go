package raftlog

import (
	"bytes"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"quinto/fsm"
)

type memStable struct {
	v []byte
}

func (m *memStable) Set(_, v []byte) error        { m.v = v; return nil }
func (m *memStable) Get(_ []byte) ([]byte, error) { return m.v, nil }

func TestChecksumsDetectEveryChange(t *testing.T) {
	inner := raft.NewInmemStore()
	s := newLog(inner, &Options{})
	l := &raft.Log{Index: 1, Term: 2, Type: raft.LogCommand, Data: []byte("some data")}
	if err := s.StoreLog(l); err != nil {
		t.Fatal(err)
	}
	s.cache.drop(1)
	var got raft.Log
	if err := s.GetLog(1, &got); err != nil || string(got.Data) != "some data" || got.Extensions != nil {
		t.Fatalf("%+v %v", got, err)
	}
	for name, damage := range map[string]func(l *raft.Log){
		"data":      func(l *raft.Log) { l.Data = []byte("some dbta") },
		"term":      func(l *raft.Log) { l.Term++ },
		"type":      func(l *raft.Log) { l.Type = raft.LogNoop },
		"extension": func(l *raft.Log) { l.Extensions = append([]byte("x"), l.Extensions...) },
		"checksum":  func(l *raft.Log) { l.Extensions = nil },
	} {
		var stored raft.Log
		if err := inner.GetLog(1, &stored); err != nil {
			t.Fatal(err)
		}
		good := stored
		damage(&stored)
		_ = inner.StoreLog(&stored)
		if err := s.GetLog(1, &got); !errors.Is(err, fsm.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
		if err := s.Verify(0); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s, at the start: %v", name, err)
		}
		_ = inner.StoreLog(&good)
	}
	m := &memStable{}
	stable := &Stable{inner: m}
	if err := stable.SetUint64([]byte("k"), 77); err != nil {
		t.Fatal(err)
	}
	if v, err := stable.GetUint64([]byte("k")); err != nil || v != 77 {
		t.Errorf("%d %v", v, err)
	}
	for i := range len(m.v) * 8 {
		m.v[i/8] ^= 1 << (i % 8)
		if _, err := stable.GetUint64([]byte("k")); !errors.Is(err, fsm.ErrCorrupt) {
			t.Errorf("bit %d: %v", i, err)
		}
		m.v[i/8] ^= 1 << (i % 8)
	}
}

func TestLogCacheIsLimitedAndCorrect(t *testing.T) {
	s := newLog(raft.NewInmemStore(), &Options{})
	for i := uint64(1); i <= 40; i++ {
		if err := s.StoreLog(&raft.Log{Index: i, Data: bytes.Repeat([]byte{byte(i)}, 1<<20)}); err != nil {
			t.Fatal(err)
		}
	}
	if s.cache.bytes > cacheBytes {
		t.Errorf("%d bytes cached", s.cache.bytes)
	}
	check := func(i uint64, want byte) {
		t.Helper()
		var l raft.Log
		if err := s.GetLog(i, &l); err != nil || l.Index != i || l.Data[0] != want {
			t.Errorf("entry %d: %v %v", i, l.Index, err)
		}
	}
	check(1, 1)
	check(40, 40)
	if err := s.DeleteRange(1, 5); err != nil || len(s.cache.logs) == 0 {
		t.Errorf("deleting entries before the cached ones emptied the cache: %v", err)
	}
	if err := s.DeleteRange(38, 40); err != nil {
		t.Fatal(err)
	}
	var l raft.Log
	if err := s.GetLog(39, &l); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a deleted entry was found: %v", err)
	}
	if err := s.StoreLog(&raft.Log{Index: 38, Data: []byte{200}}); err != nil {
		t.Fatal(err)
	}
	check(38, 200)
	check(37, 37)
}

// Entries that the archive needs are kept, however many entries arrive between a snapshot and the
// truncation of the log behind it, because the truncation itself checks. Entries are still deleted
// when another leader overwrites the end of the log, or when a snapshot replaces the whole log.
func TestTruncationKeepsWhatTheArchiveNeeds(t *testing.T) {
	s := newLog(raft.NewInmemStore(), &Options{})
	for i := range uint64(100) {
		if err := s.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: []byte("x")}); err != nil {
			t.Fatal(err)
		}
	}
	archived := uint64(40)
	s.needed = func() uint64 { return archived + 1 }
	for _, c := range []struct{ from, to, archived, first, last uint64 }{
		{1, 30, 40, 31, 100}, {31, 90, 40, 41, 100}, {41, 90, 40, 41, 100}, // kept
		{96, 100, 40, 41, 95}, // overwritten
		{41, 90, 60, 61, 95}, {61, 95, 60, 0, 0},
	} {
		archived = c.archived
		if err := s.DeleteRange(c.from, c.to); err != nil {
			t.Fatal(err)
		}
		first, err := s.FirstIndex()
		if err != nil {
			t.Fatal(err)
		}
		last, err := s.LastIndex()
		if err != nil {
			t.Fatal(err)
		}
		if last == 0 && c.last == 0 {
			continue
		}
		if first != c.first || last != c.last {
			t.Errorf("%d to %d deleted with %d archived: %d to %d are left, want %d to %d", c.from, c.to, c.archived, first, last, c.first, c.last)
		}
	}
}

// A new node does not vote in the term in which it was admitted, or in earlier ones.
func TestNewNodeDoesNotVoteInOldTerms(t *testing.T) {
	s := &Stable{inner: raft.NewInmemStore(), noVote: func() uint64 { return 5 }}
	for term, want := range map[uint64]error{4: errVoted, 5: errVoted, 6: ErrNotSet} {
		if err := s.SetUint64([]byte(TermKey), term); err != nil {
			t.Fatal(err)
		}
		if _, err := s.GetUint64([]byte(LastVoteKey)); !errors.Is(err, want) && (err == nil || err.Error() != want.Error()) {
			t.Errorf("term %d: %v", term, err)
		}
	}
}

// The formats on the disk. If a value here has to change, the format has changed.
func TestFormatsDoNotChange(t *testing.T) {
	l := &raft.Log{Index: 7, Term: 3, Type: raft.LogCommand, Data: []byte("data"), Extensions: []byte("ext")}
	if sum := Checksum(l); sum != 0x7086c38a71e938dd {
		t.Errorf("checksum of an entry: %x", sum)
	}
	stable := &memStable{}
	if err := (&Stable{inner: stable}).SetUint64([]byte("CurrentTerm"), 5); err != nil {
		t.Fatal(err)
	}
	if got := hex.EncodeToString(stable.v); got != "0000000000000005fd3b138e7258d465" {
		t.Errorf("a stable value: %s", got)
	}
}
