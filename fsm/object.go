package fsm

import (
	"slices"
	"sort"

	"google.golang.org/protobuf/encoding/protowire"

	"quinto/fsm/canon"
)

// Revision counts changed objects in the order of the log, over the whole store. It defines the
// order of changes. It is the value of the Quinto-Revision header, and feeds resume from one. 0
// means "none" or "absent".
type Revision uint64

// Timestamp is a time in milliseconds since 1970, as Kinto uses it: the ETag of an object or a
// list. It rises strictly within a list. It may be ahead of the clock, and a client may set one
// in the past.
type Timestamp int64

// Object is one row of a list: a bucket, group, collection, record, or an object of a kind that
// a plugin adds.
type Object struct {
	Path         Path
	Revision     Revision  // of the write that made this version
	LastModified Timestamp // ms; see Timestamp
	Deleted      bool      // a tombstone: no data, no permissions
	Data         []byte    // canonical JSON object without id and last_modified; never modified in place
	ACL          ACL       // the object's own permissions
	Members      []string  // of a group: principals that get Path as one of their principals
	Origin       Origin    // of an import that wrote this version; zero: a client did
	grantsAt     Revision  // revision under which its grant rows are; 0: its own. See grantKey
	usual        bool      // it has no grant rows of its own. See usualGrants
	Of           *Ref      // not nil: this is a system row. Only that of OpAppendHistory refers to something; other Refs are zero
	above        []Ref     // of an entry: objects whose readers may read it too. See Op.Above
	held         int64     // of an entry: the bytes of the versions that it holds, if usage was counted then
	erased       bool      // of a version: a purge has taken its data
}

// Origin says where an imported object or tombstone comes from. Any other write removes it
// (docs/adr/0045-imported-objects-keep-their-origin.md).
type Origin struct {
	Source  uint64 // stands for a server or a database
	Version uint64 // changes with the object in the source; 0: the source does not tell
}

// append appends o as two fields, unless it is zero.
func (o Origin) append(b []byte, source, version protowire.Number) []byte {
	if o == (Origin{}) {
		return b
	}
	return appendUint(appendUint(b, source, o.Source), version, o.Version)
}

// Exists reports whether o is a live object (neither absent nor a tombstone).
func (o *Object) Exists() bool { return o.Revision != 0 && !o.Deleted }

// ACL is the permissions of one object, in canonical encoding: names are sorted, principals are
// sorted and unique. nil means no permissions.
type ACL []byte

const (
	aclFieldPermission protowire.Number = 1 // nested: 1 name, 2 repeated principal
	aclFieldName       protowire.Number = 1
	aclFieldPrincipal  protowire.Number = 2
)

// NewACL encodes permissions. It leaves out names without principals, because for Kinto an
// empty permission is the same as an absent one.
func NewACL(permissions map[string][]string) ACL {
	names := make([]string, 0, len(permissions))
	for name, principals := range permissions {
		if len(principals) > 0 {
			names = append(names, name)
		}
	}
	sort.Strings(names)
	var acl ACL
	for _, name := range names {
		entry := appendString(nil, aclFieldName, name)
		for _, p := range sortedUnique(permissions[name]) {
			entry = appendString(entry, aclFieldPrincipal, p)
		}
		acl = appendBytes(acl, aclFieldPermission, entry)
	}
	return acl
}

// OwnACL returns the permissions that Kinto gives to what a user creates: he can write it.
func OwnACL(user string) ACL {
	return AppendNested(make([]byte, 0, len(user)+16), aclFieldPermission, func(b []byte) []byte {
		return appendString(appendString(b, aclFieldName, "write"), aclFieldPrincipal, user)
	})
}

// Each calls f for every (permission, principal) until f returns false.
func (a ACL) Each(f func(permission, principal []byte) bool) {
	more := true
	_ = EachField(a, func(_ protowire.Number, entry []byte, _ uint64) error {
		var name []byte
		err := EachField(entry, func(num protowire.Number, v []byte, _ uint64) error {
			if num == aclFieldName {
				name = v
			} else if more = f(name, v); !more {
				return errStop
			}
			return nil
		})
		if !more {
			return errStop
		}
		return err
	})
}

