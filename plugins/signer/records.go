package signer

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"math"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// record is a record in memory. Without data, there is none with this id.
type record struct {
	id   string
	time fsm.Timestamp
	data canon.Value
}

func byID(a, b record) int { return strings.Compare(a.id, b.id) }

// difference is a record as it is, and as it should be.
type difference struct{ old, new record }

// differences are sorted by id.
type differences []difference

// diff returns what turns the records have into want. Both are sorted by id.
func diff(want, have []record) (all differences) {
	for len(want) > 0 || len(have) > 0 {
		switch {
		case len(have) == 0 || len(want) > 0 && want[0].id < have[0].id:
			all, want = append(all, difference{new: want[0]}), want[1:]
		case len(want) == 0 || want[0].id != have[0].id:
			all, have = append(all, difference{have[0], record{id: have[0].id}}), have[1:]
		default:
			if a, b := want[0].data, have[0].data; !bytes.Equal(a, b) && !canon.Equal(content(a), content(b)) {
				all = append(all, difference{have[0], want[0]})
			}
			want, have = want[1:], have[1:]
		}
	}
	return all
}

// apply returns the records after the differences.
func (all differences) apply(have []record) []record {
	if len(all) == 0 {
		return have
	}
	out := make([]record, 0, len(have)+len(all))
	for _, d := range all {
		i, found := slices.BinarySearchFunc(have, d.new, byID)
		if out, have = append(out, have[:i]...), have[i:]; found {
			have = have[1:]
		}
		if d.new.data != nil {
			out = append(out, d.new)
		}
	}
	return append(out, have...)
}

// inOrder returns the differences as the original writes them: records that exist before new ones, and the
// newest first.
func (all differences) inOrder() differences {
	return slices.SortedStableFunc(slices.Values(all), func(a, b difference) int {
		return cmp.Or(cmp.Compare(b.old.time, a.old.time), cmp.Compare(b.new.time, a.new.time))
	})
}

// keepTimesApartIn moves the time of a new record back if another new one has it too, or a record or a
// tombstone of the collection. It keeps none of those in memory, because nothing bounds the tombstones.
func (all differences) keepTimesApartIn(state fsm.Reader, collection fsm.Path) error {
	var rest []*record
	for i := range all {
		if all[i].new.data != nil {
			rest = append(rest, &all[i].new)
		}
	}
	if len(rest) == 0 {
		return nil
	}
	slices.SortStableFunc(rest, func(a, b *record) int { return cmp.Compare(b.time, a.time) })
	free := rest[0].time // the latest time that can still be given
	placeAfter := func(taken fsm.Timestamp) {
		for ; len(rest) > 0 && min(rest[0].time, free) > taken; rest = rest[1:] {
			rest[0].time = min(rest[0].time, free)
			free = rest[0].time - 1
		}
	}
	newestFirst := fsm.ScanOptions{End: &fsm.Position{LastModified: free + 1}, Reverse: true, Tombstones: true, Borrow: true}
	err := state.Scan(collection.Child("records"), newestFirst, func(o *fsm.Object) bool {
		placeAfter(o.LastModified)
		free = min(free, o.LastModified-1)
		return len(rest) > 0
	})
	placeAfter(math.MinInt64)
	return err
}

func (all differences) digest() string {
	records := make([]record, len(all))
	for i, d := range all {
		records[i] = d.new
	}
	return digest(records)
}

// digest returns a hash of the ids and the data of records.
func digest(records []record) string {
	sum := sha256.New()
	var line []byte
	for _, r := range records {
		line = append(append(canon.AppendString(line[:0], r.id), r.data...), '\n')
		sum.Write(line)
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// content returns data without the version of the schema that has checked them.
func content(data canon.Value) canon.Value {
	if member(data, "schema").IsInt() {
		return canon.Delete(data, "schema")
	}
	return data
}

// summary returns the details of an event. The size is about what a client has to download, in bytes.
func (all differences) summary(work *fsm.Work) (map[string]any, error) {
	var written []record
	var size int64
	for _, d := range all {
		if d.new.data == nil {
			continue
		}
		written = append(written, d.new)
		before := member(d.old.data, "attachment")
		if after, ok := d.new.data.Get("attachment"); ok && after.Kind() == canon.Null {
			n, _ := member(before, "size").Int()
			size -= n
		} else if text(after, "location") != text(before, "location") {
			n, _ := member(after, "size").Int()
			size += n
		}
	}
	body, err := payload(written, 0, work)
	if len(all) > 0 {
		size += int64(len(body))
	}
	return map[string]any{"changes_count": len(all), "changes_size_bytes": size}, err
}
