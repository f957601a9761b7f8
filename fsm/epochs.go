package fsm

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// EpochStep is the distance between the revisions of two epochs: after a restore, revisions go on
// at the next multiple of it. At a hundred changes each second, a service would need 348 years
// to use up one epoch. So revisions that a lost epoch gave out are between the two, and are
// recognised (docs/adr/0013-backup-archives.md).
const EpochStep Revision = 1 << 40

// epochPrefix begins the names of the settings that record restores. The rest of the name is
// Epoch.Next, so they sort by time.
const epochPrefix = "epoch/"

// Epoch is one restore, or one recovery from a lost quorum, in the history of a state. If
// revisions above Last and below Next were given out, it was by an epoch that was lost.
type Epoch struct {
	Last Revision  // the last revision that this state and the lost epoch share: that of the backup, or of the surviving node
	Next Revision  // the first revision of the new epoch, a multiple of EpochStep
	From string    // id of the cluster that the backup is from
	At   Timestamp // when it was restored
}

const (
	epochFormat byte = 1

	epochFieldLast protowire.Number = 1
	epochFieldNext protowire.Number = 2
	epochFieldFrom protowire.Number = 3
	epochFieldAt   protowire.Number = 4
)

func epochName(next Revision) string { return fmt.Sprintf("%s%020d", epochPrefix, next) }

func encodeEpoch(l *Epoch) []byte {
	b := append(make([]byte, 0, 64), epochFormat)
	b = appendUint(b, epochFieldLast, uint64(l.Last))
	b = appendUint(b, epochFieldNext, uint64(l.Next))
	b = appendString(b, epochFieldFrom, l.From)
	return appendUint(b, epochFieldAt, protowire.EncodeZigZag(int64(l.At)))
}

func decodeEpoch(v []byte, l *Epoch) error {
	if len(v) == 0 || v[0] != epochFormat {
		return formatError("epoch", v)
	}
	return EachField(v[1:], func(num protowire.Number, b []byte, n uint64) error {
		switch num {
		case epochFieldLast:
			l.Last = Revision(n)
		case epochFieldNext:
			l.Next = Revision(n)
		case epochFieldFrom:
			l.From = string(b)
		case epochFieldAt:
			l.At = Timestamp(protowire.DecodeZigZag(n))
		default:
			return unknownField("epoch", num)
		}
		return nil
	})
}

// maxEpochs bounds the number of epochs, so that revisions stay below 2^63.
const maxEpochs = 1<<63/uint64(EpochStep) - 1

// NextEpoch returns the first revision of the epoch after that of r. It fails if there is none.
func (r Revision) NextEpoch() (Revision, error) {
	if uint64(r/EpochStep) >= maxEpochs {
		return 0, fmt.Errorf("no epoch is left above revision %d", r)
	}
	return r.Epoch() + EpochStep, nil
}

// beginEpoch is Apply's part of a recovery. It begins a new epoch, so that revisions that lost
// nodes gave out above that of this state are not used again, nor any up to above. The timestamps
// of lists stay. When no epoch is left, it does nothing.
func (a *applier) beginEpoch(now Timestamp, above Revision) error {
	next, err := max(a.meta.Revision, above).NextEpoch()
	if err != nil {
		return nil //nolint:nilerr // an error would halt every node
	}
	epoch := Epoch{Last: a.meta.Revision, Next: next, From: a.meta.ClusterID, At: now}
	a.meta.Revision, a.meta.EpochBegan = epoch.Next, epoch.At
	return a.set(key(spaceSetting, epochName(epoch.Next)), encodeEpoch(&epoch))
}

// Epochs are the restores of a state, the oldest first. nil: its revisions have no gap.
type Epochs []Epoch

// Epochs returns the restores of the state.
func (v *View) Epochs() (Epochs, error) {
	var all Epochs
	var bad error
	err := v.Settings(epochPrefix, func(_ string, value []byte) bool {
		var l Epoch
		bad = decodeEpoch(value, &l)
		all = append(all, l)
		return bad == nil
	})
	if err == nil {
		err = bad
	}
	return all, err
}

// EpochBegan returns At of the newest of the Epochs, without reading them; 0: there is none.
func (v *View) EpochBegan() Timestamp { return v.meta.EpochBegan }

// Lost reports whether r was given out by an epoch that a restore has undone. What was read at r
// may never have been part of this state.
func (l Epochs) Lost(r Revision) bool {
	return slices.ContainsFunc(l, func(x Epoch) bool { return r > x.Last && r < x.Next })
}

// Back returns the revision that is n changes before r.
func (l Epochs) Back(r Revision, n uint64) Revision {
	for _, x := range slices.Backward(l) {
		if r < x.Next {
			continue
		}
		if here := uint64(r - x.Next); here >= n {
			return r - Revision(n)
		} else {
			n -= here
		}
		r = x.Last
	}
	return r - min(r, Revision(n))
}

// Forward returns the revision that is n changes after r, but no step crosses a gap: it stops
// at the last revision before the gap, and the next step goes to the first one behind it.
func (l Epochs) Forward(r Revision, n uint64) Revision {
	for _, x := range l {
		if r >= x.Last && r < x.Next {
			return x.Next
		}
		if r < x.Last && uint64(x.Last-r) <= n {
			return x.Last
		}
	}
	return r + Revision(n)
}
