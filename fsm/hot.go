package fsm

import (
	"maps"
	"sync"
	"sync/atomic"
)

// Limits of the cache for rows that every request reads.
const (
	hotRows   = 8192      // index rows, and as many memberships and lists; beyond it, all of a kind are dropped
	hotGroups = 128 << 10 // paths of groups in the memberships, because each can have MaxGroups

	// Records are only cached after somebody has read them.
	hotRecords    = 64 << 10
	hotRecordPath = 200 // bytes; longer paths are not cached

	listStripes = 32 << 10 // see hot.changed
)

// isParent tells buckets, groups, collections and most system rows from records, and from rows that are as many.
func isParent(p Path) bool { return p.Depth() <= systemRowDepth && !isByID(p) }

// hot caches index rows of parents, memberships of principals, ListInfos and usage, as they
// were after the last commit. A View may be older than that, so it uses a cached row only if the row
// has not changed since the View's state. Commits update the cache under the lock under which
// Views are taken, so it is never older than a View.
type hot struct {
	mu         sync.RWMutex
	revision   Revision
	entry      uint64 // index of the last entry
	index      map[Path]hotIndex
	records    map[Path]hotIndex
	members    map[string]hotMember
	groups     int // in members
	lists      map[Path]hotList
	usage      map[string]hotUsage
	grantLists map[grantList]struct{} // rows that exist; see addGrantList
	paths      pathFilter
	recent     recent
	changed    [listStripes]Revision // when a list with this hash was last written
	cleared    Revision              // when all may have been
	missed     atomic.Int64          // lookups of new objects in the store since the last commit, by Views that decide
}

// hotList is a ListInfo that is valid from an entry of the log on. It has no revision for that,
// because a list can get its first timestamp without a new revision.
type hotList struct {
	ListInfo
	since uint64
}

// hotUsage is like hotList, for the usage of a scope.
type hotUsage struct {
	usageRow
	since uint64
}

// hotIndex is an index row that is valid from revision since on. Revision 0: there is no such
// row.
type hotIndex struct {
	indexRow
	since Revision
}

// hotMember is what Groups reads about a principal, valid from revision since on.
type hotMember struct {
	at     Revision // of the last change, 0: never
	groups []Path
	since  Revision
}

func newHot(m *meta) *hot {
	return &hot{revision: m.Revision, cleared: m.Revision, entry: m.Index, index: map[Path]hotIndex{}, records: map[Path]hotIndex{}, members: map[string]hotMember{}, lists: map[Path]hotList{},
		usage: map[string]hotUsage{}, grantLists: map[grantList]struct{}{}}
}

// list returns a list as a View of the state after entry sees it.
func (h *hot) list(p Path, entry uint64) (ListInfo, bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	l, ok := h.lists[p]
	return l.ListInfo, ok && l.since <= entry
}

// MayHaveChanged is false only if a list is as it was at a revision of this history. It reads no row, so it
// suits thousands of lists that seldom change.
func (v *View) MayHaveChanged(list Path, since Revision) bool {
	h := v.hot
	h.mu.RLock()
	defer h.mu.RUnlock()
	return max(h.cleared, h.changed[hashPath(list)%listStripes]) > since
}

// number returns the number of a list as a View at revision v sees it. Unlike the rest of a list, it
// stays when the list is written.
func (h *hot) number(p Path, v Revision) (Revision, bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	n := h.lists[p].begun
	return n, n != 0 && n <= v
}

func (h *hot) usageRow(scope string, entry uint64) (usageRow, bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	u, ok := h.usage[scope]
	return u.usageRow, ok && u.since <= entry
}

func (h *hot) learnList(p Path, l *ListInfo, entry uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.entry == entry {
		h.setList(p, l)
	}
}

func (h *hot) setList(p Path, l *ListInfo) {
	if len(h.lists) >= hotRows {
		clear(h.lists)
	}
	h.lists[p] = hotList{*l, h.entry}
}

// row returns the index row of p as a View at revision v sees it.
func (h *hot) row(p Path, v Revision) (indexRow, bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	e, ok := h.rows(p)[p]
	return e.indexRow, ok && e.since <= v
}

func (h *hot) member(principal string, v Revision) (hotMember, bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	m, ok := h.members[principal]
	return m, ok && m.since <= v
}

func (h *hot) hasGrantList(n grantList) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	_, ok := h.grantLists[n]
	return ok
}

func (h *hot) rows(p Path) map[Path]hotIndex {
	if isParent(p) {
		return h.index
	}
	return h.records
}

// learn caches what a View at revision v has read, unless there was a commit since. It does not
// cache that a record is absent, because most records that are looked for in vain are about to
// be created.
func (h *hot) learn(p Path, e indexRow, v Revision) {
	if !isParent(p) && (e.Revision == 0 || len(p) > hotRecordPath) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.revision == v {
		h.setRow(p, e)
	}
}

func (h *hot) learnMember(principal string, at Revision, groups []Path, v Revision) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.revision != v {
		return
	}
	h.forgetMember(principal)
	if len(h.members) >= hotRows || h.groups+len(groups) > hotGroups {
		h.forgetMembers()
	}
	h.members[principal] = hotMember{at: at, groups: groups, since: since(at, v)}
	h.groups += len(groups)
}

func (h *hot) forgetMember(principal string) {
	h.groups -= len(h.members[principal].groups)
	delete(h.members, principal)
}

func (h *hot) forgetMembers() {
	clear(h.members)
	h.groups = 0
}

func (h *hot) setRow(p Path, e indexRow) {
	rows, most := h.rows(p), hotRows
	if !isParent(p) {
		most = hotRecords
	}
	if len(rows) >= most {
		clear(rows)
	}
	rows[p] = hotIndex{e, since(e.Revision, h.revision)}
}

// since returns from which revision on a row is valid: the one that wrote it, or, if there is
// no row, the one at which it was looked for.
func since(made, seen Revision) Revision {
	if made == 0 {
		return seen
	}
	return made
}

// commit takes over what a batch changed or read. If the batch deleted ranges of rows,
// everything that is cached is dropped.
func (h *hot) commit(a *applier) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := h.revision
	h.recent.begin(before)
	h.revision, h.entry = a.meta.Revision, a.meta.Index
	if a.rangesDeleted {
		h.cleared = h.revision
		clear(h.index)
		clear(h.records)
		clear(h.lists)
		h.forgetMembers()
	}
	if a.rangesDeleted || len(h.usage)+len(a.usage) > hotRows {
		clear(h.usage)
	}
	for scope, u := range a.usage {
		h.usage[scope] = hotUsage{u.usageRow, h.entry}
	}
	if a.grantListsGone || len(h.grantLists)+len(a.grantLists) > hotRows {
		clear(h.grantLists)
	}
	maps.Copy(h.grantLists, a.grantLists)
	for p, e := range a.known {
		compared := e.Revision != 0 && e.Revision <= before && len(p) <= hotRecordPath // such as the target of a reference
		if _, read := h.records[p]; read || compared || isParent(p) {
			h.setRow(p, e)
		}
		if e.Revision > before {
			hash := hashPath(p)
			h.paths.add(hash)
			h.recent.add(hash)
		}
	}
	for hash := range a.requests {
		h.recent.add(hash)
	}
	h.paths.missed += a.missed + int(h.missed.Swap(0))
	for p, l := range a.lists {
		h.setList(p, l)
		h.changed[hashPath(p)%listStripes] = h.revision
	}
	for _, principal := range a.touched {
		h.forgetMember(principal)
	}
}
