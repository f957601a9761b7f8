package dispatch

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// Leader is what the dispatcher needs from the cluster. *cluster.Node implements it.
type Leader interface {
	// Leading reports whether this node leads, and in which term. lost is closed when that ends.
	Leading() (term uint64, lost <-chan struct{}, ok bool)
	// LeadershipChanged returns a channel that is closed when the result of Leading changes.
	LeadershipChanged() <-chan struct{}
	// LeaderView returns the state and the term of a leader that has applied an entry of its own
	// term. Otherwise it returns fsm.ErrNotLeader. The caller closes the view.
	LeaderView() (*fsm.View, uint64, error)
	// Propose logs a transaction, and returns when it is applied.
	Propose(ctx context.Context, t fsm.Txn) (fsm.Result, error)
	// Now returns the time for entries, in ms.
	Now() fsm.Timestamp
	// LacksSpace reports whether a disk of the cluster is so full that writes are refused.
	LacksSpace() bool
}

// State is what the dispatcher needs from this node's state. *fsm.FSM implements it.
type State interface {
	// View returns the current state of this node. The caller closes it.
	View() (*fsm.View, error)
	// Changed returns a channel that is closed as soon as the revision is above after.
	Changed(after fsm.Revision) <-chan struct{}
}

// Limits without a setting.
const (
	MaxNotifiers          = 256               // configured on one node
	MaxNameBytes          = 64                // of a notifier
	MaxPartitions         = 1000              // lagging partitions in the replicated table, per notifier; the upper limit of Options.Partitions
	MaxActivePartitions   = 4 * MaxPartitions // partitions with undelivered events in memory; above it, reading waits
	MaxDeadLetters        = 1000              // kept per notifier; the oldest are dropped
	MaxErrorBytes         = 500               // of an error message that is stored or shown
	proposeTimeout        = 10 * time.Second  // for the dispatcher's own entries
	abandonAfter          = 10 * time.Second  // for a delivery that ignores the end of its context
	frontierEvents        = 512               // read at once beyond the frontier
	catchUpEvents         = 8192              // read at once for partitions that are behind it
	shownFailedPartitions = 20                // in Status
)

// Limits of one notifier of a Declarer. There may be hundreds of these.
const (
	declaredWorkers    = 4                // parallel deliveries
	declaredEvents     = 256              // in memory
	declaredPartitions = 512              // with undelivered events
	declaredSave       = 30 * time.Second // between two cursor entries of a notifier that has nothing to deliver
)

// Defaults of Options.
const (
	DefaultWorkers         = 32
	DefaultQueueEvents     = 4096
	DefaultPartitionEvents = 64
	DefaultPartitions      = MaxPartitions
	DefaultCursorInterval  = time.Second
	DefaultDeliverTimeout  = 30 * time.Second
	DefaultGrace           = 2 * time.Second
	DefaultKeepEvents      = 100_000
	DefaultHardCapEvents   = 1_000_000
)

// Options configure New. Leader and State are required. For all others, the zero value means the
// default.
type Options struct {
	Leader    Leader
	State     State
	Notifiers []plugins.Notifier
	Declarers []plugins.Declarer // their notifiers come and go with the state
	Observers []plugins.Observer
	// Hidden has the fields that the kind of a plugin never shows, by the plural of the kind. No
	// notifier gets them.
	Hidden map[string][]string
	// Testers are other listeners that Test can test, by name.
	Testers map[string]plugins.Tester
	// Watchers are principals that may look at the listeners over HTTP. Operators may also give
	// commands.
	Watchers, Operators []string
	Log                 *slog.Logger
	Meter               *plugins.Meter // measures deliveries; nil: no metrics

	Workers         int           // parallel deliveries per notifier; at most half of them are retries
	QueueEvents     int           // events in memory, per notifier
	PartitionEvents int           // events in memory, per partition
	Partitions      int           // lagging partitions in the replicated table, per notifier; above it, the cursor waits
	CursorInterval  time.Duration // between two cursor entries of one notifier
	DeliverTimeout  time.Duration // for one call of Deliver
	Grace           time.Duration // for deliveries in progress when the dispatcher closes
	Retry           Retry
	Retention       Retention

	// HandOver, if set, asks for another leader because this node is not configured with some
	// registered notifiers. It is called once for each set of missing names, so that leadership
	// does not go round in circles if no node has them.
	HandOver func(reason string) error
}

