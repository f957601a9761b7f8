package fsm

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// Position returns how far the state is, as of one moment: Index is the last entry that reached
// the machine.
func (f *FSM) Position() StateInfo {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := &f.meta
	return StateInfo{
		ClusterID: m.ClusterID, Revision: m.Revision, Index: m.Index, Term: m.Term, Clock: m.Clock,
		FeatureLevel: m.FeatureLevel, StateHash: m.StateHash,
	}
}

// Epoch returns the revision at which the epoch that gave out r began: 0, or a multiple of
// EpochStep.
func (r Revision) Epoch() Revision { return r - r%EpochStep }

// EntryClock returns the time of a command in the log: the latest one of its transactions, or 0
// if it has none. Errors are those of DecodeGroup.
func EntryClock(data []byte) (Timestamp, error) {
	g, err := DecodeGroup(data)
	var latest Timestamp
	for i := range g.Txns {
		latest = max(latest, g.Txns[i].Now)
	}
	return latest, err
}

// Bound is the point up to which a log is replayed. The zero value is no bound.
type Bound struct {
	// Revision, unless 0, is the highest that the state may reach.
	Revision Revision
	// Time, unless 0, in ms: nothing that was written later is applied, nor anything behind it
	// in the log.
	Time Timestamp
}

// Replay applies the next command of the log that made the state, offline, as far as the bound
// allows. If the bound is inside the entry, Replay applies the transactions before it. past
// reports that something was left out, so that none of the following entries count. Errors are
// those of Apply. Nobody else may use the machine.
func (f *FSM) Replay(l *raft.Log, to Bound) (past bool, err error) {
	g, err := DecodeGroup(l.Data)
	if err != nil {
		return false, err
	}
	n := len(g.Txns)
	if to.Time != 0 {
		for i := range g.Txns {
			if g.Txns[i].Now > to.Time {
				n = i
				break
			}
		}
	}
	if to.Revision != 0 {
		if n, err = f.within(g.Txns[:n], l.Term, to.Revision); err != nil {
			return false, err
		}
	}
	past = n < len(g.Txns)
	if past {
		if n == 0 {
			return true, nil
		}
		parts := make([][]byte, n)
		for i := range parts {
			parts[i] = EncodeTxn(&g.Txns[i])
		}
		l = &raft.Log{Index: l.Index, Term: l.Term, Type: l.Type, Data: EncodeGroup(g.ClusterID, parts)}
	}
	if err, failed := f.Apply(l).(error); failed {
		return past, err
	}
	return past, nil
}

// within returns how many of txns, from the first one on, leave the state at or below most, in an
// entry of this term. What a transaction does is only known when it is applied. So if they might
// exceed most, they are tried on a batch that is then dropped.
func (f *FSM) within(txns []Txn, term uint64, most Revision) (int, error) {
	m, jumps := f.Position().Revision, false
	for i := range txns {
		m += Revision(len(txns[i].Ops)) // only these two give out more
		jumps = jumps || slices.ContainsFunc(txns[i].Ops, func(o Op) bool { return o.Type == OpBeginEpoch || o.Type == OpTrimHistory })
	}
	if m <= most && !jumps {
		return len(txns), nil
	}
	h := f.store.Acquire()
	if h == nil {
		return 0, ErrClosed
	}
	defer h.Release()
	f.mu.Lock()
	now, halt := f.meta, f.haltErr
	f.mu.Unlock()
	if halt != nil {
		return 0, halt
	}
	now.Term = term
	a := newApplier(newWrites().begin(h.DB()), now, f.hot)
	defer a.writes.close()
	for i := range txns {
		if _, err := a.txn(&txns[i]); err != nil {
			return 0, fmt.Errorf("transaction %d: %w", i, err)
		}
		if a.meta.Revision > most {
			return i, nil
		}
	}
	return len(txns), nil
}
