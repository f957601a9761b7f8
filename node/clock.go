//go:build !faults

package node

import "time"

// nodeClock returns the clock for a node's entries. nil: the machine's clock.
func nodeClock(string) func() time.Time { return nil }
