package dispatch

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// RecentAttempts is how many attempts the leader remembers for each notifier.
const RecentAttempts = 100

// Attempt is one attempt of this leader to deliver a change.
type Attempt struct {
	ID       string       `json:"id"`
	Revision fsm.Revision `json:"revision"`
	Action   string       `json:"action"`
	Path     fsm.Path     `json:"path"`
	Ended    time.Time    `json:"ended"`
	Attempt  int          `json:"attempt"`
	Error    string       `json:"error,omitempty"` // empty: accepted
}

// note keeps an outcome for Deliveries.
func (r *runner) note(res *result) {
	var blocked *blockedError
	if res.bury || errors.As(res.err, &blocked) || errors.Is(res.err, errFenced) {
		return
	}
	if len(r.history) >= RecentAttempts {
		r.history = append(r.history[:0:0], r.history[1:]...)
	}
	e := res.event
	r.history = append(r.history, Attempt{ID: plugins.DeliveryID(r.cluster, r.name, e.Revision), Revision: e.Revision,
		Action: e.Action.String(), Path: e.Path, Ended: time.Now(), Attempt: res.attempt, Error: shorten(res.err)})
}

// Deliveries returns the newest attempts for a notifier, oldest first. On a node that does not
// lead there are none.
func (d *Dispatcher) Deliveries(name string) []Attempt {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.runners {
		if r.name == name {
			if recent := r.recent.Load(); recent != nil {
				return *recent
			}
		}
	}
	return nil
}

// Report is the state of a notifier according to the log, and what this node knows about it.
type Report struct {
	Status
	Lag         uint64  `json:"lag"` // how many revisions the slowest partition is behind
	DeadLetters int     `json:"dead_letters"`
	Paused      *Paused `json:"paused,omitempty"`
	Lagged      *Lagged `json:"lagged,omitempty"`
	// Asked has the commands that the leader has not carried out yet: CommandReplay, CommandRedeliver
	// and CommandRetry.
	Asked []string `json:"asked,omitempty"`
	// Declared describes the notifier if an object declares it.
	Declared *plugins.Description `json:"declared,omitempty"`
}

// Report returns the state of all notifiers that are registered, or configured on this node.
func (d *Dispatcher) Report(v *fsm.View) ([]Report, error) {
	return d.report(v, func(*Report) bool { return true })
}

// DeclaredBy returns the state of the notifiers that the object at a path declares.
func (d *Dispatcher) DeclaredBy(v *fsm.View, at fsm.Path) ([]Report, error) {
	return d.report(v, func(r *Report) bool { return r.Declared != nil && r.Declared.Of == at })
}

// report returns the state of the notifiers that chosen accepts.
func (d *Dispatcher) report(v *fsm.View, chosen func(*Report) bool) ([]Report, error) {
	registered, err := v.Notifiers()
	if err != nil {
		return nil, err
	}
	declared, _ := d.declared(v) // the leader logs a Declarer that fails; its notifiers show as standby
	var all []Report
	at := map[string]int{}
	for _, s := range d.Status() {
		at[s.Name] = len(all)
		all = append(all, Report{Status: s})
	}
	for _, n := range registered {
		i, known := at[n.Name]
		if !known {
			state := StateMissing
			if d.declares(n.Name) {
				state = StateStandby // or soon forgotten
			}
			all, i = append(all, Report{Status: Status{Name: n.Name, State: state}}), len(all)
		}
		if x := declared.notifiers[n.Name]; x != nil {
			all[i].Declared = &x.about
		}
		if all[i].State != StateDelivering && all[i].State != StatePaused {
			all[i].Cursor, all[i].Frontier, all[i].Partitions = n.Cursor, n.Cursor, len(n.Partitions)
		}
		at := slowest(n)
		if all[i].State == StateDelivering && all[i].Partitions == 0 { // the logged cursor is a little behind
			at = max(at, all[i].Frontier)
		}
		all[i].Lag = uint64(v.Revision() - min(v.Revision(), at))
	}
	all = slices.DeleteFunc(all, func(r Report) bool { return !chosen(&r) })
	for i := range all {
		if err := all[i].read(v); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// read adds the information from the replicated settings.
func (r *Report) read(v *fsm.View) error {
	letters, err := Dead(v, r.Name)
	if err != nil {
		return err
	}
	r.DeadLetters = len(letters)
	if err := readSetting(v, pausedPrefix+r.Name, &r.Paused); err != nil {
		return err
	}
	if r.Paused != nil && r.State != StateMissing {
		r.State = StatePaused
	}
	if r.Asked, err = asked(v, r.Name); err != nil {
		return err
	}
	return readSetting(v, LaggedName(r.Name), &r.Lagged)
}

// asked returns the commands for a notifier that are not carried out yet, except for pauses.
func asked(v *fsm.View, name string) (commands []string, err error) {
	for _, command := range [][2]string{{CommandReplay, replayPrefix}, {CommandRetry, retryPrefix}} {
		if value, err := v.Setting(command[1] + name); err != nil {
			return nil, err
		} else if value != nil {
			commands = append(commands, command[0])
		}
	}
	err = v.Settings(redeliverPrefix+name+"/", func(string, []byte) bool {
		commands = append(commands, CommandRedeliver)
		return false
	})
	return commands, err
}

// DeadLetterStatus is a dead letter as operators see it.
type DeadLetterStatus struct {
	DeadLetter
	Asked bool `json:"asked,omitempty"` // it will be sent again
}

// letters returns the dead letters of a notifier, oldest first.
func letters(v *fsm.View, name string) (all []DeadLetterStatus, err error) {
	asked := map[string]bool{}
	if err := v.Settings(redeliverPrefix+name+"/", func(setting string, _ []byte) bool {
		asked[setting] = true
		return true
	}); err != nil {
		return nil, err
	}
	dead, err := Dead(v, name)
	for _, l := range dead {
		all = append(all, DeadLetterStatus{l, asked[redeliverName(name, l.Revision)]})
	}
	return all, err
}

func readSetting[T any](v *fsm.View, name string, to **T) error {
	value, err := v.Setting(name)
	if err != nil || value == nil {
		return err
	}
	return json.Unmarshal(value, to)
}

// ErrNoTest is returned by Test for a notifier that has no test.
var ErrNoTest = errors.New("this kind of listener has no test")

// Test makes this node send a test message to a configured listener, once. Errors:
// ErrNoNotifier, ErrNoTest, or the receiver's refusal.
func (d *Dispatcher) Test(ctx context.Context, name string) (err error) {
	t, ok := d.o.Testers[name]
	if !ok {
		n, err := d.find(name)
		if err != nil {
			return err
		}
		if t, ok = n.(plugins.Tester); !ok {
			return ErrNoTest
		}
	}
	ctx, cancel := context.WithTimeout(ctx, d.o.DeliverTimeout)
	defer cancel()
	defer guard(&err)
	return t.Test(ctx, testID())
}

func testID() string { return "test_" + rand.Text() }

// find returns a notifier that is configured on this node, or declared in its state.
func (d *Dispatcher) find(name string) (plugins.Notifier, error) {
	configured := d.notifiers()
	if i := slices.IndexFunc(configured, func(n plugins.Notifier) bool { return n.Name() == name }); i >= 0 {
		return configured[i], nil
	}
	if d.declares(name) {
		v, err := d.o.State.View()
		if err != nil {
			return nil, err
		}
		defer v.Close()
		if declared, err := d.declared(v); declared.notifiers[name] != nil {
			return declared.notifiers[name].plugin, nil
		} else if err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("%w on this node: %q", ErrNoNotifier, name)
}
