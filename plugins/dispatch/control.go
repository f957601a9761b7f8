package dispatch

import (
	"container/heap"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// An operator's command for a notifier is a replicated setting. Any node can write it, and the
// leader's runner finds it within a second.
const (
	pausedPrefix    = "hooks/paused/"
	replayPrefix    = "hooks/replay/"
	redeliverPrefix = "hooks/redeliver/"
	retryPrefix     = "hooks/retry/"
)

// Limits of the commands.
const (
	MaxRedeliveries = 100 // dead letters that are sent again in one step
	MaxReasonBytes  = 500 // length of the reason for a pause
)

// Errors of commands.
var (
	ErrNoNotifier   = errors.New("there is no such event listener")
	ErrConfigured   = errors.New("it is configured on this node; remove it from the settings of all nodes first")
	ErrDeclared     = errors.New("the metadata of an object declares it; remove it there")
	ErrNoDeadLetter = errors.New("there is no such dead letter")
	ErrNoChange     = errors.New("there is no change with this number yet")
	ErrLongReason   = fmt.Errorf("the reason for a pause can have at most %d bytes", MaxReasonBytes)
)

// Paused is the value of the replicated setting that pauses the deliveries to a notifier. The
// changes wait in the store.
type Paused struct {
	Time   fsm.Timestamp `json:"time"` // ms
	Reason string        `json:"reason"`
	By     string        `json:"by,omitempty"` // the user who asked for it over HTTP
	// Gone is set if the receiver of a declared notifier asked for the pause, and identifies
	// that receiver. The pause ends when the notifier gets another one.
	Gone string `json:"gone,omitempty"`
}

type replayRequest struct {
	From fsm.Revision `json:"from"`
}

// Pause returns the operations that stop deliveries to a notifier until Resume. Errors:
// ErrNoNotifier, ErrLongReason.
func Pause(v *fsm.View, name string, p Paused) ([]fsm.Op, error) {
	if len(p.Reason) > MaxReasonBytes {
		return nil, ErrLongReason
	}
	return command(v, name, pausedPrefix+name, p)
}

// Resume returns the operations that end a pause, including one that a receiver caused
// (plugins.Gone).
func Resume(v *fsm.View, name string) ([]fsm.Op, error) {
	return command(v, name, pausedPrefix+name, nil)
}

// RetryNow returns the operations that try all failed deliveries of a notifier again now, instead of
// after their pause, which can be an hour. Errors: ErrNoNotifier.
func RetryNow(v *fsm.View, name string) ([]fsm.Op, error) {
	return command(v, name, retryPrefix+name, struct{}{})
}

// Replay returns the operations that deliver all changes from a revision on again, as far as the
// event log still has them. Each keeps its id, and the order within a partition. first is the first
// revision that the log still has. Errors: ErrNoNotifier, and ErrNoChange for a revision that
// does not exist yet.
func Replay(v *fsm.View, name string, from fsm.Revision) (ops []fsm.Op, first fsm.Revision, err error) {
	from = max(from, 1)
	if ops, err = command(v, name, replayPrefix+name, replayRequest{From: from}); err == nil && from > v.Revision() {
		ops, err = nil, fmt.Errorf("%w: the newest is %d", ErrNoChange, v.Revision())
	}
	return ops, max(from, v.EventFloor()+1), err
}

// command returns the operations that write the setting of a command, or delete it if value is nil.
func command(v *fsm.View, name, setting string, value any) ([]fsm.Op, error) {
	known, err := registeredNames(v)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(known, name) {
		return nil, fmt.Errorf("%w: %q; there are: %s", ErrNoNotifier, name, strings.Join(known, " "))
	}
	op := fsm.Op{Type: fsm.OpSetSetting, Name: setting}
	if value != nil {
		if op.Value, err = json.Marshal(value); err != nil {
			return nil, err
		}
	}
	return []fsm.Op{op}, nil
}

func registeredNames(v *fsm.View) (names []string, err error) {
	list, err := v.Notifiers()
	for _, n := range list {
		names = append(names, n.Name)
	}
	return names, err
}

// Redeliver returns the operations that send dead letters once more: the one at revision, or all
// if revision is 0. A dead letter that the receiver accepts is removed.
func Redeliver(v *fsm.View, name string, revision fsm.Revision) ([]fsm.Op, error) {
	letters, err := Dead(v, name)
	if err != nil {
		return nil, err
	}
	var ops []fsm.Op
	for _, l := range letters {
		if revision == 0 || l.Revision == revision {
			ops = append(ops, fsm.Op{Type: fsm.OpSetSetting, Name: redeliverName(name, l.Revision), Value: []byte("{}")})
		}
	}
	if len(ops) == 0 {
		return nil, ErrNoDeadLetter
	}
	return ops, nil
}

func redeliverName(name string, revision fsm.Revision) string {
	return fmt.Sprintf("%s%s/%020d", redeliverPrefix, name, revision)
}

// Dead returns the dead letters of a notifier, oldest first.
func Dead(v *fsm.View, name string) (all []DeadLetter, err error) {
	var failed error
	err = v.Settings(DeadLetterPrefix(name), func(_ string, value []byte) bool {
		var l DeadLetter
		if failed = json.Unmarshal(value, &l); failed == nil {
			all = append(all, l)
		}
		return failed == nil
	})
	return all, errors.Join(err, failed)
}

// Forget returns the operations that remove a notifier from the log, with its progress and its
// dead letters. Errors: ErrConfigured if this node is configured with it, ErrDeclared if an
// object declares it.
func (d *Dispatcher) Forget(v *fsm.View, name string) ([]fsm.Op, error) {
	if declared, _ := d.declared(v); declared.mayHave(name) { // which allows for a Declarer that fails
		return nil, fmt.Errorf("%q: %w", name, ErrDeclared)
	}
	if slices.ContainsFunc(d.notifiers(), func(n plugins.Notifier) bool { return n.Name() == name }) {
		return nil, fmt.Errorf("%q: %w", name, ErrConfigured)
	}
	if _, err := command(v, name, pausedPrefix+name, nil); err != nil {
		return nil, err
	}
	return forgetOps(v, name)
}

// forgetOps returns the operations that remove everything about a notifier from the log.
func forgetOps(v *fsm.View, name string) ([]fsm.Op, error) {
	ops := []fsm.Op{{Type: fsm.OpForgetNotifier, Name: name}}
	for _, setting := range []string{pausedPrefix + name, replayPrefix + name, retryPrefix + name, LaggedName(name)} {
		ops = append(ops, fsm.Op{Type: fsm.OpSetSetting, Name: setting})
	}
	for _, prefix := range []string{DeadLetterPrefix(name), redeliverPrefix + name + "/"} {
		if err := v.Settings(prefix, func(setting string, _ []byte) bool {
			ops = append(ops, fsm.Op{Type: fsm.OpSetSetting, Name: setting})
			return true
		}); err != nil {
			return nil, err
		}
	}
	return ops, nil
}

// control carries out the operator's commands. The runner's goroutine calls it before anything is
// sent, and then at each tick.
func (r *runner) control(ctx context.Context) {
	v, err := r.d.view(r.term)
	if err != nil {
		return // the term ends, or the next tick tries again
	}
	defer v.Close()
	if err := errors.Join(r.controlPause(ctx, v), r.controlRetry(ctx, v), r.controlReplay(ctx, v), r.controlDeadLetters(ctx, v), r.controlLoss(ctx, v)); err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrNotLeader) {
		r.log.Warn("a command for a listener cannot be carried out yet", "error", err)
	}
}

