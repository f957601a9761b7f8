// Package dispatch delivers committed changes to notifiers: on the leader, from the replicated
// event log, at least once, in order within a partition.
//
// # How it works
//
// The event log is the queue: Apply writes an event with each change, so every committed change
// is queued. For each notifier, two things are replicated: its cursor (every event up to it is
// delivered), and a bounded table of lagging partitions, each with the revision up to which it is
// delivered. Everything else is in the leader's memory, and may be lost. A new leader continues
// from the cursor and the table, so changes can be repeated, with the same id, but are never
// left out.
//
// For each notifier, one goroutine (runner) owns all its state. It reads events beyond its
// frontier, sorts them into partitions, and gives the head of each partition to a worker. A
// partition has at most one delivery in progress. A partition that fails only keeps its head in
// memory. It waits before it tries again, and reads the rest from the store when it recovers. So it
// delays neither other partitions nor the cursor.
//
// A delivery is only sent if this node still leads in the term in which the runner started. The
// same view is used for this check and for the bodies. A leader that does not know yet that it
// was replaced may repeat deliveries, but it cannot move the cursor, because that needs an entry
// in the log.
//
// # Trade-offs
//
// The cursor is logged about once a second, so a crash repeats up to about a second of
// deliveries. Pauses and counts of failures are not replicated, so a new leader tries at once.
// Events above a hard cap are removed even if a notifier has not had them. That notifier is then
// marked as lagged, and an error is logged. Its API is not stable.
package dispatch
