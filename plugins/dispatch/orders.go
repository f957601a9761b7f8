package dispatch

import (
	"fmt"
	"slices"

	"quinto/fsm"
)

// Order is an operator's order or question about event listeners, given with `quinto hooks` or
// over HTTP.
type Order struct {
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
	Operator   bool               `json:"operator,omitempty"` // over HTTP: the user may also give orders
}

// The values of Order.Do. The first four only read.
const (
	OrderShow       = "show"
	OrderDead       = "dead"       // with dead letters
	OrderDeliveries = "deliveries" // with the newest attempts, on the leader
	OrderDetails    = "details"    // with both
	OrderTest       = "test"
	OrderPause      = "pause"
	OrderResume     = "resume"
	OrderRetry      = "retry" // try failed deliveries now
	OrderReplay     = "replay"
	OrderRedeliver  = "redeliver"
	OrderForget     = "forget"
)

// Query answers an order that only reads. ErrNoNotifier: there is no such listener.
func (d *Dispatcher) Query(v *fsm.View, o Order) (a Answer, err error) {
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
	case OrderShow, OrderDead, OrderDeliveries, OrderDetails:
	default:
		return a, fmt.Errorf("the command has another version than the node: unknown order %q", o.Do)
	}
	if o.Do == OrderDead || o.Do == OrderDetails {
		a.Dead, err = letters(v, o.Name)
	}
	if o.Do == OrderDeliveries || o.Do == OrderDetails {
		a.Deliveries = d.Deliveries(o.Name)
	}
	return a, err
}

// Plan returns a function that makes the operations of an order and adds what it finds to a. It
// returns nil if the order writes nothing.
func (d *Dispatcher) Plan(o Order, a *Answer) func(v *fsm.View) ([]fsm.Op, error) {
	switch o.Do {
	case OrderPause:
		now := d.o.Leader.Now()
		return func(v *fsm.View) ([]fsm.Op, error) {
			return Pause(v, o.Name, Paused{Time: now, Reason: o.Reason, By: o.By})
		}
	case OrderResume:
		return func(v *fsm.View) ([]fsm.Op, error) { return Resume(v, o.Name) }
	case OrderRetry:
		return func(v *fsm.View) ([]fsm.Op, error) { return RetryNow(v, o.Name) }
	case OrderReplay:
		return func(v *fsm.View) (ops []fsm.Op, err error) {
			ops, a.From, err = Replay(v, o.Name, o.Revision)
			return ops, err
		}
	case OrderRedeliver:
		return func(v *fsm.View) ([]fsm.Op, error) { return Redeliver(v, o.Name, o.Revision) }
	case OrderForget:
		return func(v *fsm.View) ([]fsm.Op, error) { return d.Forget(v, o.Name) }
	}
	return nil
}