func (r *runner) controlPause(ctx context.Context, v *fsm.View) error {
	value, err := v.Setting(pausedPrefix + r.name)
	if err != nil {
		return err
	}
	switch {
	case value == nil && r.gone != "":
		return r.holdGone(ctx)
	case value != nil && r.elsewhere(value):
		_, err := r.d.propose(ctx, r.term, fsm.Txn{Now: r.d.o.Leader.Now(), Ops: []fsm.Op{{Type: fsm.OpSetSetting, Name: pausedPrefix + r.name}}})
		return err // the next tick continues
	case value == nil && r.held:
		r.held = false
		r.log.Info("deliveries continue")
		r.hurry()
	case value != nil && !r.held:
		r.held = true
		r.log.Info("deliveries are paused")
	}
	if value != nil {
		r.gone = ""
	}
	return nil
}

// hurry ends the pauses of all partitions that have failed.
func (r *runner) hurry() {
	now := time.Now()
	for _, l := range r.waiting { // all get the same time, so the heap stays in order
		l.due = now
	}
	r.lossDue.Store(0)
}

func (r *runner) controlRetry(ctx context.Context, v *fsm.View) error {
	value, err := v.Setting(retryPrefix + r.name)
	if err != nil || value == nil {
		return err
	}
	r.hurry()
	_, err = r.d.propose(ctx, r.term, fsm.Txn{Now: r.d.o.Leader.Now(), Ops: []fsm.Op{{Type: fsm.OpSetSetting, Name: retryPrefix + r.name}}})
	return err
}

