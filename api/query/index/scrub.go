package index

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"quinto/fsm"
)

// scrubPoll is the time between two looks at how far Scrub is.
const scrubPoll = 50 * time.Millisecond

// Scrub returns when no index has rows of the records that were deleted before the call. For that,
// all segments of text indexes are made again, and pending rows are worked off. Queries use the
// indexes meanwhile. Those that are not done after patience are dropped and built again, so that the
// writer of one list cannot hold up all. The Manager must be started. Errors are those of ctx and
// of the state.
func (k *Manager) Scrub(ctx context.Context, patience time.Duration) error {
	begun := time.Now()
	epoch := k.epoch.Load()
	var last uint64
	err := k.look(func(v *fsm.View) error {
		serial, _, err := v.Row([]byte{spaceSerial})
		last, _ = binary.Uvarint(serial)
		return err
	})
	k.renewUpTo.Store(last)
	defer k.renewUpTo.Store(0)
	for from := []byte{spaceCatalog}; from != nil && err == nil; {
		err = k.look(func(v *fsm.View) (err error) {
			from, err = firstOutdated(v, from, last)
			return err
		})
		if from != nil && err == nil {
			if list := fsm.Path(from[1 : len(from)-1]); time.Since(begun) > patience {
				err = k.dropAll(list)
			} else {
				k.ask(bulk, list)
				sleep(ctx, scrubPoll)
				err = ctx.Err()
			}
		}
		if k.epoch.Load() != epoch { // the numbers are those of another store
			return errGone
		}
	}
	return err
}

func (k *Manager) dropAll(list fsm.Path) error {
	return k.state.Derive(func(_ *fsm.View, b fsm.Batch) error {
		c, err := k.catalog(b, list)
		for _, x := range c {
			err = errors.Join(err, k.drop(b, x))
		}
		return err
	})
}

func (k *Manager) look(read func(*fsm.View) error) error {
	v, err := k.state.View()
	if err != nil {
		return err
	}
	defer v.Close()
	return read(v)
}

// firstOutdated returns the key of the first catalog, beginning at from, that is behind, or whose
// text index has postings with a number up to last; nil: there is none.
func firstOutdated(v *fsm.View, from []byte, last uint64) (found []byte, failed error) {
	err := eachRow(v, from, []byte{spaceCatalog + 1}, func(key, _ []byte) bool {
		var c catalog
		c, failed = readCatalog(v, fsm.Path(key[1:len(key)-1]))
		if x := c.find((*index).isText); c.behind() {
			found = slices.Clone(key)
		} else if x != nil {
			var all []segment
			all, _, failed = x.segments(v)
			if numberedUpTo(all, last) != nil || slices.ContainsFunc(x.Loose[bulk], func(n uint64) bool { return n <= last }) {
				found = slices.Clone(key)
			}
		}
		return found == nil && failed == nil
	})
	return found, errors.Join(err, failed)
}

// numberedUpTo returns the first segment with a number up to last, or nil.
func numberedUpTo(all []segment, last uint64) []segment {
	if i := slices.IndexFunc(all, func(s segment) bool { return s.number <= last }); i >= 0 {
		return all[i : i+1]
	}
	return nil
}
