package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"quinto/fsm"
)

// content opens a log and returns everything in it as text.
func content(t *testing.T, o Options) (string, error) {
	t.Helper()
	logs, stable, err := Open(o)
	if err != nil {
		return "", err
	}
	defer func() {
		if err := logs.Close(); err != nil {
			t.Error(err)
		}
	}()
	if err := logs.Verify(0); err != nil {
		return "", err
	}
	var b bytes.Buffer
	last, err := logs.LastIndex()
	if err != nil {
		return "", err
	}
	for i := uint64(1); i <= last; i++ {
		var l raft.Log
		if err := logs.read(i, &l); err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "%d %d %s\n", l.Index, l.Term, l.Data)
	}
	term, err := stable.GetUint64([]byte(TermKey))
	if err != nil {
		return "", err
	}
	who, err := stable.Get([]byte(votedForKey))
	if err != nil {
		return "", err
	}
	fmt.Fprintf(&b, "%d %s\n", term, who)
	return b.String(), nil
}

// madeLog creates a log with some history. It returns the log's options, the path of its file, and
// its content. The file ends with its last page.
func madeLog(t *testing.T) (Options, string, string) {
	t.Helper()
	o := Options{Dir: t.TempDir()}
	logs, stable, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	for term := uint64(1); term <= 3; term++ {
		err = errors.Join(err, stable.SetUint64([]byte(TermKey), term), stable.SetUint64([]byte(LastVoteKey), term), stable.Set([]byte(votedForKey), []byte("n2")))
	}
	for i := uint64(1); i <= 40; i += 4 {
		var batch []*raft.Log
		for j := i; j < i+4; j++ {
			batch = append(batch, &raft.Log{Index: j, Term: 3, Type: raft.LogCommand, Data: bytes.Repeat([]byte{byte(j)}, 700)})
		}
		err = errors.Join(err, logs.StoreLogs(batch))
	}
	if err = errors.Join(err, logs.Close()); err != nil {
		t.Fatal(err)
	}
	all, err := content(t, o)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(o.Dir, FileName)
	used, err := boltBytes(path)
	if err = errors.Join(err, os.Truncate(path, used)); err != nil {
		t.Fatal(err)
	}
	return o, path, all
}

// Whatever is damaged in the file: either the log is refused as damaged, or it returns exactly what
// was stored. bolt must not crash, and no entry and no vote may be lost. If the process dies in
// this test, it dies in bolt.
func TestDamagedBoltFileIsRefused(t *testing.T) {
	t.Parallel()
	o, path, want := madeLog(t)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(5, 5))
	refused := 0
	for n := range 400 {
		bad := bytes.Clone(whole)
		var how string
		at := 1 + r.IntN(len(bad)-1) // an empty file looks new, and the node refuses it
		switch n % 10 {
		case 0:
			bad, how = bad[:at], fmt.Sprintf("cut at %d", at)
		case 1:
			at = at / 4096 * 4096
			clear(bad[at:min(at+4096, len(bad))])
			how = fmt.Sprintf("zeroes at %d", at)
		default:
			if n%2 == 0 { // where a page says what it is
				at = at/4096*4096 + r.IntN(128)
			}
			bad[at] ^= 1 << r.IntN(8)
			how = fmt.Sprintf("a bit at %d", at)
		}
		if err := os.WriteFile(path, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		switch got, err := content(t, o); {
		case errors.Is(err, ErrDamaged) || errors.Is(err, fsm.ErrCorrupt):
			refused++
		case err != nil:
			t.Fatalf("%s: the error does not speak of damage: %v", how, err)
		case got != want:
			t.Fatalf("%s: the log was opened, but its content is different: %d bytes, want %d", how, len(got), len(want))
		}
	}
	if t.Logf("%d refused", refused); refused < 100 {
		t.Errorf("only %d were refused", refused)
	}
}

// The check finds every flipped bit in the headers and the elements of reachable pages, and accepts
// a file without damage.
func TestBoltCheckKnowsEveryStructure(t *testing.T) {
	_, path, _ := madeLog(t)
	if err := checkBolt(path); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	c := &boltChecker{file: f, seen: map[uint64]bool{}}
	if err := c.check(int64(len(whole))); err != nil {
		t.Fatal(err)
	}
	for id := range c.seen {
		for bit := range 8 * (boltHeader + boltElement) {
			bad := bytes.Clone(whole)
			bad[int64(id)*c.meta.pageSize+int64(bit/8)] ^= 1 << (bit % 8)
			d := &boltChecker{file: bytes.NewReader(bad), seen: map[uint64]bool{}}
			// A page that also claims the free page behind it loses nothing.
			if err := d.check(int64(len(bad))); err == nil && (bit/8 < 12 || bit/8 >= 16) {
				t.Fatalf("bit %d of page %d was not noticed", bit, id)
			}
		}
	}
}

// An entry is stored as a map with six fields. One flipped bit in its header turns six into four.
// If the decoder wrote into the entry that was read before, that entry's term and type would stay,
// and the checksum would still match.
func TestEntryDoesNotKeepFieldsOfThePreviousOne(t *testing.T) {
	t.Parallel()
	o, path, _ := madeLog(t)
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	head := []byte("\x86\xaaAppendedAt")
	if n := bytes.Count(data, head); n < 40 {
		t.Fatalf("found only %d entries", n)
	}
	for at := 0; ; at++ {
		next := bytes.Index(data[at:], head)
		if next < 0 {
			break
		}
		at += next
		data[at] = 0x84
	}
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	logs, _, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	l := raft.Log{Term: 3, Type: raft.LogCommand}
	if err := logs.read(30, &l); !errors.Is(err, fsm.ErrCorrupt) {
		t.Errorf("an entry without term and type was accepted: %v", err)
	}
	if err := errors.Join(logs.Verify(0), logs.Close()); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
}
