package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// meta is the row that says how far the state is. Every batch writes it, so it always agrees
// with the rest.
type meta struct {
	ClusterID    string
	Revision     Revision
	FeatureLevel uint32
	EventFloor   Revision          // events up to this one are trimmed
	EventCount   uint64            // events that are kept
	Clock        Timestamp         // highest Now of any Txn: the clock for windows and deadlines
	JournalFloor Revision          // the rows of the journal up to this one are deleted
	RequestFloor Revision          // of the last request among them
	RequestCount uint64            // requests that were ever remembered
	RequestBytes uint64            // of all rows that the journal has ever had
	BodyBytes    uint64            // of all events so far: the old or the new body of each, whichever is larger
	Trees        uint64            // rows in spaceTree
	MemberFloor  Revision          // of the last cascade that deleted groups, or of the last trimmed change of one
	UsageTo      string            // objects below this key are counted in spaceUsage; "": nothing is counted
	Erased       Revision          // of the latest erasure
	Purged       Revision          // the erasures up to this one have no marks any more
	PurgedEvent  Revision          // see View.PurgedEvent
	EpochBegan   Timestamp         // At of the newest Epoch; 0: there is none
	StateHash    [sha256.Size]byte // rolling: over every applied transaction and its result
	Index        uint64            // of the last applied entry: differs between nodes, and is not in the hash
	Term         uint64            // of that entry
}

// eventBytes is a running total of what events keep on the disk, or would once their objects are gone.
func (m *meta) eventBytes() uint64 { return m.RequestBytes + m.BodyBytes }

const (
	metaFormat byte = 3

	metaFieldCluster      protowire.Number = 1
	metaFieldRevision     protowire.Number = 2
	metaFieldLevel        protowire.Number = 3
	metaFieldEventFloor   protowire.Number = 4
	metaFieldEventCount   protowire.Number = 5
	metaFieldClock        protowire.Number = 6
	metaFieldRequestFloor protowire.Number = 7
	metaFieldRequestCount protowire.Number = 8
	metaFieldRequestBytes protowire.Number = 9
	metaFieldStateHash    protowire.Number = 10
	metaFieldMemberFloor  protowire.Number = 11
	metaFieldUsage        protowire.Number = 12
	metaFieldErased       protowire.Number = 14
	metaFieldPurged       protowire.Number = 15
	metaFieldEpochBegan   protowire.Number = 16
	metaFieldPurgedEvent  protowire.Number = 17
	metaFieldJournalFloor protowire.Number = 18
	metaFieldTrees        protowire.Number = 19
	metaFieldBodyBytes    protowire.Number = 20
)

func encodeMeta(m *meta) []byte {
	b := append(make([]byte, 0, 128), metaFormat)
	b = appendString(b, metaFieldCluster, m.ClusterID)
	b = appendUint(b, metaFieldRevision, uint64(m.Revision))
	b = appendUint(b, metaFieldLevel, uint64(m.FeatureLevel))
	b = appendUint(b, metaFieldEventFloor, uint64(m.EventFloor))
	b = appendUint(b, metaFieldEventCount, m.EventCount)
	b = appendUint(b, metaFieldClock, protowire.EncodeZigZag(int64(m.Clock)))
	b = appendUint(b, metaFieldRequestFloor, uint64(m.RequestFloor))
	b = appendUint(b, metaFieldRequestCount, m.RequestCount)
	b = appendUint(b, metaFieldRequestBytes, m.RequestBytes)
	b = appendBytes(b, metaFieldStateHash, m.StateHash[:])
	b = appendUint(appendUint(b, metaFieldJournalFloor, uint64(m.JournalFloor)), metaFieldTrees, m.Trees)
	b = appendUint(b, metaFieldBodyBytes, m.BodyBytes)
	if m.MemberFloor != 0 {
		b = appendUint(b, metaFieldMemberFloor, uint64(m.MemberFloor))
	}
	if m.UsageTo != "" {
		b = appendString(b, metaFieldUsage, m.UsageTo)
	}
	if m.Erased != 0 {
		b = appendUint(appendUint(b, metaFieldErased, uint64(m.Erased)), metaFieldPurged, uint64(m.Purged))
	}
	if m.EpochBegan != 0 {
		b = appendUint(b, metaFieldEpochBegan, protowire.EncodeZigZag(int64(m.EpochBegan)))
	}
	if m.PurgedEvent != 0 {
		b = appendUint(b, metaFieldPurgedEvent, uint64(m.PurgedEvent))
	}
	return b
}

func decodeMeta(v []byte, m *meta) error {
	if len(v) == 0 || v[0] != metaFormat {
		return formatError("meta row", v)
	}
	return EachField(v[1:], func(num protowire.Number, b []byte, n uint64) error {
		switch num {
		case metaFieldCluster:
			m.ClusterID = string(b)
		case metaFieldRevision:
			m.Revision = Revision(n)
		case metaFieldLevel:
			m.FeatureLevel = uint32(n)
		case metaFieldEventFloor:
			m.EventFloor = Revision(n)
		case metaFieldEventCount:
			m.EventCount = n
		case metaFieldClock:
			m.Clock = Timestamp(protowire.DecodeZigZag(n))
		case metaFieldJournalFloor:
			m.JournalFloor = Revision(n)
		case metaFieldRequestFloor:
			m.RequestFloor = Revision(n)
		case metaFieldRequestCount:
			m.RequestCount = n
		case metaFieldTrees:
			m.Trees = n
		case metaFieldRequestBytes:
			m.RequestBytes = n
		case metaFieldBodyBytes:
			m.BodyBytes = n
		case metaFieldStateHash:
			if copy(m.StateHash[:], b) != len(m.StateHash) {
				return fmt.Errorf("%w: state hash", ErrCorrupt)
			}
		case metaFieldMemberFloor:
			m.MemberFloor = Revision(n)
		case metaFieldUsage:
			m.UsageTo = string(b)
		case metaFieldErased:
			m.Erased = Revision(n)
		case metaFieldPurged:
			m.Purged = Revision(n)
		case metaFieldPurgedEvent:
			m.PurgedEvent = Revision(n)
		case metaFieldEpochBegan:
			m.EpochBegan = Timestamp(protowire.DecodeZigZag(n))
		default:
			return unknownField("meta row", num)
		}
		return nil
	})
}

// entryKey holds the index and term of the last applied entry. Other nodes may have other
// values, so it is in the space that the state hash leaves out.
func entryKey() []byte { return []byte("\x00entry") }

func encodeEntry(index, term uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, index), term)
}
