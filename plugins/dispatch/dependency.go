package dispatch

import (
	"fmt"
	"slices"

	"quinto/fsm"
)

// dependency is something that a partition waits for before its head is sent: another partition
// must be delivered up to a revision.
//
// In Kinto, one group can have objects of several partitions, for example when one request creates
// two collections. The group is one delivery, in the place of its first object, and the order
// must be right in each of its partitions. So the first object's partition waits until the other
// partitions have delivered everything before the group. The other partitions wait until the group
// is delivered. A partition only waits for smaller revisions, so partitions can never wait for each
// other in a circle.
type dependency struct {
	key  string
	upTo fsm.Revision
}

// blockedError means that a worker sent nothing, because the partition must wait for others.
type blockedError struct{ dependencies []dependency }

// Error implements error.
func (e *blockedError) Error() string {
	return fmt.Sprintf("dispatch: waits for %d partitions", len(e.dependencies))
}

// block makes l wait. The partitions that it waits for may fail, so l takes no more memory than a
// failing partition.
func (r *runner) block(l *partition, dependencies []dependency) {
	r.keepHead(l)
	l.dependencies, l.state = dependencies, partitionBlocked
	r.blocked = append(r.blocked, l)
}

// release lets partitions continue that no longer have to wait.
func (r *runner) release() {
	r.blocked = slices.DeleteFunc(r.blocked, func(l *partition) bool {
		for _, t := range l.dependencies {
			at := r.frontier
			if other := r.partitions[t.key]; other != nil {
				at = other.position(r.frontier)
			}
			if at < t.upTo {
				return false
			}
		}
		l.free, l.dependencies, l.state = l.queue[0].Revision, nil, partitionReady
		if l.failures > 0 {
			r.retry = append(r.retry, l)
		} else {
			r.ready = append(r.ready, l)
		}
		return true
	})
}
