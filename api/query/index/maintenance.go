package index

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"quinto/api/query/words"
	"quinto/fsm"
)

// maintenance is what Apply and the steps of the workers share. The state machine calls them one at
// a time, so it needs no lock.
type maintenance struct {
	stamped  bool                 // the store has had indexes, so it needs a stamp
	catalogs map[fsm.Path]catalog // a cache
	counts   map[string]change    // by key; the batch has yet to write them
	left     int                  // of the budget of the transaction; see sizes.work
}

// change is what to add to a count.
type change struct {
	lengths []byte
	by      int64
}

const (
	cachedCatalogs = 1024
	// Work is measured in rows. So many bytes of keys, or of data that is searched for a field,
	// count as one more row.
	keyBytesPerRow  = 256
	dataBytesPerRow = 4096
	// ordinaryRows is the work for one version of an object that costs no budget. It is about what
	// the object itself costs, or its pending row.
	ordinaryRows = 4
	// countWork is the work for a count that the batch has not read yet.
	countWork = 4
)

var _ fsm.Deriver = (*Manager)(nil)

// formats begins the stamp.
var formats = fmt.Appendf(nil, "%d %s ", format, words.Version)

func stamp(stateHash [sha256.Size]byte) []byte { return slices.Concat(formats, stateHash[:]) }

// Adopt implements fsm.Deriver. It deletes all indexes unless they agree with the state.
func (k *Manager) Adopt(b fsm.Batch, stateHash [sha256.Size]byte) error {
	k.epoch.Add(1)
	k.lists.clear()
	k.uses.clear()
	k.survey()
	was, found, err := b.Row([]byte{spaceStamp})
	k.maintenance = maintenance{catalogs: map[fsm.Path]catalog{}, counts: map[string]change{}}
	if err != nil || !found {
		return err
	}
	if k.stamped = bytes.Equal(was, stamp(stateHash)); !k.stamped {
		k.log.Info("the indexes are from another release or a backup, and are built again")
		return b.DeleteRange([]byte{spaceRows}, []byte{spaceStamp + 1})
	}
	return eachRow(b, []byte{spaceCatalog}, []byte{spaceCatalog + 1}, func(key, _ []byte) bool {
		k.lists.count(fsm.Path(key[1:len(key)-1]), +1)
		return true
	})
}

// Begin implements fsm.Deriver.
func (k *Manager) Begin() { k.left = k.sizes.work }

// Changed implements fsm.Deriver.
func (k *Manager) Changed(b fsm.Batch, p fsm.Path, was, now fsm.Object) error {
	list := p.List()
	if isCollections(list) && !bytes.Equal(Declarations(was.Data), Declarations(now.Data)) {
		k.ask(bulk, p.Child("records"))
	}
	if !k.lists.has(list) {
		return nil
	}
	c, err := k.catalog(b, list)
	if err != nil {
		return err
	}
	if x := c.find((*index).isText); x != nil {
		err = k.markText(b, x, &was, &now)
	}
	errOut := k.moveRows(b, c, &was, -1)
	return errors.Join(err, errOut, k.moveRows(b, c, &now, +1))
}

// moveRows adds (+1) or removes (-1) the rows of an object in the indexes of values that cover it,
// if the budget of the transaction allows that.
func (k *Manager) moveRows(b fsm.Batch, c catalog, o *fsm.Object, by int64) error {
	if !o.Exists() {
		return nil
	}
	place := placeOf(o)
	if c.behind() {
		key := pendingKey(o.Path.List(), place)
		held, found, err := b.Row(key)
		if found && by < 0 && len(held) == 0 { // it never got rows
			return b.Delete(key)
		}
		if found || err != nil {
			return err
		}
	}
	most, work := 0, 0
	for _, x := range c {
		if !x.isText() && x.covers(place) {
			most += x.searchWork(o) + x.mostRows()
		}
	}
	if most > k.left+ordinaryRows {
		return k.postpone(b, c, o, by)
	}
	for _, x := range c {
		if !x.isText() && x.covers(place) {
			rows, err := k.writeRows(b, x, place, x.tuples(o), by)
			if err != nil {
				return err
			}
			work += x.searchWork(o) + rows
		}
	}
	k.left = max(0, k.left-max(0, work-ordinaryRows))
	return nil
}

// writeRows adds (+1) or removes (-1) rows at a place, and returns the work in rows.
func (k *Manager) writeRows(b fsm.Batch, x *index, place []byte, tuples []tuple, by int64) (work int, err error) {
	for _, t := range tuples {
		key := x.key(partValues, t.values, place)
		if work += 1 + len(key)/keyBytesPerRow; by > 0 {
			err = errors.Join(err, b.Set(key, t.lengths))
		} else {
			err = errors.Join(err, b.Delete(key))
		}
		if x.Count {
			work += k.count(x.key(partCounts, t.values), t.lengths, by)
		}
	}
	return work, err
}

