package cluster

import (
	"slices"
	"time"

	"quinto/internal/wait"
)

// removalInterval is the time between checks whether the state refuses other nodes than before.
const removalInterval = 200 * time.Millisecond

// keepRemovals starts to put the state on the disk whenever its removals change. After a crash only
// a leader says how much of the log to apply again, and with TLS the state decides who may be that
// leader. Call it before the port opens, while the state is still that of the disk.
func (n *Node) keepRemovals() {
	kept, _ := n.members.Removals() // if the state cannot be read, a leader has to send another
	n.goRun(func() {
		for range wait.Ticks(n.ctx, removalInterval) {
			applied := n.fsm.Applied()
			now, err := n.members.Removals()
			if err == nil && (now.Folders != kept.Folders || !slices.Equal(now.Barred, kept.Barred)) {
				err = n.store.Flush()
			}
			if err == nil {
				kept = now
				n.removalsKept.Store(applied)
			}
		}
	})
}
