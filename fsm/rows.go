package fsm

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// The encodings of references, notifiers and members.

const rowFormat byte = 1

const (
	refFieldPath         protowire.Number = 1
	refFieldRevision     protowire.Number = 2
	refFieldLastModified protowire.Number = 3
	refFieldDeleted      protowire.Number = 4
)

func (ref *Ref) append(b []byte) []byte {
	b = appendString(b, refFieldPath, string(ref.Path))
	b = appendUint(b, refFieldRevision, uint64(ref.Revision))
	b = appendUint(b, refFieldLastModified, protowire.EncodeZigZag(int64(ref.LastModified)))
	return appendFlag(b, refFieldDeleted, ref.Deleted)
}

func decodeRef(v []byte) (Ref, error) {
	var ref Ref
	err := EachField(v, func(num protowire.Number, b []byte, n uint64) error {
		switch num {
		case refFieldPath:
			ref.Path = Path(b)
		case refFieldRevision:
			ref.Revision = Revision(n)
		case refFieldLastModified:
			ref.LastModified = Timestamp(protowire.DecodeZigZag(n))
		case refFieldDeleted:
			ref.Deleted = n != 0
		default:
			return unknownField("ref", num)
		}
		return nil
	})
	return ref, err
}

const (
	notFieldHash      protowire.Number = 1
	notFieldStart     protowire.Number = 2
	notFieldCursor    protowire.Number = 3
	notFieldPartition protowire.Number = 4
)

func encodeNotifier(n *Notifier) []byte {
	b := appendBytes([]byte{rowFormat}, notFieldHash, n.Hash)
	b = appendUint(b, notFieldStart, uint64(n.Start))
	b = appendUint(b, notFieldCursor, uint64(n.Cursor))
	for _, l := range n.Partitions {
		b = appendBytes(b, notFieldPartition, encodePartition(l))
	}
	return b
}

func decodeNotifier(v []byte, n *Notifier) error {
	if len(v) == 0 || v[0] != rowFormat {
		return formatError("notifier", v)
	}
	return EachField(v[1:], func(num protowire.Number, b []byte, u uint64) error {
		switch num {
		case notFieldHash:
			n.Hash = b
		case notFieldStart:
			n.Start = Revision(u)
		case notFieldCursor:
			n.Cursor = Revision(u)
		case notFieldPartition:
			l, err := decodePartition(b)
			n.Partitions = append(n.Partitions, l)
			return err
		default:
			return unknownField("notifier", num)
		}
		return nil
	})
}

const (
	memFieldMember protowire.Number = 1
	memFieldSince  protowire.Number = 2 // of the member before it
)

func encodeMembers(members []membership) []byte {
	b := []byte{rowFormat}
	for _, m := range members {
		b = appendUint(appendString(b, memFieldMember, m.member), memFieldSince, uint64(m.since))
	}
	return b
}

func decodeMembers(v []byte) ([]membership, error) {
	if len(v) == 0 || v[0] != rowFormat {
		return nil, formatError("members", v)
	}
	var members []membership
	err := EachField(v[1:], func(num protowire.Number, b []byte, n uint64) error {
		switch {
		case num == memFieldMember:
			members = append(members, membership{member: string(b)})
		case num == memFieldSince && len(members) > 0:
			members[len(members)-1].since = Revision(n)
		default:
			return unknownField("members", num)
		}
		return nil
	})
	return members, err
}

func decodeNumber(v []byte) (uint64, error) {
	if len(v) != 8 {
		return 0, fmt.Errorf("%w: number of %d bytes", ErrCorrupt, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}