func (o Options) withDefaults() Options {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.Workers = positiveOr(o.Workers, DefaultWorkers)
	o.QueueEvents = positiveOr(o.QueueEvents, DefaultQueueEvents)
	o.PartitionEvents = positiveOr(o.PartitionEvents, DefaultPartitionEvents)
	o.Partitions = min(positiveOr(o.Partitions, DefaultPartitions), MaxPartitions)
	o.CursorInterval = positiveOr(o.CursorInterval, DefaultCursorInterval)
	o.DeliverTimeout = positiveOr(o.DeliverTimeout, DefaultDeliverTimeout)
	o.Grace = positiveOr(o.Grace, DefaultGrace)
	o.Retry = o.Retry.withDefaults()
	o.Retention = o.Retention.withDefaults()
	return o
}

// positiveOr returns v if it is positive, and otherwise d.
func positiveOr[T int | time.Duration](v, d T) T {
	if v > 0 {
		return v
	}
	return d
}

// Retry says when a failed delivery is tried again, and when it is given up. Zero values mean
// the defaults.
type Retry struct {
	First    []time.Duration // pauses after the first failures: 0.5 s, 1 s, 2 s, 5 s; then each is doubled
	Max      time.Duration   // longest pause: 1 h
	GiveUp   time.Duration   // a change of this age is given up when it fails: 3 days
	Patience time.Duration   // no change is given up before its partition has failed for this long: 1 h
	Bury     time.Duration   // pause after a change was given up: 1 s
}

func (r Retry) withDefaults() Retry {
	if len(r.First) == 0 {
		r.First = []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second, 5 * time.Second}
	}
	r.Max = positiveOr(r.Max, time.Hour)
	r.GiveUp = positiveOr(r.GiveUp, 72*time.Hour)
	r.Patience = positiveOr(r.Patience, time.Hour)
	r.Bury = positiveOr(r.Bury, time.Second)
	return r
}

// pause returns how long to wait after this number of failures in a row. It varies by a fifth,
// so that partitions that failed together do not all try again together.
func (r Retry) pause(failures int) time.Duration {
	d := r.First[min(failures, len(r.First))-1]
	for n := len(r.First); n < failures && d < r.Max; n++ {
		d *= 2
	}
	d = min(d, r.Max)
	return d - d/5 + rand.N(2*d/5+1)
}

// Retention says how many events are kept, counted in revisions. Zero values
// mean the defaults.
type Retention struct {
	Keep    uint64        // kept whether or not they are delivered: 100,000
	HardCap uint64        // never more, even if they are not delivered: 1,000,000, at least twice Keep
	Bytes   uint64        // of the disk: never more, like HardCap; 0: no limit
	Age     time.Duration // delivered events are removed at this age, even if there are fewer than Keep; 0: never
	Every   time.Duration // between two checks: 10 s
	Step    uint64        // revisions trimmed by one entry, unless clients write more meanwhile: 500
}

func (r Retention) withDefaults() Retention {
	if r.Keep == 0 {
		r.Keep = DefaultKeepEvents
	}
	if r.HardCap == 0 {
		r.HardCap = max(DefaultHardCapEvents, 2*r.Keep)
	}
	r.HardCap = max(r.HardCap, r.Keep)
	r.Every = positiveOr(r.Every, 10*time.Second)
	if r.Step == 0 {
		r.Step = 500
	}
	return r
}