// Map decodes a into a new map from permissions to principals.
func (a ACL) Map() map[string][]string {
	m := make(map[string][]string, 2)
	a.Each(func(permission, principal []byte) bool {
		m[string(permission)] = append(m[string(permission)], string(principal))
		return true
	})
	return m
}

// Grants reports whether a gives one of the permissions to one of the principals.
func (a ACL) Grants(principals map[string]bool, permissions ...string) bool {
	found := false
	a.Each(func(name, principal []byte) bool {
		found = principals[string(principal)] && slices.Contains(permissions, string(name))
		return !found
	})
	return found
}

func sortedUnique(in []string) []string {
	out := append([]string(nil), in...)
	sort.Strings(out)
	n := 0
	for i, s := range out {
		if i == 0 || s != out[n-1] {
			out[n] = s
			n++
		}
	}
	return out[:n]
}

// The value of an object row. The list, the time and the id are in its key.
const (
	objectFormat byte = 1

	objFieldRevision protowire.Number = 1
	objFieldDeleted  protowire.Number = 2
	objFieldData     protowire.Number = 3
	objFieldACL      protowire.Number = 4
	objFieldMember   protowire.Number = 5
	objFieldOf       protowire.Number = 6
	objFieldGrantsAt protowire.Number = 7
	objFieldAbove    protowire.Number = 8
	objFieldHeld     protowire.Number = 9
	objFieldErased   protowire.Number = 10
	objFieldSource   protowire.Number = 11
	objFieldVersion  protowire.Number = 12
	objFieldUsual    protowire.Number = 13
)

func encodeObject(o *Object) []byte {
	return appendObject(make([]byte, 0, len(o.Data)+len(o.ACL)+32), o)
}

func appendObject(b []byte, o *Object) []byte {
	b = append(b, objectFormat)
	b = appendUint(b, objFieldRevision, uint64(o.Revision))
	if o.Deleted {
		b = appendUint(b, objFieldDeleted, 1)
	}
	if o.Data != nil {
		b = appendBytes(b, objFieldData, o.Data)
	}
	if len(o.ACL) > 0 {
		b = appendBytes(b, objFieldACL, o.ACL)
	}
	for _, m := range o.Members {
		b = appendString(b, objFieldMember, m)
	}
	if o.Of != nil {
		b = AppendNested(b, objFieldOf, o.Of.append)
	}
	if o.grantsAt != 0 {
		b = appendUint(b, objFieldGrantsAt, uint64(o.grantsAt))
	}
	for i := range o.above {
		b = AppendNested(b, objFieldAbove, o.above[i].append)
	}
	if o.held != 0 {
		b = appendUint(b, objFieldHeld, uint64(o.held))
	}
	return o.Origin.append(appendFlag(appendFlag(b, objFieldUsual, o.usual), objFieldErased, o.erased), objFieldSource, objFieldVersion)
}

// decodeObject fills o from v. Data and ACL point into v, so the caller must not reuse v.
func decodeObject(v []byte, o *Object) error {
	if len(v) == 0 || v[0] != objectFormat {
		return formatError("object", v)
	}
	return EachField(v[1:], func(num protowire.Number, b []byte, n uint64) error {
		switch num {
		case objFieldRevision:
			o.Revision = Revision(n)
		case objFieldDeleted:
			o.Deleted = n != 0
		case objFieldData:
			o.Data = b
		case objFieldACL:
			o.ACL = b
		case objFieldMember:
			o.Members = append(o.Members, string(b))
		case objFieldOf:
			of, err := decodeRef(b)
			o.Of = &of
			return err
		case objFieldGrantsAt:
			o.grantsAt = Revision(n)
		case objFieldHeld:
			o.held = int64(n)
		case objFieldErased:
			o.erased = n != 0
		case objFieldUsual:
			o.usual = n != 0
		case objFieldSource:
			o.Origin.Source = n
		case objFieldVersion:
			o.Origin.Version = n
		case objFieldAbove:
			r, err := decodeRef(b)
			o.above = append(o.above, r)
			return err
		default:
			return unknownField("object", num)
		}
		return nil
	})
}

