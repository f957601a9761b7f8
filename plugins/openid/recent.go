package openid

import (
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// recent is a map whose entries have a time to live. Above a number of entries or of bytes, it
// forgets the least recently used ones. It is not safe for concurrent use.
type recent[K comparable, V any] struct {
	entries          *simplelru.LRU[K, recentEntry[V]]
	bytes, mostBytes int
}

type recentEntry[V any] struct {
	value V
	bytes int
	until time.Time
}

// newRecent returns an empty map. most must be positive.
func newRecent[K comparable, V any](most, mostBytes int) *recent[K, V] {
	r := &recent[K, V]{mostBytes: mostBytes}
	r.entries, _ = simplelru.NewLRU(most, func(_ K, e recentEntry[V]) { r.bytes -= e.bytes })
	return r
}

// get returns the value for key. Its time does not change.
func (r *recent[K, V]) get(key K, now time.Time) (value V, ok bool) {
	e, ok := r.entries.Get(key)
	if !ok || !now.Before(e.until) {
		r.entries.Remove(key)
		return value, false
	}
	return e.value, true
}

func (r *recent[K, V]) remove(key K) { r.entries.Remove(key) }

// put keeps a value that takes this number of bytes.
func (r *recent[K, V]) put(key K, value V, bytes int, until time.Time) {
	r.entries.Remove(key) // Add would replace it without giving its bytes back
	for r.entries.Len() > 0 && r.bytes+bytes > r.mostBytes {
		r.entries.RemoveOldest()
	}
	r.entries.Add(key, recentEntry[V]{value, bytes, until})
	r.bytes += bytes
}