// count notes a change of a count, and returns the work in rows: each is read once in a batch.
func (k *Manager) count(key, lengths []byte, by int64) (work int) {
	c, known := k.counts[string(key)]
	k.counts[string(key)] = change{lengths, c.by + by}
	if known {
		return 0
	}
	return countWork
}

func (k *Manager) writeCounts(b fsm.Batch) error {
	if len(k.counts) == 0 {
		return nil
	}
	all := k.counts
	k.counts = map[string]change{}
	for key, c := range all {
		if c.by == 0 {
			continue
		}
		n, err := readCount(b, []byte(key))
		if n += c.by; n == 0 {
			err = errors.Join(err, b.Delete([]byte(key)))
		} else {
			err = errors.Join(err, b.Set([]byte(key), binary.BigEndian.AppendUint64(slices.Clip(c.lengths), uint64(n))))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func readCount(r rows, key []byte) (int64, error) {
	v, found, err := r.Row(key)
	if !found {
		return 0, err
	}
	return countIn(v), err
}

func countIn(v []byte) int64 { return int64(binary.BigEndian.Uint64(v[len(v)-8:])) }

// markText notes at which times the postings no longer say what the list has. A new record is
// usually beyond the horizon, and needs no row.
func (k *Manager) markText(b fsm.Batch, x *index, was, now *fsm.Object) (err error) {
	mark := func(part byte, o *fsm.Object) {
		if at := momentOf(o.LastModified); o.Exists() && at <= x.Horizon {
			err = errors.Join(err, b.Set(at.key(x.key(part)), binary.BigEndian.AppendUint64(nil, uint64(now.Revision))))
			k.count(x.key(partCounts, []byte{part}), nil, 1)
		}
	}
	mark(partGone, was)
	mark(partLate, now)
	k.ask(fresh, x.list)
	return err
}

// Cleared implements fsm.Deriver.
func (k *Manager) Cleared(b fsm.Batch, root fsm.Path) error {
	if !k.stamped {
		return nil
	}
	catalogs, all := append([]byte{spaceCatalog}, root+"/"...), append([]byte{spaceRows}, root+"/"...)
	n := 0
	err := eachRow(b, catalogs, after(catalogs), func(key, _ []byte) bool {
		k.lists.count(fsm.Path(key[1:len(key)-1]), -1)
		n++
		return n < cachedCatalogs // the others stay in the set, which does no harm
	})
	if err != nil || n == 0 {
		return err
	}
	clear(k.catalogs)
	return errors.Join(k.writeCounts(b), b.DeleteRange(catalogs, after(catalogs)), b.DeleteRange(all, after(all)))
}

// Finish implements fsm.Deriver.
func (k *Manager) Finish(b fsm.Batch, stateHash [sha256.Size]byte) error {
	k.batches.Add(1)
	if !k.stamped {
		return nil
	}
	return errors.Join(k.writeCounts(b), b.Set([]byte{spaceStamp}, stamp(stateHash)))
}

// catalog returns the indexes of a list as the batch has them. Who changes one calls save.
func (k *Manager) catalog(b fsm.Batch, list fsm.Path) (catalog, error) {
	if c, ok := k.catalogs[list]; ok {
		return c, nil
	}
	if len(k.catalogs) >= cachedCatalogs {
		clear(k.catalogs)
	}
	c, err := readCatalog(b, list)
	if err == nil {
		k.catalogs[list] = c
	}
	return c, err
}

func (k *Manager) save(b fsm.Batch, list fsm.Path, c catalog) error {
	if len(c) == 0 {
		return b.Delete(listKey(spaceCatalog, list))
	}
	v, err := json.Marshal(c)
	return errors.Join(err, b.Set(listKey(spaceCatalog, list), v))
}

// add begins an index, unless the list has it.
func (k *Manager) add(v *fsm.View, b fsm.Batch, list fsm.Path, d Def) error {
	c, err := k.catalog(b, list)
	if err != nil || c.of(d) != nil {
		return err
	}
	number, err := nextSerial(b)
	delete(k.catalogs, list)
	if len(c) == 0 {
		k.lists.count(list, +1)
	}
	k.stamped = true
	return errors.Join(err, b.Set([]byte{spaceStamp}, stamp(v.StateHash())), k.save(b, list, append(slices.Clip(c),
		&index{Def: d, Number: number, Behind: d.Text == nil && c.behind()})))
}

// drop deletes an index that is in the catalog. If it is still declared, it is built again.
func (k *Manager) drop(b fsm.Batch, x *index) error {
	c, err := k.catalog(b, x.list)
	c = slices.DeleteFunc(slices.Clone(c), func(other *index) bool { return other.Number == x.Number })
	delete(k.catalogs, x.list)
	k.ask(bulk, x.list)
	err = errors.Join(err, k.writeCounts(b), k.save(b, x.list, c), b.DeleteRange(x.prefix, after(x.prefix)))
	if pending := pendingKey(x.list, nil); !c.behind() {
		err = errors.Join(err, b.DeleteRange(pending, after(pending)))
	}
	if err == nil && len(c) == 0 {
		k.lists.count(x.list, -1)
	}
	return err
}
