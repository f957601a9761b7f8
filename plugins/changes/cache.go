package changes

import (
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"quinto/fsm"
)

// The limits of a bodyCache.
const maxCachedBytes, maxCached = MaxChangesetBytes, 4096

// bodyKey is all that a changeset depends on. No revision is used twice, so no entry is ever stale.
type bodyKey struct {
	collection        fsm.Path
	metadata, records fsm.Revision
	timestamp         fsm.Timestamp
	since             int64
	limit             int
}

// bodyCache has recent changesets: after a change, all clients ask for the same few.
type bodyCache struct {
	mu     sync.Mutex
	recent *simplelru.LRU[bodyKey, []byte]
	bytes  int
}

func newBodyCache() *bodyCache {
	c := new(bodyCache)
	c.recent, _ = simplelru.NewLRU(maxCached, func(_ bodyKey, body []byte) { c.bytes -= len(body) }) // the size is valid
	return c
}

// get returns a body, which must not be changed, or nil.
func (c *bodyCache) get(key bodyKey) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	body, _ := c.recent.Get(key)
	return body
}

func (c *bodyCache) add(key bodyKey, body []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if max(key.metadata, key.records) >= fsm.StagedRevision || c.recent.Contains(key) { // a batch may yet be refused
		return
	}
	c.recent.Add(key, body)
	for c.bytes += len(body); c.bytes > maxCachedBytes; {
		c.recent.RemoveOldest()
	}
}
