package raftlog

import (
	"sync"

	"github.com/hashicorp/raft"
)

// Limits on the entries that are kept in memory for followers.
const (
	cacheBytes   = 32 << 20
	cacheEntries = 1024
)

// cache has the newest entries. It is limited in bytes, because raft.LogCache only counts entries,
// and batches can have several MiB.
type cache struct {
	mu sync.Mutex
	// logs are consecutive. They are copies: a pointer from Raft would keep the whole future alive
	// that the entry is part of, with the results of all its transactions.
	logs  []raft.Log
	bytes int
}

func (c *cache) add(logs []*raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range logs {
		if n := len(c.logs); n > 0 && c.logs[n-1].Index+1 != l.Index {
			c.logs, c.bytes = nil, 0
		}
		c.logs = append(c.logs, *l)
		c.bytes += len(l.Data)
	}
	drop := 0
	for c.bytes > cacheBytes || len(c.logs)-drop > cacheEntries {
		c.bytes -= len(c.logs[drop].Data)
		c.logs[drop] = raft.Log{}
		drop++
	}
	c.logs = c.logs[drop:]
}

func (c *cache) get(index uint64, l *raft.Log) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.logs) == 0 || index < c.logs[0].Index || index > c.logs[len(c.logs)-1].Index {
		return false
	}
	*l = c.logs[index-c.logs[0].Index]
	return true
}

// drop empties the cache if entries up to the index to are deleted, unless they all come before the
// cached ones, as they do when the log is truncated behind a snapshot.
func (c *cache) drop(to uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.logs) > 0 && to >= c.logs[0].Index {
		c.logs, c.bytes = nil, 0
	}
}
