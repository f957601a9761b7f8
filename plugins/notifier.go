package plugins

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"quinto/fsm"
)

// Notifier sends committed changes to another system: a webhook, a mail, a queue.
//
// The leader's dispatcher calls it. Each change that matches is delivered at least once, even
// across failovers, and in order within a partition. Different partitions are delivered in
// parallel, so several goroutines may call every method. If a delivery fails, it is tried again,
// for days, before the next change of its partition. If a leader dies after sending a change and
// before recording that, the change is delivered again with the same Delivery.ID.
type Notifier interface {
	// Name is unique and must not change, because the progress is stored under it.
	Name() string
	// FilterHash must change when Match accepts other events than before.
	FilterHash() []byte
	// Match reports whether e must be delivered. It may only look at e, because the bodies are
	// read later, on delivery. It is asked again before each attempt. If it panics, or Partition
	// does, the attempt fails.
	Match(e *fsm.Event) bool
	// Partition returns the name of the sequence that e belongs to, usually CollectionPartition(e).
	Partition(e *fsm.Event) string
	// Deliver returns nil when the receiver has accepted d. After an error, the dispatcher tries
	// again after a pause, except for errors of Permanent, RetryAfter and Gone. Deliver must
	// return soon after ctx ends.
	Deliver(ctx context.Context, d Delivery) error
}

// Delivery is one change on its way to one notifier.
type Delivery struct {
	ID       string      // the same in every attempt and on every node; see DeliveryID
	Notifier string      // name
	Cluster  string      // id of the cluster
	Event    *fsm.Event  // read only
	Old      *fsm.Object // before the change; nil on create
	New      *fsm.Object // after it; nil on delete, when the tombstone is (Event.Path, Event.LastModified)
	Attempt  int         // 1 for this leader's first attempt
	// Impacted is what one request changed, for a GroupNotifier. Event, Old and New then belong
	// to the first object. nil for other notifiers.
	Impacted []Impacted
	Extra    any // the result of Enrich, for an Enricher
}

// Enricher is a Notifier that has to read more of the state than the change itself, such as the
// members of a group.
type Enricher interface {
	// Enrich is called before each Deliver, with the leader's current state. Its result becomes
	// Delivery.Extra. It must not keep r. An error has the same effect as one of Deliver.
	Enrich(r fsm.Reader, d *Delivery) (extra any, err error)
}

// DeliveryID returns the id of the change at revision for a notifier. It is a hash that is the
// same on every node and in every attempt, so that a receiver can recognise a repeated delivery.
func DeliveryID(cluster, notifier string, revision fsm.Revision) string {
	b := make([]byte, 0, len(cluster)+len(notifier)+10)
	b = append(append(b, cluster...), 0)
	b = append(append(b, notifier...), 0)
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(b, uint64(revision)))
	return "msg_" + hex.EncodeToString(sum[:16])
}

// CollectionPartition is the usual result of Partition: the path of the collection for the
// collection and everything in it, and otherwise the path of the root object (the bucket).
func CollectionPartition(e *fsm.Event) string {
	end, pairs := 0, 0
	Segments(e.Path, func(plural, id string) bool {
		if pairs == 0 || plural == "collections" {
			end += len(plural) + len(id) + 2
		}
		pairs++
		return pairs < 2
	})
	return string(e.Path[:end])
}

// errPermanent marks what Permanent wraps.
var errPermanent = errors.New("not to be tried again")

// Permanent tells the dispatcher that no further attempt can help, because of the change itself.
// The change becomes a dead letter at once.
func Permanent(err error) error { return fmt.Errorf("%w: %w", errPermanent, err) }

// IsPermanent reports whether err came from Permanent.
func IsPermanent(err error) bool { return errors.Is(err, errPermanent) }

// errGone marks what Gone wraps.
var errGone = errors.New("the receiver wants no more")

// Gone tells the dispatcher that the receiver wants nothing more, as HTTP's 410 does. Nothing is
// sent to it until the operator resumes deliveries (quinto hooks resume). The changes wait until
// then.
func Gone(err error) error { return fmt.Errorf("%w: %w", errGone, err) }

// IsGone reports whether err came from Gone.
func IsGone(err error) bool { return errors.Is(err, errGone) }

// MaxSynchronousWait is how long a write waits for all notifiers with Capability.Synchronous.
const MaxSynchronousWait = 2 * time.Second

// Tester is a Notifier, or a hook that asks another system, that can test whether its receiver
// can be reached: quinto hooks test.
type Tester interface {
	// Test sends a message once that no receiver can mistake for a change. id is the id of the
	// delivery. Test must return soon after ctx ends.
	Test(ctx context.Context, id string) error
}

// RetryAfter tells the dispatcher when the receiver wants the next attempt. The dispatcher waits
// no longer than its own longest pause.
type RetryAfter struct {
	After time.Duration
	Err   error // why this attempt failed
}

// Error implements error.
func (r *RetryAfter) Error() string {
	if r.Err == nil {
		return "the receiver asks for a pause of " + r.After.String()
	}
	return r.Err.Error()
}

// Unwrap returns Err.
func (r *RetryAfter) Unwrap() error { return r.Err }

// Segments calls f for each pair in a path, such as ("buckets", "b"), until f returns false.
func Segments(p fsm.Path, f func(plural, id string) bool) {
	rest := strings.TrimPrefix(string(p), "/")
	for rest != "" {
		plural, after, _ := strings.Cut(rest, "/")
		id, next, _ := strings.Cut(after, "/")
		if !f(plural, id) {
			return
		}
		rest = next
	}
}

// KindName returns the name of the kind of the object at p by Kinto's rule, which is the plural
// without its "s": "record" for a record.
func KindName(p fsm.Path) string { return strings.TrimSuffix(p.List().ID(), "s") }
