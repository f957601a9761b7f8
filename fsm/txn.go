package fsm

// Limits of one transaction. A transaction above one is refused with ErrTooLarge or an error of
// the decoder, so a leader cannot log an entry that other nodes refuse.
const (
	MaxTxnBytes       = 7 << 20 // one Txn, alone in its entry: a batch of 4 MiB with its escapes, or a list DELETE with its history
	MaxGroupBytes     = 512 << 10
	MaxGroupTxns      = 256
	MaxRequestIDBytes = 64
	MaxOps            = 24_000  // a list DELETE of storage_max_fetch_size with its history
	MaxCompares       = 100_000 // a list DELETE of accounts, with the private tables of each
)

// CompareKind says what a Compare looks at. Numbers are permanent.
type CompareKind uint8

// The kinds of Compare.
const (
	// CompareObject: the row at Key has Revision, tombstones included (0: no row at all).
	CompareObject CompareKind = 1
	// CompareList: the list at Key was last changed by Revision (0: never).
	CompareList CompareKind = 2
	// CompareBytes, CompareItems and CompareBuckets, in the order of the measures: the scope Key
	// contains at most Revision of them.
	CompareBytes   CompareKind = 4
	CompareItems   CompareKind = 5
	CompareBuckets CompareKind = 6
	// CompareUsage: the usage of the bucket or collection Key has changed Revision times.
	CompareUsage CompareKind = 7
	// CompareStored is like CompareBytes, for the measure Stored.
	CompareStored CompareKind = 8
	// CompareIndexed is like CompareBytes, for the sum of IndexUnit over the records.
	CompareIndexed CompareKind = 9
)

// Compare is one fact on which a transaction was decided. Apply refuses the transaction if it
// no longer holds.
type Compare struct {
	Kind     CompareKind
	Key      string
	Revision Revision
}

// OpType says what an Op does. Numbers are permanent: append new ones, and never reuse one.
type OpType uint8

// The operations of the log.
const (
	OpPut              OpType = 1  // create or replace an object
	OpPutTombstone     OpType = 2  // import: a tombstone with its exact time (HasTime)
	OpDelete           OpType = 3  // object → tombstone; nothing if there is no object
	OpDeleteTree       OpType = 4  // a cascade: object → tombstone, and everything under it is deleted; one revision
	OpSetListTimestamp OpType = 5  // raise (or, IfAbsent, create) a list's timestamp
	OpPurgeTombstones  OpType = 6  // delete a list's tombstones up to LastModified (HasTime)
	OpTrimEvents       OpType = 7  // delete events up to Revision, and versions that nothing needs any more
	OpRegisterNotifier OpType = 8  // Name, Value = hash of its filter; starts at the current revision
	OpForgetNotifier   OpType = 9  // Name
	OpAdvanceCursor    OpType = 10 // Name, Revision, Partitions
	OpSetFeatureLevel  OpType = 11 // Level; never lowered
	OpSetSetting       OpType = 12 // Name, Value (nil deletes)
	OpFlush            OpType = 13 // delete every object and list; one revision. Members: prefixes of settings to delete too
	OpPutSystemRow     OpType = 14 // create or replace a system row: an object without events and versions
	OpDropSystemRows   OpType = 15 // delete the entries of the list Path with the ids in Members, without tombstones
	OpBeginEpoch       OpType = 16 // revisions go on at the next multiple of EpochStep, which is also above Revision; those between belong to an epoch that was lost
	OpSweep            OpType = 17 // delete rows that cascades left, among SweepRows rows from the key Value on. With Exact it moves no body that only events need
	OpCountUsage       OpType = 18 // count what scopes contain from now on: see Usage
	OpErase            OpType = 19 // hide the past of the user Name, and of the deleted objects in Members. With Revision: only theirs, before it
	OpTrimHistory      OpType = 20 // delete the oldest entries while the user Name, or else the bucket Path, takes more than Revision bytes
	OpPurgeErased      OpType = 21 // remove what is hidden, among SweepRows rows from the key Value on. Without Value: the erasures up to Revision are purged
	OpDropTombstone    OpType = 22 // import: delete the tombstone at Path; nothing if there is none
	OpAppendHistory    OpType = 23 // add an entry about what the transaction has written at Path to its HistoryList; nothing if that has one, or there is nothing
)

// Op is one operation of a transaction. Its Type decides which fields count.
type Op struct {
	Type         OpType
	Path         Path
	Data         []byte    // OpPut, OpPutSystemRow, OpAppendHistory: canonical JSON object without id and last_modified
	ACL          ACL       // likewise
	Members      []string  // OpPut: sorted, unique; OpFlush, OpDropSystemRows and OpErase: see there
	LastModified Timestamp // with HasTime: the time a client asked for
	HasTime      bool
	Fresh        bool   // OpPut and OpPutSystemRow: there is nothing to replace, as with a new random UUID
	Exact        bool   // OpPut: keep LastModified even if it equals the list's (import); OpTrimEvents: also delete what remembered requests refer to
	IfAbsent     bool   // OpSetListTimestamp: only if the list has none
	Name         string // OpPut of a new bucket: the user who creates it
	Value        []byte
	Revision     Revision
	Level        uint32
	Partitions   []Partition
	// Above, of OpAppendHistory: whoever may read the objects that contain Path, as they are then, may
	// also read the entry.
	Above bool
	// UserID, with HasUser, replaces that of the transaction in the event: a part of a batch can have
	// credentials of its own. Empty: anonymous.
	UserID  string
	HasUser bool
	// Origin is stored with the object or tombstone that an import writes.
	Origin Origin
	// Annotation becomes that of the event, if the operation makes one.
	Annotation string
}

