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
	// featureNewest is the last of the levels above.
	featureNewest = FeatureLevel1
)

// FeatureCurrent is the highest level that this binary knows. Only AddTestLevel changes it.
var FeatureCurrent = featureNewest

// level returns the lowest feature level at which o may be in the log. An operation that is not
// listed belongs to a later release. If a later release adds a field to an operation, level
// must return the new level for operations with that field.
func (o *Op) level() uint32 {
	switch o.Type {
	case OpPut, OpPutTombstone, OpDelete, OpDeleteTree, OpSetListTimestamp, OpPurgeTombstones, OpTrimEvents,
		OpRegisterNotifier, OpForgetNotifier, OpAdvanceCursor, OpSetSetting, OpFlush, OpPutSystemRow, OpDropSystemRows,
		OpBeginEpoch, OpSweep, OpCountUsage, OpTrimHistory, OpErase, OpPurgeErased, OpDropTombstone, OpAppendHistory:
		return FeatureLevel1
	case OpTest:
		return FeatureLevelTest
	case OpSetFeatureLevel: // every state may be raised to a level that this binary knows
		if o.Level <= FeatureCurrent {
			return FeatureLevel1
		}
		return o.Level
	default:
		return FeatureCurrent + 1
	}
}

// level is like Op.level.
func (k CompareKind) level() uint32 {
	switch k {
	case CompareObject, CompareList, CompareBytes, CompareItems, CompareBuckets, CompareUsage, CompareStored, CompareIndexed:
		return FeatureLevel1
	default:
		return FeatureCurrent + 1
	}
}

// CheckLevel returns ErrFeatureLevel if t has an operation or a compare that the given level does
// not allow. The leader calls it before it proposes t. Level 0 means a new state, and counts as 1.
func (t *Txn) CheckLevel(level uint32) error {
	level = max(level, FeatureLevel1)
	for i := range t.Ops {
		if needs := t.Ops[i].level(); needs > level {
			return fmt.Errorf("%w: operation %d needs level %d, the cluster is at %d", ErrFeatureLevel, t.Ops[i].Type, needs, level)
		}
	}
	for i := range t.Compares {
		if needs := t.Compares[i].Kind.level(); needs > level {
			return fmt.Errorf("%w: compare %d needs level %d, the cluster is at %d", ErrFeatureLevel, t.Compares[i].Kind, needs, level)
		}
	}
	return nil
}
