package fsm

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// A log entry consists of a format byte, a type byte, the payload, and the CRC-32C of all
// these.
const (
	entryFormat    byte = 1
	entryTypeGroup byte = 1
	entryOverhead       = 2 + 4

	groupFieldCluster protowire.Number = 1
	groupFieldTxn     protowire.Number = 2

	txnFieldRequestID   protowire.Number = 1
	txnFieldRequestHash protowire.Number = 2
	txnFieldUserID      protowire.Number = 3
	txnFieldNow         protowire.Number = 4
	txnFieldCompare     protowire.Number = 5
	txnFieldOp          protowire.Number = 6
	txnFieldReply       protowire.Number = 7
	txnFieldQuiet       protowire.Number = 8
	txnFieldReadAt      protowire.Number = 9
	txnFieldAlias       protowire.Number = 10
	txnFieldTerm        protowire.Number = 11

	cmpFieldKind     protowire.Number = 1
	cmpFieldKey      protowire.Number = 2
	cmpFieldRevision protowire.Number = 3

	opFieldType       protowire.Number = 1
	opFieldPath       protowire.Number = 2
	opFieldData       protowire.Number = 3
	opFieldACL        protowire.Number = 4
	opFieldMember     protowire.Number = 5
	opFieldTime       protowire.Number = 6 // HasTime is set if it is there
	opFieldExact      protowire.Number = 7
	opFieldIfAbsent   protowire.Number = 8
	opFieldName       protowire.Number = 10
	opFieldValue      protowire.Number = 11
	opFieldRevision   protowire.Number = 12
	opFieldLevel      protowire.Number = 13
	opFieldPartition  protowire.Number = 14
	opFieldFresh      protowire.Number = 16
	opFieldAbove      protowire.Number = 17
	opFieldUserID     protowire.Number = 18 // HasUser is set if it is there
	opFieldSource     protowire.Number = 19
	opFieldVersion    protowire.Number = 20
	opFieldShared     protowire.Number = 21 // before opFieldPath: bytes of the path that are as in the last one
	opFieldSameData   protowire.Number = 22 // see earlierOps
	opFieldSameACL    protowire.Number = 23
	opFieldExpects    protowire.Number = 24 // the Revision of a CompareObject of its path
	opFieldAnnotation protowire.Number = 25

	partitionFieldKey      protowire.Number = 1
	partitionFieldRevision protowire.Number = 2
)

