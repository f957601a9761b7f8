package clients

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"quinto/scripts/internal/checker"
)

// farNode answers each poll with an empty list, after a delay.
type farNode struct{ delay time.Duration }

func (farNode) Name() string { return "far" }

func (n farNode) Send(ctx context.Context, _ *Request) Answer {
	select {
	case <-time.After(n.delay):
		return Answer{Status: http.StatusOK, ETag: 1, Body: []byte(`{"data":[]}`), Sent: true}
	case <-ctx.Done():
		return Answer{Err: ctx.Err(), Sent: true}
	}
}

func TestImpatientPollerComesToAnEndWithFarNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{Start: time.Now(), Add: func(*checker.Line) {}, Pollers: 3,
			Impatient: 400 * time.Millisecond, Patient: 2 * time.Second})
		l.Use([]Node{farNode{delay: time.Second}})
		for _, p := range l.NewPollers() {
			if !p.Poll() {
				t.Errorf("%s gives up on a healthy node", p.name)
			}
		}
	})
}
