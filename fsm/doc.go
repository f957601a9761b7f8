// Package fsm has the vocabulary of the store (Path, Object, Revision, Timestamp, Txn, Event,
// errors) and the replicated state machine that applies transactions to it.
//
// Nothing here uses a clock, random numbers or the network. Times, ids and limits are part of
// the command, so every node that applies the same log has the same bytes
// (docs/explanation/architecture.md, "The state machine").
//
// There are few types. A Txn is what the log contains: what was read (Compare), what is written
// (Op), and when. Apply checks the compares, performs all operations or none, and returns a
// Result. A View is the state at one revision.
//
// The types and errors that package plugins uses are stable, and the rest is not.
package fsm
