package plan

import (
	"strconv"
	"sync"

	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
)

// showCost says in a header how the list was read. It is only for those who may read all of it:
// it would tell others how much there is. Writes and batches do without it, because a repeated one
// has to get the same answer.
func (l *listing) showCost(out *reply.Reply) {
	if out == nil || l.how == "" || !l.seesAll() || l.overlay != nil || l.parts {
		return
	}
	cost := l.how + " read=" + strconv.Itoa(l.rows)
	if l.building != "" {
		cost += " building=" + l.building
	}
	out.Header = append(out.Header, protocol.Field(protocol.QueryHeader, cost))
}

const (
	// slowScanRows is how many objects a scan may read without being logged.
	slowScanRows = 100_000
	// In slowScanPause ms, each list is logged once, and at most maxSlowLists are.
	slowScanPause = 60_000
	maxSlowLists  = 100
)

// logSlowScan tells the operator which fields want an index. It logs no values.
func (l *listing) logSlowScan() {
	if l.how == byScan && l.rows > slowScanRows && l.slow.first(l.List, l.now) {
		l.log.Info("a query read many objects; an index may help", "list", l.List, "read", l.rows, "query", l.q.Shape())
	}
}

// slowLists are the lists that were logged lately.
type slowLists struct {
	mu     sync.Mutex
	since  fsm.Timestamp
	logged map[fsm.Path]bool
}

// first reports whether a list may be logged now, and notes that it is.
func (s *slowLists) first(list fsm.Path, now fsm.Timestamp) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.logged == nil || now-s.since >= slowScanPause {
		s.since, s.logged = now, map[fsm.Path]bool{}
	}
	if s.logged[list] || len(s.logged) >= maxSlowLists {
		return false
	}
	s.logged[list] = true
	return true
}
