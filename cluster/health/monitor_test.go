package health

import (
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A clock only counts as wrong if a majority of the voters differs from it in the same direction.
func TestClockIsWrongOnlyAgainstAMajority(t *testing.T) {
	servers := []raft.Server{{ID: "self"}, {ID: "a"}, {ID: "b"}}
	for _, c := range []struct {
		a, b  time.Duration
		wrong bool
	}{{0, 0, false}, {time.Hour, 0, false}, {time.Hour, -time.Hour, false}, {time.Hour, time.Hour, true}, {-time.Hour, -time.Hour, true}} {
		told := false
		state := NewState(slog.New(slog.DiscardHandler), func() { told = true })
		m := NewMonitor(t.Context(), Config{ClockMax: time.Minute, ExchangeInterval: time.Hour}, state, nil, nil, nil)
		m.by["a"] = &seen{status: new(Status), heard: time.Now(), skew: c.a}
		m.by["b"] = &seen{status: new(Status), heard: time.Now(), skew: c.b}
		m.checkClocks(servers)
		if err := m.ClockError(); (err != nil) != c.wrong || told != c.wrong {
			t.Errorf("%+v: %v, the node was told: %v", c, err, told)
		}
	}
}
