package fsm

import (
	"bytes"

	"quinto/fsm/canon"
)

// This file says what each row costs, for quotas (docs/adr/0039-what-a-quota-counts.md). The numbers
// are in the state, so they are part of feature level 1.

// Measure is something that a Usage counts. Numbers are permanent.
type Measure uint8

// The measures.
const (
	Bytes   Measure = 0 // of the JSON of objects: see Size
	Items   Measure = 1 // records
	Buckets Measure = 2
	Stored  Measure = 3 // bytes of all that only a deletion frees: objects, permissions, members, tombstones, indexes
	History Measure = 4 // bytes of the entries of histories, with the versions that they hold
	indexed Measure = 5 // the sum of IndexUnit over the records
)

// Usage has a number for each Measure.
type Usage [6]int64

// plus returns u with times the numbers of more.
func (u Usage) plus(more Usage, times int64) Usage {
	for m := range u {
		u[m] += times * more[m]
	}
	return u
}

// Size returns the bytes of an object as Kinto's quotas count them: its JSON with the id and a
// last_modified of 13 digits.
func Size(p Path, data []byte) int64 {
	size := len(data) + len(p.ID()) + len(`"id":"","last_modified":1234567890123`)
	if len(data) > len("{}") {
		size += len(",")
	}
	return int64(size)
}

// Scopes returns the bucket and the collection for which the object at p counts. collection is ""
// for what is in none. Both are "" for objects that are not directly in a bucket or a collection:
// they do not count.
func Scopes(p Path) (bucket, collection Path) {
	if !p.Under(bucketList) {
		return "", ""
	}
	switch depth := p.Depth(); {
	case depth == 2:
		return p, ""
	case depth == 4 && p.List().ID() == "collections":
		return p.Parent(), p
	case depth == 4:
		return p.Parent(), ""
	case depth == 6 && p.Parent().List().ID() == "collections":
		return p.Parent().Parent(), p.Parent()
	}
	return "", ""
}

// HistoryName is the name of the list with the entries of a bucket. A plugin writes them, but every
// node must count and trim them in the same way, whatever its settings are.
const HistoryName = "history"

func isGroup(p Path) bool { return p.List().ID() == "groups" && p.Depth() == systemRowDepth }

func inHistory(p Path) bool { return p.List().ID() == HistoryName && p.Depth() == systemRowDepth }

const (
	// rowBytes is what a row takes besides names and data: times, revisions, and what the store adds.
	rowBytes = 32
	// parentRows is how many rows a bucket, a group or a collection has for its lists and its usage.
	parentRows = 4
	// reservedBytes is for the name of a deleted group, which stays reserved for ever.
	reservedBytes = 512
)

// usageOf returns what an object or a tombstone adds to its scopes, without indexes.
func usageOf(o *Object) (u Usage) {
	row := len(o.Path) + rowBytes
	size := row + len(o.Path.ID()) + rowBytes // the object, and the row that finds it by its id
	switch {
	case inHistory(o.Path):
		if size += len(o.Data) + len(o.ACL); o.Of != nil {
			size += 2 * len(o.Of.Path)
		}
		return Usage{History: int64(size) + o.held}
	case o.Deleted:
		return Usage{Stored: int64(size)}
	}
	size += len(o.Data) + 2*len(o.ACL) + o.ACL.count()*row
	for _, m := range o.Members {
		size += 3*len(m) + row + rowBytes
	}
	if depth := o.Path.Depth(); depth > systemRowDepth {
		u[Items], u[indexed] = 1, int64(IndexUnit(o))
	} else {
		u[Buckets], size = count(depth == 2), size+parentRows*row
	}
	u[Bytes], u[Stored] = Size(o.Path, o.Data), int64(size)
	return u
}

// IndexUnit is what a record is charged for each field of an index, in bytes: a row with its id and
// a value, which is cut at 256 bytes.
func IndexUnit(o *Object) int { return min(len(o.Data), 256) + len(o.Path.ID()) + rowBytes }

const (
	// EachUnits is the charge for an index of the elements of an array, in units of IndexUnit. The
	// rows of a record must not take more.
	EachUnits = 8
	// textCopies is the charge for a text index, as a multiple of the JSON. That is what it takes if
	// all words are short and none is repeated.
	textCopies = 4
)

// indexRates say what the indexes of a collection cost. Each node builds its own, at its own time,
// so their real size cannot decide a write. But these bounds follow from the state, and a new
// declaration is charged for all records at once.
type indexRates struct{ units, copies int64 }

// ratesOf reads the declarations in the data of a collection. Wrong ones are charged too.
func ratesOf(collection canon.Value) (r indexRates) {
	if !bytes.Contains(collection, []byte(`indexes":`)) { // much faster than parsing a large schema
		return r
	}
	all, _ := collection.GetPath("quinto", "indexes")
	all.Each(func(_ string, d canon.Value) bool {
		option := func(name string) canon.Value { v, _ := d.Get(name); return v }
		units := int64(option("fields").Len())
		if each, _ := option("each").Bool(); each {
			units = EachUnits
		}
		if counted, _ := option("count").Bool(); counted {
			units *= 2
		}
		r.units += units
		r.copies += textCopies * count(option("text").Len() > 0)
		return true
	})
	return r
}

func (r indexRates) bytes(u Usage) int64 { return r.units*u[indexed] + r.copies*u[Bytes] }

// charge is the one place that says what a row adds to its scopes (times is 1) or frees (-1).
// collection is the usage of the collection that Scopes returns, or zero. charge changes it, and
// returns the change for the bucket and its creator.
func charge(collection *usageRow, o *Object, times int64) Usage {
	more := Usage{}.plus(usageOf(o), times)
	_, at := Scopes(o.Path)
	if at == "" || at == o.Path && o.Deleted { // the tombstone of a collection is the bucket's
		return more
	}
	more[Stored] -= collection.rates.bytes(collection.used)
	if at == o.Path {
		if collection.rates = (indexRates{}); times > 0 {
			collection.rates = ratesOf(o.Data)
		}
	}
	more[Stored] += collection.rates.bytes(collection.used.plus(more, 1))
	collection.used = collection.used.plus(more, 1)
	collection.changes++
	return more
}
