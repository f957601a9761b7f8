package dispatch

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"strings"

	"quinto/fsm"
	"quinto/plugins"
)

// guard, if deferred, turns the panic of a plugin into an error. It belongs around each call that
// gets what a user wrote: every leader reads the same log, so one change would end them all in turn.
func guard(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("the plugin panicked: %v, in %s", p, innermostFrames())
	} else if returned := *err; returned != nil {
		// The methods of an error are the plugin's too, and those of a nil pointer panic.
		if _, broken := ask(func() bool { return errors.Is(returned, errors.New(returned.Error())) }); broken != nil {
			*err = broken
		}
	}
}

// shownFrames limits the frames in the error of a panic. A whole stack would be too long for a dead
// letter, and would fill the log with each attempt.
const shownFrames = 3

// innermostFrames returns where the panic happened that guard has recovered.
func innermostFrames() string {
	var calls [16]uintptr
	var shown []string
	frames := runtime.CallersFrames(calls[:runtime.Callers(3, calls[:])])
	for more := true; more && len(shown) < shownFrames; {
		var f runtime.Frame
		if f, more = frames.Next(); !strings.HasPrefix(f.Function, "runtime.") {
			shown = append(shown, fmt.Sprintf("%s:%d", f.Function, f.Line))
		}
	}
	return strings.Join(shown, ", called by ")
}

// ask returns the result of f, which calls a plugin, or an error if it panics.
func ask[T any](f func() T) (_ T, err error) {
	defer guard(&err)
	return f(), nil
}

// route returns whether n gets e, and in which partition. If n panics, e is queued all the same. Its
// delivery asks again and fails, so it is neither lost nor sent unasked, and holds up no other
// collection.
func route(n plugins.Notifier, e *fsm.Event) (partition string, wanted bool, err error) {
	if e.Quiet {
		return "", false, nil
	}
	refused, err := ask(func() bool { return !n.Match(e) })
	if refused {
		return "", false, nil
	}
	partition, failed := ask(func() string { return n.Partition(e) })
	if failed != nil {
		partition = unpartitioned(e)
	}
	return partition, true, cmp.Or(err, failed)
}

// unpartitioned returns the partition in which e waits if its notifier could not name one.
func unpartitioned(e *fsm.Event) string { return "unpartitioned:" + plugins.CollectionPartition(e) }

// declaredNotifier is a notifier of a Declarer, with what it has said about itself.
type declaredNotifier struct {
	plugin plugins.ScopedNotifier
	name   string
	hash   []byte
	scope  fsm.Path
	about  plugins.Description
}

// declaredBy is p.Declared. It asks the notifiers about themselves here, where a panic has the
// effect of an error of p.
func declaredBy(p plugins.Declarer, v *fsm.View) (all []*declaredNotifier, _ []fsm.Op, err error) {
	defer guard(&err)
	list, stale, err := p.Declared(v)
	for _, n := range list {
		all = append(all, &declaredNotifier{n, n.Name(), n.FilterHash(), n.Scope(), n.Describe()})
	}
	return all, stale, err
}

// unaffected reports whether e cannot change what p declares. It is false if p panics.
func unaffected(p plugins.Declarer, e *fsm.Event) bool {
	yes, _ := ask(func() bool { return !p.Changes(e) })
	return yes
}

// grouped reports whether n wants groups of events.
func grouped(n plugins.Notifier) (bool, error) {
	g, ok := n.(plugins.GroupNotifier)
	return ask(func() bool { return ok && g.Grouped() })
}

// receiverOf returns ScopedNotifier.Receiver, or "" if n has none or panics.
func receiverOf(n plugins.Notifier) string {
	scoped, ok := n.(plugins.ScopedNotifier)
	if !ok {
		return ""
	}
	receiver, _ := ask(scoped.Receiver)
	return receiver
}
