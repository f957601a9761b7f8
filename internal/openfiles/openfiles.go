// Package openfiles shares out the file descriptors of the process, so that whoever fills every port
// still leaves some for the store and the log.
package openfiles

import "sync"

// Limit is how many files a process may have open.
type Limit int

// Process returns the limit that this process had at the first call.
var Process = sync.OnceValue(func() Limit { return Limit(limit()) })

// Clients returns how many files the API port may take, for connections and transfers together.
func (l Limit) Clients() int { return int(l-max(min(2048, l/4), l/16)) - l.Outbound() }

// Transfers returns how many of those uploads may take, and downloads as many.
func (l Limit) Transfers() int { return int(l / 8) }

// Outbound returns how many connections plugins may have to addresses that users have chosen.
func (l Limit) Outbound() int { return min(4096, int(l/16)) }

// Strangers returns how many connections each of the other three ports may keep, without knowing who
// has opened them. It is at least 1, and at most most.
func (l Limit) Strangers(most int) int { return max(1, min(most, int(l/64))) }
