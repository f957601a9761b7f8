package fsm

import "fmt"

// Feature levels. A node with an older release does not know the operations, fields and rules
// of a newer one, and would halt when it meets one (docs/adr/0011-feature-level.md). So the
// state contains the level that all members know. The leader proposes nothing above that level,
// and Apply follows the rules of the level in the state. The numbers are permanent: append a
// new one, and say what it adds.
const (
	// FeatureLevel1 is everything that the first release knows.
	FeatureLevel1 uint32 = 1
	// FeatureLevel2 adds OpBeginLife.
	FeatureLevel2 uint32 = 2
	// FeatureLevel3 bounds the work of Apply for one entry: a cascade leaves the rows of
	// memberships and grants below it, and OpSweep deletes them in small steps.
	FeatureLevel3 uint32 = 3
	// FeatureLevel4 changes no rule of Apply. From this level, all members prove to each other
	// that they know the cluster's secret, and they can answer a retry whose Txn.Reply lacks
	// what a batch has read.
	FeatureLevel4 uint32 = 4
	// FeatureLevel5 gives the entries of histories copies of the bodies that they refer to, so
	// that a trim only costs as much as it trims. It adds Op.Above.
	FeatureLevel5 uint32 = 5
	// FeatureLevel6 indexes entries by the objects that they refer to. It adds OpTrimEvents
	// with Exact, for a full disk: after that, a client that repeats a request learns that it
	// was done, but not what it wrote. From this level, nodes keep their Raft log in another
	// format (moveLog in package cluster).
	FeatureLevel6 uint32 = 6
	// FeatureLevel7 adds what quotas need: OpCountUsage, the creator of a bucket, and the
	// compares of usage. From this level, all members know long sessions and API keys.
	FeatureLevel7 uint32 = 7
	// FeatureLevel8 lets a large request evict as many bytes of remembered requests as it adds.
	FeatureLevel8 uint32 = 8
	// FeatureCurrent is the highest level that this binary knows.
	FeatureCurrent = FeatureLevel8
)

// level returns the lowest feature level at which o may be in the log. An operation that is not
// listed belongs to a later release. If a later release adds a field to an operation, level
// must return the new level for operations with that field.
func (o *Op) level() uint32 {
	if o.Type == OpCountUsage || o.Type == OpPut && o.Name != "" {
		return FeatureLevel7
	}
	if o.Above {
		return FeatureLevel5
	}
	if o.Type == OpTrimEvents && o.Exact {
		return FeatureLevel6
	}
	switch o.Type {
	case OpPut, OpPutTombstone, OpDelete, OpDeleteTree, OpSetListTimestamp, OpPurgeTombstones, OpTrimEvents,
		OpRegisterNotifier, OpForgetNotifier, OpAdvanceCursor, OpSetSetting, OpFlush, OpPutEntry, OpDropEntries:
		return FeatureLevel1
	case OpBeginLife:
		return FeatureLevel2
	case OpSweep:
		return FeatureLevel3
	case OpSetFeatureLevel: // every state may be raised to a level that this binary knows
		if o.Level <= FeatureCurrent {
			return FeatureLevel1
		}
		return o.Level
	default:
		return FeatureCurrent + 1
	}
}

// CheckLevel returns ErrFeatureLevel if t has an operation that the given level does not allow.
// The leader calls it before it proposes t. Level 0 means a new state, and counts as 1.
func (t *Txn) CheckLevel(level uint32) error {
	level = max(level, FeatureLevel1)
	for _, c := range t.Compares {
		if c.Kind >= CompareBytes && level < FeatureLevel7 {
			return fmt.Errorf("%w: compare %d needs level 7, the cluster is at %d", ErrFeatureLevel, c.Kind, level)
		}
	}
	for i := range t.Ops {
		if needs := t.Ops[i].level(); needs > level {
			return fmt.Errorf("%w: operation %d needs level %d, the cluster is at %d", ErrFeatureLevel, t.Ops[i].Type, needs, level)
		}
	}
	return nil
}
