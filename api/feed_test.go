package api

import (
	"errors"
	"testing"

	"quinto/api/live"
	"quinto/fsm"
)

// When there were more changes than fit into the time of a request, a feed was refused every time.
func TestPageOfAFeedWhoseTimeIsOver(t *testing.T) {
	for _, c := range []struct {
		at   fsm.Revision
		err  error
		end  fsm.Revision
		more bool
	}{
		{5, fsm.ErrTimeOver, 5, true},
		{3, fsm.ErrTimeOver, 3, false},
		{5, fsm.ErrTrimmed, 5, false},
		{5, nil, 9, false},
	} {
		p := page{at: live.EventID{Revision: c.at}}
		err := p.end(c.err, 3, live.EventID{Revision: 9})
		if p.at.Revision != c.end || p.more != c.more || !errors.Is(err, c.err) != c.more {
			t.Errorf("at %d, %v: %v, more %t, %v", c.at, c.err, p.at, p.more, err)
		}
	}
}