// UserOf returns the principal that wrote operation i.
func (t *Txn) UserOf(i int) string {
	if t.Ops[i].HasUser {
		return t.Ops[i].UserID
	}
	return t.UserID
}

// Partition is a collection whose deliveries are behind the cursor of its notifier. Its events up
// to Revision are delivered.
type Partition struct {
	Key      string
	Revision Revision
}

// Txn is the unit of atomicity, and what the log contains: what was read, what is written, by
// whom, and when.
type Txn struct {
	RequestID   []byte    // unique for each request; empty: the request is not remembered
	RequestHash []byte    // of method, path and body: the API refuses another request with the same id
	UserID      string    // principal that wrote it, for events
	Now         Timestamp // the leader's clock, ms
	// RequestAlias is a second id under which the request is remembered; empty: none. It must not be
	// one of NewRequestID. Apply only asks whether RequestID is known.
	RequestAlias []byte
	// ReadAt is the revision of a state that had no request with RequestID, and nothing at the paths
	// that Compares expect to be absent. Apply only looks at what was written after it. 0 is always true.
	ReadAt   Revision
	Compares []Compare
	Ops      []Op
	Reply    []byte // opaque to the state machine: how to render the answer again
	Quiet    bool   // notifiers do not get its events (import)
	Names    int    // members and principals that it changes, as Overlay counts them; only for the leader, and not logged
	Term     uint64 // it is only done in an entry of this term of Raft; 0: of any
}

// Changes reports whether t has any operations.
func (t *Txn) Changes() bool { return len(t.Ops) > 0 }

// Group is the content of one log entry: transactions that are checked in order, each after the
// effects of those before it. An empty group is the command that a new leader applies before it
// decides anything.
type Group struct {
	ClusterID string // the cluster that logged it; in the state of another cluster it halts the node
	Txns      []Txn
}

// Result is what a transaction did.
type Result struct {
	// Revision is that of the state after the transaction.
	Revision Revision
	// Objects has one object for each Op, in order: the new version or tombstone with its
	// Revision and LastModified. For an Op that changes no object, it is empty.
	Objects []Object
	// Conflict is the first Compare that no longer held. Nothing was done.
	Conflict *Compare
	// Replayed is set if the RequestID was known. Nothing was done, and Replayed is what the
	// first transaction did.
	Replayed *StoredRequest
	// OtherTerm is set if the entry is not of the transaction's Term. Nothing was done.
	OtherTerm bool
}

// StoredRequest is a remembered request: what is needed to give the same answer to a retry.
type StoredRequest struct {
	Hash     []byte
	Revision Revision
	Now      Timestamp
	Reply    []byte // empty, like Refs, once it is erased
	Refs     []Ref  // one per Op; zero for OpAppendHistory
	User     string // who sent it, for erasures
}

// Ref refers to a version or to a tombstone.
type Ref struct {
	Path         Path
	Revision     Revision
	LastModified Timestamp
	Deleted      bool
}

// Action is what an Event says happened. Numbers are permanent.
type Action uint8

// The actions of events.
const (
	ActionCreate     Action = 1
	ActionUpdate     Action = 2
	ActionDelete     Action = 3
	ActionDeleteTree Action = 4 // a delete of an object with everything under it
	ActionFlush      Action = 5 // everything was deleted; Path is empty, and there are no bodies
)

// String returns Kinto's word for a. Kinto has none for a flush, which is "flush".
func (a Action) String() string {
	switch a {
	case ActionCreate:
		return "create"
	case ActionUpdate:
		return "update"
	case ActionFlush:
		return "flush"
	default:
		return "delete"
	}
}

// Event is one change, in the order of the log. View.Version(Path, Revision) and
// View.Version(Path, OldRevision) return the bodies.
type Event struct {
	Revision        Revision
	Action          Action
	Path            Path
	Position        int // of the Op in its Txn
	RequestID       []byte
	UserID          string
	Time            Timestamp // the leader's clock, ms
	LastModified    Timestamp // of the new version or tombstone
	OldRevision     Revision  // 0: there was none
	OldLastModified Timestamp
	OldACL          ACL
	NewACL          ACL
	Inherited       []string // see Named
	Quiet           bool     // notifiers do not get it; feeds show it
	// Named is set in the event of a cascade, unless there were too many principals. Inherited then
	// has every principal that the permissions of the object, or of anything under it, named, and
	// the members of such groups if they were deleted too. Groups that still exist stand for their
	// members. Other principals lost only what they could read through the parents. If Named is not
	// set, anybody may have lost something.
	Named bool
	// Annotation is what a plugin says about the change to notifiers; mostly empty. It is opaque here.
	Annotation string
}

// hasBody reports whether e wrote a body.
func (e *Event) hasBody() bool { return e.Action == ActionCreate || e.Action == ActionUpdate }

// Notifier is a registered consumer of events, and how far it is.
type Notifier struct {
	Name       string
	Hash       []byte   // of its filter
	Start      Revision // it gets the events above this one
	Cursor     Revision // every event up to it is delivered, except those of Partitions
	Partitions []Partition
}
