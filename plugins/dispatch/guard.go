package dispatch

import (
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

// route returns whether n gets e, and in which partition. If n panics, e is queued in the partition of
// its collection. Its delivery asks again and fails, so it is neither lost nor sent unasked, and holds
// up no other collection.
func route(n plugins.Notifier, e *fsm.Event) (partition string, wanted bool, err error) {
	defer func() {
		if err != nil {
			partition, wanted = plugins.CollectionPartition(e), true
		}
	}()
	defer guard(&err)
	if e.Quiet || !n.Match(e) {
		return "", false, nil
	}
	return n.Partition(e), true, nil
}

// redeclares reports whether e may change what p declares. If p panics, it may.
func redeclares(p plugins.Declarer, e *fsm.Event) (may bool) {
	may = true
	defer guard(new(error))
	return p.Changes(e)
}