// elsewhere reports whether the notifier has another receiver now than the one that asked for
// the pause.
func (r *runner) elsewhere(value []byte) bool {
	var paused Paused
	now := receiverOf(r.n)
	return now != "" && json.Unmarshal(value, &paused) == nil && paused.Gone != "" && paused.Gone != now
}

// holdGone stops all deliveries, because the receiver has said that it wants no more.
func (r *runner) holdGone(ctx context.Context) error {
	now := r.d.o.Leader.Now()
	value, err := json.Marshal(Paused{Time: now, Reason: r.gone, Gone: receiverOf(r.n)})
	if err != nil {
		return err
	}
	_, err = r.d.propose(ctx, r.term, fsm.Txn{Now: now, Ops: []fsm.Op{{Type: fsm.OpSetSetting, Name: pausedPrefix + r.name, Value: value}}})
	if err == nil {
		r.gone = ""
	}
	return err
}

// controlReplay resets the partitions that a replay concerns. The entry that deletes the command
// also logs the table of lagging partitions. So a new leader neither forgets the replay nor starts
// it again from the beginning.
func (r *runner) controlReplay(ctx context.Context, v *fsm.View) error {
	value, err := v.Setting(replayPrefix + r.name)
	if err != nil || value == nil || r.saving {
		return err
	}
	done := fsm.Op{Type: fsm.OpSetSetting, Name: replayPrefix + r.name}
	var command replayRequest
	if err := json.Unmarshal(value, &command); err != nil {
		return err
	}
	after := max(command.From-min(command.From, 1), v.EventFloor())
	partitions := map[string]bool{}
	for key := range r.partitions {
		partitions[key] = true
	}
	back := map[string]bool{}
	err = v.Events(after, func(e *fsm.Event) bool {
		if e.Revision > r.frontier || len(partitions) > r.d.o.Partitions {
			return false
		}
		if key, wanted, _ := route(r.n, e); wanted {
			partitions[key], back[key] = true, true
		}
		return true
	})
	if err != nil {
		return err
	}
	if len(partitions) > r.d.o.Partitions {
		r.log.Error("a replay is refused because it concerns too many collections", "from", command.From, "most", r.d.o.Partitions)
		back = nil
	} else {
		r.log.Info("changes are delivered again", "asked", command.From, "after", after, "partitions", len(back))
	}
	for key := range back {
		r.putBack(key, after)
	}
	p := r.progress()
	_, err = r.d.propose(ctx, r.term, fsm.Txn{Now: r.d.o.Leader.Now(), Ops: []fsm.Op{
		{Type: fsm.OpAdvanceCursor, Name: r.name, Revision: p.cursor, Partitions: p.partitions}, done}})
	if err == nil {
		r.logged, r.proposed = p, max(r.proposed, p.cursor)
	}
	return err
}

