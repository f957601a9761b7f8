//go:build testlevel

package command

import "quinto/fsm"

// With the tag testlevel, this program plays the next release in the test of upgrades.
var _ = fsm.AddTestLevel()