// EncodeGroup returns the log entry with txns, which EncodeTxn has encoded. The result shares
// no memory with them.
func EncodeGroup(clusterID string, txns [][]byte) []byte {
	size := entryOverhead + len(clusterID) + 8
	for _, t := range txns {
		size += len(t) + 8
	}
	b := append(make([]byte, 0, size), entryFormat, entryTypeGroup)
	b = appendString(b, groupFieldCluster, clusterID)
	for _, t := range txns {
		b = appendBytes(b, groupFieldTxn, t)
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// DecodeGroup reads a log entry. ErrUnknownType: the entry has a newer format, and the node
// must halt. ErrCorrupt: the checksum or the encoding is wrong. The result points into b.
func DecodeGroup(b []byte) (Group, error) {
	var g Group
	if len(b) < entryOverhead {
		return g, fmt.Errorf("%w: entry of %d bytes", ErrCorrupt, len(b))
	}
	if b[0] != entryFormat || b[1] != entryTypeGroup {
		return g, fmt.Errorf("%w: entry of format %d, type %d", ErrUnknownType, b[0], b[1])
	}
	body, sum := b[:len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
	if crc32.Checksum(body, castagnoli) != sum {
		return g, fmt.Errorf("%w: checksum of an entry", ErrCorrupt)
	}
	g.Txns = slices.Grow(g.Txns, min(countFields(body[2:], groupFieldTxn), MaxGroupTxns))
	err := EachField(body[2:], func(num protowire.Number, v []byte, _ uint64) error {
		switch num {
		case groupFieldCluster:
			g.ClusterID = string(v)
		case groupFieldTxn:
			t, err := DecodeTxn(v)
			if err != nil {
				return err
			}
			g.Txns = append(g.Txns, t)
		default:
			return unknownField("group", num)
		}
		return nil
	})
	return g, err
}

// EncodeTxn returns the encoding of t. It shares no memory with t.
func EncodeTxn(t *Txn) []byte {
	size := 160 + len(t.UserID) + len(t.Reply)
	for i := range t.Ops {
		size += t.Ops[i].room()
	}
	for i := range t.Compares {
		size += 24 + len(t.Compares[i].Key)
	}
	b, e := make([]byte, 0, size), make([]byte, 0, 128)
	b = appendSome(b, txnFieldRequestID, t.RequestID)
	b = appendSome(b, txnFieldRequestHash, t.RequestHash)
	b = appendSome(b, txnFieldAlias, t.RequestAlias)
	if t.UserID != "" {
		b = appendString(b, txnFieldUserID, t.UserID)
	}
	b = appendUint(b, txnFieldNow, protowire.EncodeZigZag(int64(t.Now)))
	rest, expects := t.splitCompares()
	for _, c := range rest {
		e = appendUint(e[:0], cmpFieldKind, uint64(c.Kind))
		e = appendString(e, cmpFieldKey, c.Key)
		e = appendUint(e, cmpFieldRevision, uint64(c.Revision))
		b = appendBytes(b, txnFieldCompare, e)
	}
	earlier := earlierOps{user: t.UserID}
	for i := range t.Ops {
		b = AppendNested(b, txnFieldOp, func(b []byte) []byte {
			if b = t.Ops[i].append(b, &earlier); expects[i] != nil {
				b = appendUint(b, opFieldExpects, uint64(expects[i].Revision))
			}
			return b
		})
	}
	if len(t.Reply) > 0 {
		b = appendBytes(b, txnFieldReply, t.Reply)
	}
	if t.ReadAt != 0 {
		b = appendUint(b, txnFieldReadAt, uint64(t.ReadAt))
	}
	if t.Term != 0 {
		b = appendUint(b, txnFieldTerm, t.Term)
	}
	return appendFlag(b, txnFieldQuiet, t.Quiet)
}

// room is roughly the size of o's encoding, in bytes.
func (o *Op) room() int {
	return 64 + len(o.Data) + len(o.ACL) + len(o.Path) + len(o.Value) + len(o.UserID) + len(o.Annotation)
}

func (o *Op) append(b []byte, earlier *earlierOps) []byte {
	b = earlier.append(appendUint(b, opFieldType, uint64(o.Type)), o)
	for _, m := range o.Members {
		b = appendString(b, opFieldMember, m)
	}
	if o.HasTime {
		b = appendUint(b, opFieldTime, protowire.EncodeZigZag(int64(o.LastModified)))
	}
	b = appendFlag(b, opFieldExact, o.Exact)
	b = appendFlag(b, opFieldIfAbsent, o.IfAbsent)
	if o.Name != "" {
		b = appendString(b, opFieldName, o.Name)
	}
	if o.Value != nil {
		b = appendBytes(b, opFieldValue, o.Value)
	}
	if o.Revision != 0 {
		b = appendUint(b, opFieldRevision, uint64(o.Revision))
	}
	if o.Level != 0 {
		b = appendUint(b, opFieldLevel, uint64(o.Level))
	}
	for _, l := range o.Partitions {
		b = appendBytes(b, opFieldPartition, encodePartition(l))
	}
	if o.HasUser {
		b = appendString(b, opFieldUserID, o.UserID)
	}
	b = o.Origin.append(appendSome(b, opFieldAnnotation, o.Annotation), opFieldSource, opFieldVersion)
	return appendFlag(appendFlag(b, opFieldFresh, o.Fresh), opFieldAbove, o.Above)
}

func encodePartition(l Partition) []byte {
	return appendUint(appendString(nil, partitionFieldKey, l.Key), partitionFieldRevision, uint64(l.Revision))
}

func decodePartition(b []byte) (Partition, error) {
	var l Partition
	err := EachField(b, func(num protowire.Number, v []byte, n uint64) error {
		switch num {
		case partitionFieldKey:
			l.Key = string(v)
		case partitionFieldRevision:
			l.Revision = Revision(n)
		default:
			return unknownField("partition", num)
		}
		return nil
	})
	return l, err
}

func appendFlag(b []byte, num protowire.Number, set bool) []byte {
	if !set {
		return b
	}
	return appendUint(b, num, 1)
}

// DecodeTxn reads what EncodeTxn wrote, and checks types, paths and limits. Apply can apply
// whatever it accepts. The result points into b. Errors are ErrCorrupt, ErrUnknownType and
// ErrBadPath.
func DecodeTxn(b []byte) (Txn, error) {
	var t Txn
	t.Ops = slices.Grow(t.Ops, min(countFields(b, txnFieldOp), MaxOps))
	var earlier earlierOps
	err := EachField(b, func(num protowire.Number, v []byte, n uint64) error {
		switch num {
		case txnFieldRequestID:
			t.RequestID = v
		case txnFieldRequestHash:
			t.RequestHash = v
		case txnFieldAlias:
			t.RequestAlias = v
		case txnFieldUserID:
			t.UserID = string(v)
			earlier.user = t.UserID
		case txnFieldNow:
			t.Now = Timestamp(protowire.DecodeZigZag(n))
		case txnFieldCompare:
			c, err := decodeCompare(v)
			t.addCompare(c)
			return err
		case txnFieldOp:
			return t.decodeOp(v, &earlier)
		case txnFieldReply:
			t.Reply = v
		case txnFieldQuiet:
			t.Quiet = n != 0
		case txnFieldReadAt:
			t.ReadAt = Revision(n)
		case txnFieldTerm:
			t.Term = n
		default:
			return unknownField("txn", num)
		}
		return nil
	})
	if err == nil && (max(len(t.RequestID), len(t.RequestHash), len(t.RequestAlias)) > MaxRequestIDBytes ||
		len(t.Ops) > MaxOps || len(t.Compares) > MaxCompares) {
		err = fmt.Errorf("%w: a txn beyond its limits", ErrCorrupt)
	}
	return t, err
}

func decodeCompare(b []byte) (Compare, error) {
	var c Compare
	err := EachField(b, func(num protowire.Number, v []byte, n uint64) error {
		switch num {
		case cmpFieldKind:
			c.Kind = CompareKind(n)
			if n < uint64(CompareObject) || n > uint64(CompareIndexed) {
				return fmt.Errorf("%w: compare %d", ErrUnknownType, n)
			}
		case cmpFieldKey:
			c.Key = string(v)
		case cmpFieldRevision:
			c.Revision = Revision(n)
		default:
			return unknownField("compare", num)
		}
		return nil
	})
	if err == nil {
		err = checkCompare(c)
	}
	return c, err
}

func checkCompare(c Compare) error {
	switch c.Kind {
	case CompareObject:
		return Path(c.Key).CheckObject()
	case CompareList:
		return Path(c.Key).CheckList()
	case CompareBytes, CompareItems, CompareBuckets, CompareUsage, CompareStored, CompareIndexed:
		return checkPrincipal(c.Key)
	default:
		return fmt.Errorf("%w: compare %d", ErrUnknownType, c.Kind)
	}
}

// addCompare adds a compare while t is decoded. Most operations have one.
func (t *Txn) addCompare(c Compare) {
	if t.Compares == nil {
		t.Compares = make([]Compare, 0, cap(t.Ops)+4)
	}
	t.Compares = append(t.Compares, c)
}

// decodeOp adds an operation to t, and the compare that it carries.
func (t *Txn) decodeOp(b []byte, earlier *earlierOps) error {
	t.Ops = append(t.Ops, Op{})
	o := &t.Ops[len(t.Ops)-1]
	err := EachField(b, func(num protowire.Number, v []byte, n uint64) error {
		switch num {
		case opFieldType:
			o.Type = OpType(n)
			if n > 255 {
				return fmt.Errorf("%w: op %d", ErrUnknownType, n)
			}
		case opFieldPath:
			o.Path = Path(string(o.Path) + string(v))
		case opFieldShared, opFieldSameData, opFieldSameACL:
			return earlier.decode(o, num, n)
		case opFieldExpects:
			t.addCompare(Compare{CompareObject, string(o.Path), Revision(n)})
			return o.Path.CheckObject()
		case opFieldData:
			o.Data = v
		case opFieldACL:
			o.ACL = v
		case opFieldMember:
			o.Members = append(o.Members, string(v))
		case opFieldTime:
			o.LastModified, o.HasTime = Timestamp(protowire.DecodeZigZag(n)), true
		case opFieldExact:
			o.Exact = n != 0
		case opFieldIfAbsent:
			o.IfAbsent = n != 0
		default:
			return decodeOpRest(o, num, v, n)
		}
		return nil
	})
	if earlier.note(o); err == nil {
		err = checkOp(o)
	}
	return err
}

func decodeOpRest(o *Op, num protowire.Number, v []byte, n uint64) error {
	switch num {
	case opFieldName:
		o.Name = string(v)
	case opFieldValue:
		o.Value = v
	case opFieldRevision:
		o.Revision = Revision(n)
	case opFieldLevel:
		o.Level = uint32(n)
		if n > 1<<31 {
			return fmt.Errorf("%w: feature level %d", ErrCorrupt, n)
		}
	case opFieldPartition:
		l, err := decodePartition(v)
		o.Partitions = append(o.Partitions, l)
		return err
	case opFieldFresh:
		o.Fresh = n != 0
	case opFieldAbove:
		o.Above = n != 0
	case opFieldSource:
		o.Origin.Source = n
	case opFieldVersion:
		o.Origin.Version = n
	case opFieldAnnotation:
		o.Annotation = string(v)
	case opFieldUserID:
		o.UserID, o.HasUser = string(v), true
	default:
		return unknownField("op", num)
	}
	return nil
}

// MaxNameBytes bounds principals and the names of notifiers, settings and partitions, in bytes.
const MaxNameBytes = 4096

// checkOp accepts only what Apply can apply to every state.
func checkOp(o *Op) error {
	if err := checkByID(o); err != nil {
		return err
	}
	switch o.Type {
	case OpPut, OpPutTombstone, OpDelete, OpDeleteTree:
		if err := o.Path.CheckObject(); err != nil {
			return err
		}
		if o.Type == OpPut && o.Name != "" && (o.Path.List() != "/buckets" || o.Name[0] == '/') {
			return fmt.Errorf("%w: %q as the creator of %q", ErrCorrupt, o.Name, o.Path)
		}
		return checkPut(o)
	case OpPurgeTombstones:
		if !o.HasTime {
			return fmt.Errorf("%w: a purge without a cutoff", ErrCorrupt)
		}
		return o.Path.CheckList()
	case OpPutSystemRow:
		return checkSystemRow(o)
	case OpAppendHistory:
		return checkAppendHistory(o)
	case OpDropSystemRows:
		for _, id := range o.Members {
			if err := o.Path.Child(id).CheckObject(); err != nil || strings.Contains(id, "/") {
				return fmt.Errorf("%w: drop %q from list %q", ErrBadPath, id, o.Path)
			}
		}
		return o.Path.CheckList()
	case OpSetListTimestamp:
		return o.Path.CheckList()
	case OpTrimHistory, OpDropTombstone:
		return o.Path.CheckObject()
	case OpTrimEvents, OpBeginEpoch, OpSweep, OpCountUsage:
		return nil
	case OpErase, OpPurgeErased:
		return checkErase(o)
	case OpSetFeatureLevel:
		if o.Level > FeatureCurrent { // this program is too old: it does not know the rules of that level
			return fmt.Errorf("%w: feature level %d, this program knows %d", ErrUnknownType, o.Level, FeatureCurrent)
		}
		return nil
	case OpTest:
		if FeatureCurrent < FeatureLevelTest {
			return fmt.Errorf("%w: op %d", ErrUnknownType, o.Type)
		}
		return nil
	case OpFlush:
		return checkFlush(o)
	case OpRegisterNotifier, OpForgetNotifier, OpAdvanceCursor, OpSetSetting:
		if o.Name == "" || len(o.Name) > MaxNameBytes {
			return fmt.Errorf("%w: name of %d bytes", ErrCorrupt, len(o.Name))
		}
		return nil
	default:
		return fmt.Errorf("%w: op %d", ErrUnknownType, o.Type)
	}
}

// MaxFlushPrefixes bounds the prefixes of settings that one flush deletes.
const MaxFlushPrefixes = 16

// checkFlush refuses an empty prefix, which would also delete the cluster's own settings.
func checkFlush(o *Op) error {
	if len(o.Members) > MaxFlushPrefixes {
		return fmt.Errorf("%w: a flush with %d prefixes", ErrCorrupt, len(o.Members))
	}
	for _, p := range o.Members {
		if p == "" || len(p) > MaxNameBytes {
			return fmt.Errorf("%w: a flush with a prefix of %d bytes", ErrCorrupt, len(p))
		}
	}
	return nil
}

func checkPut(o *Op) error {
	for _, m := range o.Members {
		if err := checkPrincipal(m); err != nil {
			return err
		}
	}
	return EachField(o.ACL, func(num protowire.Number, v []byte, _ uint64) error {
		if num != aclFieldPermission || v == nil {
			return unknownField("acl", num)
		}
		return EachField(v, func(num protowire.Number, v []byte, _ uint64) error {
			if num > aclFieldPrincipal || v == nil {
				return unknownField("acl entry", num)
			}
			return nil
		})
	})
}

func checkPrincipal(p string) error {
	if !validPrincipal(p) {
		return fmt.Errorf("%w: a principal of %d bytes, or with a NUL", ErrCorrupt, len(p))
	}
	return nil
}

func validPrincipal(p string) bool {
	return len(p) <= MaxNameBytes && strings.IndexByte(p, 0) < 0
}