// AppendJSON appends a as Kinto shows it: a JSON object with a list of principals for each
// permission, in canonical order.
func (a ACL) AppendJSON(b []byte) []byte {
	b = append(b, '{')
	last := ""
	a.Each(func(permission, principal []byte) bool {
		switch {
		case last == string(permission):
			b = append(b, ',')
		case last != "":
			b = append(b, "],"...)
			fallthrough
		default:
			last = string(permission)
			b = append(canon.AppendString(b, last), ":["...)
		}
		b = canon.AppendString(b, string(principal))
		return true
	})
	if last != "" {
		b = append(b, ']')
	}
	return append(b, '}')
}

// ListInfo is what the store knows about a list.
type ListInfo struct {
	Timestamp  Timestamp // ETag of the list; 0 when the list was never touched
	Revision   Revision  // of the last change in the list
	Count      int64     // live objects
	Tombstones int64     // that are kept
	Floor      Timestamp // tombstones up to this time were purged; 0: none
	begun      Revision  // revision that created the list, and so its number in keys
	entries    int64     // of the live objects, those that OpAppendHistory has written
	usual      usualGrants
}

const (
	listFormat byte = 1

	listFieldTimestamp  protowire.Number = 1
	listFieldRevision   protowire.Number = 2
	listFieldCount      protowire.Number = 3
	listFieldTombstones protowire.Number = 4
	listFieldFloor      protowire.Number = 5
	listFieldBegun      protowire.Number = 6
	listFieldEntries    protowire.Number = 7
	listFieldUsualACL   protowire.Number = 8
	listFieldUsualCount protowire.Number = 9
	listFieldUsualFrom  protowire.Number = 10
	listFieldUsualTo    protowire.Number = 11
)

func encodeList(l *ListInfo) []byte {
	b := append(make([]byte, 0, 72+len(l.usual.acl)), listFormat)
	b = appendUint(b, listFieldTimestamp, protowire.EncodeZigZag(int64(l.Timestamp)))
	b = appendUint(b, listFieldRevision, uint64(l.Revision))
	b = appendUint(b, listFieldCount, uint64(l.Count))
	b = appendUint(b, listFieldTombstones, uint64(l.Tombstones))
	b = appendUint(b, listFieldFloor, protowire.EncodeZigZag(int64(l.Floor)))
	if l.begun != 0 {
		b = appendUint(b, listFieldBegun, uint64(l.begun))
	}
	if l.entries != 0 {
		b = appendUint(b, listFieldEntries, uint64(l.entries))
	}
	if u := &l.usual; u.acl != "" {
		b = appendUint(appendString(b, listFieldUsualACL, u.acl), listFieldUsualCount, uint64(u.count))
		b = appendSigned(appendSigned(b, listFieldUsualFrom, u.from), listFieldUsualTo, u.to)
	}
	return b
}

func decodeList(v []byte, l *ListInfo) error {
	if len(v) == 0 || v[0] != listFormat {
		return formatError("list", v)
	}
	return EachField(v[1:], func(num protowire.Number, b []byte, n uint64) error {
		switch num {
		case listFieldTimestamp:
			l.Timestamp = Timestamp(protowire.DecodeZigZag(n))
		case listFieldRevision:
			l.Revision = Revision(n)
		case listFieldCount:
			l.Count = int64(n)
		case listFieldTombstones:
			l.Tombstones = int64(n)
		case listFieldFloor:
			l.Floor = Timestamp(protowire.DecodeZigZag(n))
		case listFieldBegun:
			l.begun = Revision(n)
		case listFieldEntries:
			l.entries = int64(n)
		case listFieldUsualACL:
			l.usual.acl = string(b)
		case listFieldUsualCount:
			l.usual.count = int64(n)
		case listFieldUsualFrom:
			l.usual.from = signed(n)
		case listFieldUsualTo:
			l.usual.to = signed(n)
		default:
			return unknownField("list", num)
		}
		return nil
	})
}
