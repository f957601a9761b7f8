//go:build race

package accounts

const raced = true

// With the race detector on a busy machine, a hash of Kinto's cost can take longer than a follower
// waits for the leader. The tests that check the cost call SkipRaced.
func init() { HashQuickly() }
