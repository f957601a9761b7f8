package dispatch

import (
	"cmp"
	"fmt"

	"quinto/fsm"
	"quinto/plugins"
)

// guard, if deferred, turns the panic of a plugin into an error. It belongs around each call that
// gets what a user wrote: every leader reads the same log, so one change would end them all in turn.
func guard(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("the plugin panicked: %v", p)
	}
}

// route returns whether n gets e, and in which partition. If n panics, e is queued all the same. Its
// delivery asks again and fails, so it is neither lost nor sent unasked, and holds up no other
// collection.
func route(n plugins.Notifier, e *fsm.Event) (partition string, wanted bool, err error) {
	if e.Quiet {
		return "", false, nil
	}
	refused, err := refuses(n, e)
	if refused {
		return "", false, nil
	}
	partition, failed := partitionOf(n, e)
	if failed != nil {
		partition = unpartitioned(e)
	}
	return partition, true, cmp.Or(err, failed)
}

func refuses(n plugins.Notifier, e *fsm.Event) (_ bool, err error) {
	defer guard(&err)
	return !n.Match(e), nil
}

func partitionOf(n plugins.Notifier, e *fsm.Event) (_ string, err error) {
	defer guard(&err)
	return n.Partition(e), nil
}

// unpartitioned returns the partition in which e waits if its notifier could not name one.
func unpartitioned(e *fsm.Event) string { return "unpartitioned:" + plugins.CollectionPartition(e) }

// declaredBy is p.Declared.
func declaredBy(p plugins.Declarer, v *fsm.View) (_ []plugins.ScopedNotifier, _ []fsm.Op, err error) {
	defer guard(&err)
	return p.Declared(v)
}

// unaffected reports whether e cannot change what p declares. It is false if p panics.
func unaffected(p plugins.Declarer, e *fsm.Event) bool {
	defer guard(new(error))
	return !p.Changes(e)
}
