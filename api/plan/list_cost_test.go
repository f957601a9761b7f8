package plan

import (
	"fmt"
	"strings"
	"testing"

	"quinto/api/kinds"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/internal/logging"
)

func TestSlowScansAreLoggedSparingly(t *testing.T) {
	var log strings.Builder
	planner := &Planner{log: logging.New(&log, logging.Options{})}
	q, _ := query.Parse("email=secret", query.Options{})
	scan := func(list, rows int, now fsm.Timestamp, want int) {
		t.Helper()
		a := newAccess(&Plan{Planner: planner, now: now}, kinds.Route{List: fsm.Path(fmt.Sprint("/", list))}, nil)
		(&listing{call: &call{access: a}, q: q, how: byScan, rows: rows}).logSlowScan()
		if got := strings.Count(log.String(), "query=email\n"); got != want {
			t.Fatalf("%d lines, want %d:\n%s", got, want, &log)
		}
	}
	scan(0, slowScanRows, 1, 0)
	scan(0, slowScanRows+1, 1, 1)
	for i := range 2 * maxSlowLists {
		scan(i, slowScanRows+1, 2, min(i+1, maxSlowLists))
	}
	scan(0, slowScanRows+1, 1+slowScanPause, maxSlowLists+1)
}