// putBack makes a partition start again after the revision after.
func (r *runner) putBack(key string, after fsm.Revision) {
	l := r.partitions[key]
	if l == nil {
		l = r.add(key, &partition{})
	}
	if l.state == partitionSending {
		l.rewound, l.back = true, after // takes effect when the worker is done
		return
	}
	is := func(x *partition) bool { return x == l }
	r.ready, r.retry, r.blocked = slices.DeleteFunc(r.ready, is), slices.DeleteFunc(r.retry, is), slices.DeleteFunc(r.blocked, is)
	if i := slices.IndexFunc(r.waiting, is); i >= 0 {
		heap.Remove(&r.waiting, i)
	}
	r.restart(l, after)
}

// restart empties a partition that is in no list except needy, and has it read again.
func (r *runner) restart(l *partition, after fsm.Revision) {
	r.queued -= len(l.queue)
	l.queue, l.state, l.rewound, l.bury, l.failures, l.lastErr, l.free = nil, partitionEmpty, false, false, 0, nil, 0
	if l.behind {
		after = min(after, l.tail)
	}
	l.behind, l.tail, l.pass = true, after, 0
	r.want(l)
}

// controlDeadLetters starts to send dead letters again, unless it is already doing so.
func (r *runner) controlDeadLetters(ctx context.Context, v *fsm.View) error {
	var names []string
	err := v.Settings(redeliverPrefix+r.name+"/", func(name string, _ []byte) bool {
		names = append(names, name)
		return len(names) < MaxRedeliveries
	})
	if err != nil || len(names) == 0 || r.held || r.stopped || !r.letters.CompareAndSwap(false, true) {
		return err
	}
	r.side.Go(func() {
		defer r.letters.Store(false)
		for _, name := range names {
			if err := r.redeliver(ctx, name); err != nil {
				if ctx.Err() == nil {
					r.log.Warn("a dead letter cannot be sent yet", "error", err)
				}
				return
			}
		}
	})
	return nil
}

// redeliver tries a dead letter once. After an error the command remains.
func (r *runner) redeliver(ctx context.Context, command string) error {
	number, err := strconv.ParseUint(command[strings.LastIndex(command, "/")+1:], 10, 64)
	if err != nil {
		return err
	}
	letter, e, err := r.letter(fsm.Revision(number))
	if err != nil {
		return err
	}
	t := fsm.Txn{Now: r.d.o.Leader.Now(), Ops: []fsm.Op{{Type: fsm.OpSetSetting, Name: command}}}
	if letter != nil {
		failed := errGone
		if e != nil {
			failed = r.deliver(ctx, job{event: e, attempt: letter.Attempts + 1, free: true})
		}
		if errors.Is(failed, errFenced) {
			return failed
		}
		again := fsm.Op{Type: fsm.OpSetSetting, Name: DeadLetterName(r.name, letter.Revision)}
		if failed != nil {
			letter.Attempts, letter.Error = letter.Attempts+1, shorten(failed)
			if again.Value, err = json.Marshal(letter); err != nil {
				return err
			}
		}
		t.Ops = append(t.Ops, again)
	}
	_, err = r.d.propose(ctx, r.term, t)
	return err
}

// letter reads a dead letter and its event. The letter is nil if there is none, and the event is
// nil if it was trimmed.
func (r *runner) letter(revision fsm.Revision) (*DeadLetter, *fsm.Event, error) {
	v, err := r.d.view(r.term)
	if err != nil {
		return nil, nil, err
	}
	defer v.Close()
	value, err := v.Setting(DeadLetterName(r.name, revision))
	if err != nil || value == nil {
		return nil, nil, err
	}
	letter := new(DeadLetter)
	if err := json.Unmarshal(value, letter); err != nil {
		return nil, nil, err
	}
	if revision <= v.EventFloor() {
		return letter, nil, nil
	}
	var event *fsm.Event
	err = v.Events(revision-1, func(e *fsm.Event) bool {
		if e.Revision == revision {
			event = e
		}
		return false
	})
	return letter, event, err
}
