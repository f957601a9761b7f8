package changes

import (
	"testing"

	"quinto/fsm"
)

func TestBroadcastsAreDebounced(t *testing.T) {
	for _, c := range []struct{ newest, now, want fsm.Timestamp }{
		{1100, 1200, 1000}, {1200, 1400, 1000}, {1200, 1501, 1200}, {1301, 1302, 1301}, {900, 2000, 1000}, {900, 5000, 900}, {0, 5000, 1000},
	} {
		if got := (broadcast{Timestamp: 1000, Expires: 5000}).next(c.newest, c.now, 300); got.Timestamp != c.want {
			t.Errorf("%+v: got %d", c, got.Timestamp)
		}
	}
}
