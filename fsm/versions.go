package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// A body is stored once. While its object is live, it is in its list. When it is replaced or deleted,
// it becomes a version, under its revision. The version is deleted with the events that can refer to
// it, unless a history holds it (docs/adr/0003-each-body-once.md).

// version identifies a body.
type version struct {
	path Path
	at   Revision
}

// encodeVersion returns the row of a version: what the key of the object said, and its row.
func encodeVersion(p Path, t Timestamp, object []byte) []byte {
	b := appendTime(append(make([]byte, 0, 1+8+4+len(p)+len(object)), rowFormat), t)
	return append(protowire.AppendString(b, string(p)), object...)
}

func decodeVersion(v []byte, o *Object) error {
	if len(v) < 1+8 || v[0] != rowFormat {
		return formatError("version", v)
	}
	p, n := protowire.ConsumeBytes(v[1+8:])
	if n < 0 {
		return fmt.Errorf("%w: the path of a version", ErrCorrupt)
	}
	o.Path, o.LastModified = Path(p), Timestamp(binary.BigEndian.Uint64(v[1:])^(1<<63))
	return decodeObject(v[1+8+n:], o)
}

// hold says which entries of a history need a version or tombstone. While that is in its list, its
// own entry is in its index row instead, so a create needs no hold.
type hold struct {
	entry entryRef // the one that records it
	above uint64   // how many refer to it for its readers; see Op.Above
	until Revision // events up to this one can refer to the version; 0: there is none
}

const (
	holdFieldEntry protowire.Number = 1
	holdFieldAbove protowire.Number = 2
	holdFieldUntil protowire.Number = 3
)

func encodeHold(h hold) []byte {
	b := append(make([]byte, 0, 32), rowFormat)
	if h.entry.exists {
		b = appendSigned(b, holdFieldEntry, h.entry.time)
	}
	return appendUint(appendUint(b, holdFieldAbove, h.above), holdFieldUntil, uint64(h.until))
}

func decodeHold(v []byte) (h hold, err error) {
	if len(v) == 0 || v[0] != rowFormat {
		return h, formatError("hold", v)
	}
	err = EachField(v[1:], func(num protowire.Number, _ []byte, n uint64) error {
		switch num {
		case holdFieldEntry:
			h.entry = entryRef{true, signed(n)}
		case holdFieldAbove:
			h.above = n
		case holdFieldUntil:
			h.until = Revision(n)
		default:
			return unknownField("hold", num)
		}
		return nil
	})
	return h, err
}

// readHold returns the hold of a version, which is zero if it has none.
func (a *applier) readHold(of version) (hold, error) {
	v, found, err := a.get(keyAt(spaceHold, of.path, of.at))
	if err != nil || !found {
		return hold{}, err
	}
	return decodeHold(v)
}

// writeHold replaces the hold of a version. Without entries the hold is deleted, and the version as
// soon as no event can refer to it.
func (a *applier) writeHold(of version, h hold) error {
	k := keyAt(spaceHold, of.path, of.at)
	switch {
	case h.entry.exists || h.above > 0:
		return a.set(k, encodeHold(h))
	case h.until > a.meta.EventFloor:
		a.free(of.at, h.until)
	case h.until != 0:
		return errors.Join(a.writes.delete(k), a.writes.delete(keyRevision(spaceVersion, of.at)))
	}
	return a.writes.delete(k)
}

// retire keeps what leaves its list for the events and the history. row is that of the object, or nil
// for a tombstone. until is the last revision whose event can refer to it.
func (a *applier) retire(p Path, at *indexRow, row []byte, until Revision) (err error) {
	var h hold
	of := version{p, at.Revision}
	if row != nil {
		if isParent(p) { // only parents are above anything
			h, err = a.readHold(of)
		}
		h.until = until
		err = errors.Join(err, a.set(keyRevision(spaceVersion, at.Revision), encodeVersion(p, at.LastModified, row)))
	}
	if h.entry = at.entry; h.entry.exists || h.above > 0 {
		return errors.Join(err, a.writeHold(of, h))
	}
	if row != nil {
		a.free(at.Revision, until)
	}
	return err
}

// version is Version without regard to erasures, which leave permissions and members.
func (v *View) version(p Path, r Revision) (Object, error) {
	if !p.IsObject() || r == 0 {
		return Object{Path: p}, fmt.Errorf("%w: %s at revision %d", ErrTrimmed, p, r)
	}
	at, err := v.index(p)
	if err != nil {
		return Object{Path: p}, err
	}
	if at.Revision != r {
		var o Object
		row, found, err := v.read(keyRevision(spaceVersion, r))
		if err == nil && found {
			err = decodeVersion(row, &o)
		}
		if err != nil || o.Path == p {
			return o, err
		}
		if at, err = findDeleted(v.source(), &v.meta, version{p, r}); err != nil {
			return Object{Path: p}, err
		}
	}
	if at.Revision != r {
		return Object{Path: p}, fmt.Errorf("%w: %s at revision %d", ErrTrimmed, p, r)
	}
	if o, ok := v.cache.of(p).get(p, r); ok {
		return o, nil
	}
	return v.object(p, &at)
}
