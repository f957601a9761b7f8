package dispatch

import (
	"fmt"
	"slices"

	"quinto/fsm"
)

// Command is an operator's command about event listeners, given with `quinto hooks` or
// over HTTP.
type Command struct {
	Do       string       `json:"do"`                 // one of the words below
	Name     string       `json:"name,omitempty"`     // of the listener; empty: all
	Revision fsm.Revision `json:"revision,omitempty"` // where a replay starts, or which dead letter; 0: all dead letters
	Reason   string       `json:"reason,omitempty"`   // of a pause
	By       string       `json:"by,omitempty"`       // the user who pauses it over HTTP
}

// Answer is the node's answer. Its format is stable, because `--json` prints it.
type Answer struct {
	Leads      bool               `json:"leads"` // this node leads; attempts and errors are from this node
	Revision   fsm.Revision       `json:"revision"`
	From       fsm.Revision       `json:"from,omitempty"` // for a replay: the first revision that the store still has
	Listeners  []Report           `json:"listeners,omitempty"`
	Dead       []DeadLetterStatus `json:"dead,omitempty"`
	Deliveries []Attempt          `json:"deliveries,omitempty"`
	Operator   bool               `json:"operator,omitempty"` // over HTTP: the user may also give commands
}

// The values of Command.Do. The first four only read.
const (
	CommandShow       = "show"
	CommandDead       = "dead"       // with dead letters
	CommandDeliveries = "deliveries" // with the newest attempts, on the leader
	CommandDetails    = "details"    // with both
	CommandTest       = "test"
	CommandPause      = "pause"
	CommandResume     = "resume"
	CommandRetry      = "retry" // try failed deliveries now
	CommandReplay     = "replay"
	CommandRedeliver  = "redeliver"
	CommandForget     = "forget"
)

// Query answers a command that only reads. ErrNoNotifier: there is no such listener.
func (d *Dispatcher) Query(v *fsm.View, o Command) (a Answer, err error) {
	a.Revision = v.Revision()
	if a.Listeners, err = d.Report(v); err != nil {
		return a, err
	}
	if o.Name != "" {
		a.Listeners = slices.DeleteFunc(a.Listeners, func(r Report) bool { return r.Name != o.Name })
		if len(a.Listeners) == 0 {
			return a, fmt.Errorf("%w: %q", ErrNoNotifier, o.Name)
		}
	}
	switch o.Do {
	case CommandShow, CommandDead, CommandDeliveries, CommandDetails:
	default:
		return a, fmt.Errorf("the program has another version than the node: unknown command %q", o.Do)
	}
	if o.Do == CommandDead || o.Do == CommandDetails {
		a.Dead, err = letters(v, o.Name)
	}
	if o.Do == CommandDeliveries || o.Do == CommandDetails {
		a.Deliveries = d.Deliveries(o.Name)
	}
	return a, err
}

// Plan returns a function that makes the operations of a command and adds what it finds to a. It
// returns nil if the command writes nothing.
func (d *Dispatcher) Plan(o Command, a *Answer) func(v *fsm.View) ([]fsm.Op, error) {
	switch o.Do {
	case CommandPause:
		now := d.o.Leader.Now()
		return func(v *fsm.View) ([]fsm.Op, error) {
			return Pause(v, o.Name, Paused{Time: now, Reason: o.Reason, By: o.By})
		}
	case CommandResume:
		return func(v *fsm.View) ([]fsm.Op, error) { return Resume(v, o.Name) }
	case CommandRetry:
		return func(v *fsm.View) ([]fsm.Op, error) { return RetryNow(v, o.Name) }
	case CommandReplay:
		return func(v *fsm.View) (ops []fsm.Op, err error) {
			ops, a.From, err = Replay(v, o.Name, o.Revision)
			return ops, err
		}
	case CommandRedeliver:
		return func(v *fsm.View) ([]fsm.Op, error) { return Redeliver(v, o.Name, o.Revision) }
	case CommandForget:
		return func(v *fsm.View) ([]fsm.Op, error) { return d.Forget(v, o.Name) }
	}
	return nil
}
