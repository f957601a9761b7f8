package fsm

import (
	"errors"
	"fmt"
)

// Errors that cross packages. cluster and the state machine return them wrapped, with details.
// One table in api/resource turns them into Kinto's error bodies.
var (
	// ErrNotLeader: this node does not lead. Nothing was done, and a retry is safe.
	ErrNotLeader = errors.New("not the leader")
	// ErrNoLeader: no leader is known or reachable. Nothing was done.
	ErrNoLeader = errors.New("no leader")
	// ErrUnknownOutcome: the write may or may not be committed. Retry it only with the same
	// request id (Idempotency-Key).
	ErrUnknownOutcome = errors.New("outcome unknown")
	// ErrOverloaded: a limit on pending work was reached. Nothing was done.
	ErrOverloaded = errors.New("overloaded")
	// ErrTimeOver: the request's time was over, or its client had left, before there was an
	// answer. Nothing was done. It wraps the cause.
	ErrTimeOver = errors.New("out of time")
	// ErrTooLarge: the transaction is larger than a log entry may be.
	ErrTooLarge = errors.New("transaction too large")
	// ErrHalted: this node met an entry that it must not skip. It no longer serves requests.
	ErrHalted = errors.New("state machine halted")
	// ErrClosed: the node or the store is closed.
	ErrClosed = errors.New("closed")
	// ErrTrimmed: the revision is older than the events that are kept.
	ErrTrimmed = errors.New("revision was compacted")
	// ErrErased: the data of a version were erased with their user. It is an ErrTrimmed too.
	ErrErased = fmt.Errorf("%w: it was erased", ErrTrimmed)
	// ErrCorrupt: bytes from the disk or the network cannot be decoded, or their checksum is
	// wrong.
	ErrCorrupt = errors.New("corrupt data")
	// ErrUnknownType: bytes have a newer format than this binary knows.
	ErrUnknownType = errors.New("unknown type")
	// ErrFeatureLevel: a member of the cluster may not know this operation yet. Nothing was
	// done.
	ErrFeatureLevel = errors.New("beyond the cluster's feature level")
	// ErrNoSpace: the disk has only its reserve left, so writes are refused.
	ErrNoSpace = errors.New("no space left for writes")
)

// Overload is ErrOverloaded with the name of the limit that was reached: the name of the
// setting, if there is one. Clients see it.
type Overload struct{ Limit string }

// Error implements error.
func (o *Overload) Error() string { return ErrOverloaded.Error() + ": " + o.Limit }

// Is reports whether target is ErrOverloaded.
func (o *Overload) Is(target error) bool { return target == ErrOverloaded }

// Frozen is the error for a request to a bucket that an operator has frozen. Nothing was done.
type Frozen struct{ Bucket string }

// Error implements error.
func (f *Frozen) Error() string { return "the bucket " + f.Bucket + " is frozen" }
