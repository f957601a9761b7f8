package index

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"quinto/fsm"
	"quinto/internal/words"
)

// upkeep is what Apply and the steps of the workers share. The state machine calls them one at a
// time, so it needs no lock.
type upkeep struct {
	stamped  bool                 // the store has had indexes, so it needs a stamp
	catalogs map[fsm.Path]catalog // a cache
	counts   map[string]change    // by key; the batch has yet to write them
	excess   map[fsm.Path]int     // see sizes.excess; of the batch
	searched map[fsm.Path]int64   // see maxSearchedBytes; of the batch; "": all lists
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
	// ordinaryRows is the work for one index and one write that is never too much.
	ordinaryRows = 16
	// One DELETE can take thousands of ordinary records, and a batch can have many lists. Once it
	// has searched maxSearchedBytes of data for fields, no list gets more than fairSearchedBytes.
	maxSearchedBytes  = 256 << 20
	fairSearchedBytes = 16 << 20
)

var _ fsm.Deriver = (*Keeper)(nil)

// formats begins the stamp.
var formats = fmt.Appendf(nil, "%d %s ", format, words.Version)

func stamp(stateHash [sha256.Size]byte) []byte { return slices.Concat(formats, stateHash[:]) }

// Adopt implements fsm.Deriver. It deletes all indexes unless they agree with the state.
func (k *Keeper) Adopt(b fsm.Batch, stateHash [sha256.Size]byte) error {
	k.epoch.Add(1)
	k.lists.clear()
	k.uses.clear()
	k.survey()
	was, found, err := b.Row([]byte{spaceStamp})
	k.upkeep = upkeep{catalogs: map[fsm.Path]catalog{}, counts: map[string]change{}, excess: map[fsm.Path]int{},
		searched: map[fsm.Path]int64{}}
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

// Changed implements fsm.Deriver.
func (k *Keeper) Changed(b fsm.Batch, p fsm.Path, was, now fsm.Object) error {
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
	for _, x := range c {
		if x.isText() {
			err = errors.Join(err, k.markText(b, x, &was, &now))
		} else {
			err = errors.Join(err, k.moveRows(b, x, &was, &now))
		}
	}
	return err
}

// moveRows replaces the rows of was by those of now. All collections share Apply, so an index that
// takes too much of a batch is dropped, and built again in the background.
func (k *Keeper) moveRows(b fsm.Batch, x *index, was, now *fsm.Object) error {
	size := int64(x.passes()) * int64(len(was.Data)+len(now.Data))
	if k.searched[""]+size > maxSearchedBytes && k.searched[x.list]+size > fairSearchedBytes {
		k.overloads.Add(1)
		return k.drop(b, x)
	}
	k.searched[""] += size
	k.searched[x.list] += size
	out, errOut := k.writeRows(b, x, was, -1)
	in, errIn := k.writeRows(b, x, now, +1)
	if err := errors.Join(errOut, errIn); err != nil || out+in <= ordinaryRows {
		return err
	}
	if k.excess[x.list] += out + in - ordinaryRows; k.excess[x.list] <= k.sizes.excess {
		return nil
	}
	k.overloads.Add(1)
	return k.drop(b, x)
}

// writeRows adds (+1) or removes (-1) the rows of an object if the index covers it, and returns
// the work in rows.
func (k *Keeper) writeRows(b fsm.Batch, x *index, o *fsm.Object, by int64) (work int, err error) {
	if !o.Exists() {
		return 0, nil
	}
	place := placeOf(o)
	if !x.covers(place) {
		return 0, nil
	}
	for _, path := range x.paths {
		work += len(path) * len(o.Data) / dataBytesPerRow
	}
	for _, t := range x.tuples(o) {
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
func (k *Keeper) count(key, lengths []byte, by int64) (work int) {
	c, known := k.counts[string(key)]
	k.counts[string(key)] = change{lengths, c.by + by}
	if known {
		return 0
	}
	return 4
}

func (k *Keeper) writeCounts(b fsm.Batch) error {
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
func (k *Keeper) markText(b fsm.Batch, x *index, was, now *fsm.Object) (err error) {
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
func (k *Keeper) Cleared(b fsm.Batch, root fsm.Path) error {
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
func (k *Keeper) Finish(b fsm.Batch, stateHash [sha256.Size]byte) error {
	k.batches.Add(1)
	clear(k.excess)
	clear(k.searched)
	if !k.stamped {
		return nil
	}
	return errors.Join(k.writeCounts(b), b.Set([]byte{spaceStamp}, stamp(stateHash)))
}

// catalog returns the indexes of a list as the batch has them. Who changes one calls save.
func (k *Keeper) catalog(b fsm.Batch, list fsm.Path) (catalog, error) {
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

func (k *Keeper) save(b fsm.Batch, list fsm.Path, c catalog) error {
	if len(c) == 0 {
		return b.Delete(listKey(spaceCatalog, list))
	}
	v, err := json.Marshal(c)
	return errors.Join(err, b.Set(listKey(spaceCatalog, list), v))
}

// add begins an index, unless the list has it.
func (k *Keeper) add(v *fsm.View, b fsm.Batch, list fsm.Path, d Def) error {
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
	return errors.Join(err, b.Set([]byte{spaceStamp}, stamp(v.StateHash())), k.save(b, list, append(slices.Clip(c), &index{Def: d, Number: number})))
}

// drop deletes an index that is in the catalog. If it is still declared, it is built again.
func (k *Keeper) drop(b fsm.Batch, x *index) error {
	c, err := k.catalog(b, x.list)
	c = slices.DeleteFunc(slices.Clone(c), func(other *index) bool { return other.Number == x.Number })
	delete(k.catalogs, x.list)
	k.ask(bulk, x.list)
	err = errors.Join(err, k.writeCounts(b), k.save(b, x.list, c), b.DeleteRange(x.prefix, after(x.prefix)))
	if err == nil && len(c) == 0 {
		k.lists.count(x.list, -1)
	}
	return err
}
