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
	if wanted, err = match(n, e); !wanted {
		return "", false, nil
	}
	partition, failed := partitionOf(n, e)
	if failed != nil {
		partition = unpartitioned(e)
	}
	return partition, true, cmp.Or(err, failed)
}

func match(n plugins.Notifier, e *fsm.Event) (wanted bool, err error) {
	wanted = true
	defer guard(&err)
	return n.Match(e), nil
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

// redeclares reports whether e may change what p declares. If p panics, it may.
func redeclares(p plugins.Declarer, e *fsm.Event) (may bool) {
	may = true
	defer guard(new(error))
	return p.Changes(e)
}
