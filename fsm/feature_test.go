package fsm

import (
	"bytes"
	"errors"
	"math/rand"
	"testing"

	"github.com/hashicorp/raft"
)

// Every known operation has a feature level, and no unknown one passes. A new operation that is
// missing in level() fails here.
func TestEveryOperationHasItsFeatureLevel(t *testing.T) {
	for number := range 256 {
		o := Op{Type: OpType(number), Path: "/buckets/b", Name: "n", HasTime: true}
		known := !errors.Is(checkOp(&o), ErrUnknownType)
		txn := Txn{Ops: []Op{o}}
		if err := txn.CheckLevel(FeatureCurrent); (err == nil) != known || err != nil && !errors.Is(err, ErrFeatureLevel) {
			t.Errorf("operation %d, known: %v, got %v", number, known, err)
		}
	}
}

// The same for compares: an older node halts at one that it does not know.
func TestEveryCompareHasItsFeatureLevel(t *testing.T) {
	for number := range 256 {
		txn := Txn{Compares: []Compare{{Kind: CompareKind(number), Key: "/buckets/b"}}}
		_, err := DecodeTxn(EncodeTxn(&txn))
		known := !errors.Is(err, ErrUnknownType)
		if err := txn.CheckLevel(FeatureCurrent); (err == nil) != known || err != nil && !errors.Is(err, ErrFeatureLevel) {
			t.Errorf("compare %d, known: %v, got %v", number, known, err)
		}
	}
}

// Something new must not join a level that older programs already claim to know. So append a row
// for a new level, and never change one.
func TestFeatureLevelsAreClosed(t *testing.T) {
	last := []struct {
		op      OpType
		compare CompareKind
	}{FeatureLevel1: {23, 9}}
	if len(last) != int(featureNewest)+1 {
		t.Fatalf("level %d needs a row", featureNewest)
	}
	for level := FeatureLevel1; level <= featureNewest; level++ {
		for number := range 256 {
			if txn := (Txn{Ops: []Op{{Type: OpType(number)}}}); number > int(last[level].op) && txn.CheckLevel(level) == nil {
				t.Errorf("operation %d needs a level above %d", number, level)
			}
			if txn := (Txn{Compares: []Compare{{Kind: CompareKind(number)}}}); number > int(last[level].compare) && txn.CheckLevel(level) == nil {
				t.Errorf("compare %d needs a level above %d", number, level)
			}
		}
	}
}

func TestFeatureLevelOfATxn(t *testing.T) {
	for _, one := range []struct {
		level, raiseTo uint32
		refused        bool
	}{{0, FeatureLevel1, false}, {FeatureLevel1, FeatureCurrent, false}, {FeatureCurrent, FeatureCurrent + 1, true}, {0, FeatureCurrent + 1, true}} {
		txn := Txn{Ops: []Op{{Type: OpSetSetting, Name: "s"}, {Type: OpSetFeatureLevel, Level: one.raiseTo}}}
		if err := txn.CheckLevel(one.level); errors.Is(err, ErrFeatureLevel) != one.refused {
			t.Errorf("%+v: %v", one, err)
		}
	}
}

// A rule of Apply counts from the level in the state, not from the program: until the level rises,
// a newer program makes the same state of the same log.
func TestRulesFollowTheLevelOfTheState(t *testing.T) {
	raise := func(level uint32) Txn { return Txn{Ops: []Op{{Type: OpSetFeatureLevel, Level: level}}} }
	log := append(randomLog(rand.New(rand.NewSource(1)), 200), entry(201, raise(FeatureCurrent)))
	old := newNode(t)
	old.ApplyBatch(log)
	want := hashOf(t, old)

	t.Cleanup(AddTestLevel())
	n := newNode(t)
	if n.ApplyBatch(log); hashOf(t, n) != want {
		t.Errorf("before the level rises: %s, the old program has %s", hashOf(t, n), want)
	}
	test := Txn{Now: 7, Ops: []Op{{Type: OpTest}}}
	if err := test.CheckLevel(n.FeatureLevel()); !errors.Is(err, ErrFeatureLevel) {
		t.Errorf("the new operation at the old level: %v", err)
	}
	n.apply(raise(FeatureLevelTest), raise(FeatureLevel1), test)
	noted, err := n.view().Setting(testLevelSetting)
	if err = errors.Join(err, test.CheckLevel(n.FeatureLevel())); err != nil || !bytes.Equal(noted, appendTime(nil, 7)) {
		t.Errorf("after it has risen: %x, %v", noted, err)
	}
}

// A program halts at the entry that raises the level beyond it, and at an operation of that level.
// It refuses a state of that level.
func TestOlderProgramHalts(t *testing.T) {
	raise := Txn{Ops: []Op{{Type: OpSetFeatureLevel, Level: FeatureLevelTest}}}
	for _, txn := range []Txn{raise, {Ops: []Op{{Type: OpTest}}}} {
		n := newNode(t)
		if n.ApplyBatch([]*raft.Log{entry(1, txn)}); !errors.Is(n.HaltError(), ErrUnknownType) || n.Applied() != 0 {
			t.Errorf("%+v: %v, entry %d is applied", txn, n.HaltError(), n.Applied())
		}
	}
	undo := AddTestLevel()
	defer undo()
	n := newNode(t)
	n.apply(raise)
	undo()
	if _, err := Open(n.st); !errors.Is(err, ErrUnknownType) {
		t.Errorf("its state: %v", err)
	}
}

// Events of a quiet transaction are marked as quiet, in the log and in the state.
func TestQuiet(t *testing.T) {
	n := newNode(t)
	quiet := Txn{Now: 1, Quiet: true, Ops: []Op{{Type: OpPut, Path: "/buckets/a", Data: []byte(`{}`)}}}
	if got, err := DecodeTxn(EncodeTxn(&quiet)); err != nil || !got.Quiet {
		t.Fatalf("%+v, %v", got, err)
	}
	n.apply(quiet)
	n.apply(Txn{Now: 2, Ops: []Op{{Type: OpPut, Path: "/buckets/b", Data: []byte(`{}`)}}})
	v := n.view()
	var got []bool
	if err := v.Events(0, func(e *Event) bool { got = append(got, e.Quiet); return true }); err != nil || len(got) != 2 || !got[0] || got[1] {
		t.Errorf("%v, %v", got, err)
	}
	goldenFile(t, "entry_quiet.hex", EncodeGroup(testCluster, [][]byte{EncodeTxn(&quiet)}))
}
