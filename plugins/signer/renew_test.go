package signer

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

const idleName = "test.idle_signer"

// idle is the plugin without its task, which a test runs itself, by a clock of its own.
type idle struct{ Signer }

var lastIdle atomic.Pointer[idle]

func (s *idle) Lead(ctx context.Context) { <-ctx.Done() }

// Commands returns none, because the plugin itself has their names.
func (*idle) Commands() []plugins.Command { return nil }

func (s *idle) Attach(h plugins.Host) {
	s.Signer.Attach(&stoppedHost{Host: h})
	lastIdle.Store(s)
}

// stoppedHost has a clock that only a test moves.
type stoppedHost struct {
	plugins.Host
	now atomic.Int64
}

func (h *stoppedHost) Now() fsm.Timestamp { return fsm.Timestamp(h.now.Load()) }

func init() {
	all := plugins.Registered().Modules()
	own := all[slices.IndexFunc(all, func(m plugins.Module) bool { return m.Name == Name })]
	plugins.Register(plugins.Module{Name: idleName, Settings: own.Settings, New: func() any { return new(idle) }})
}

func TestAnEmptySignatureIsRenewedEachMinute(t *testing.T) {
	for name, settings := range map[string][]string{"by default": nil, "without other renewals": {renewSetting, "0"}} {
		t.Run(name, func(t *testing.T) {
			var signature atomic.Value
			signature.Store("")
			s := open(t, slices.Concat(settings, []string{"includes", "kinto_remote_settings.changes " + idleName}, withStandIn(t, "main-workspace.c", func() []byte {
				return fmt.Appendf(nil, `[{"signature":%q,"x5u":"","ref":""}]`, signature.Load())
			}))...)
			signer := &lastIdle.Load().Signer
			clock := signer.host.(*stoppedHost)
			s.put("a", "{}")
			s.ask(200, "ed", toReview)
			began := clock.Host.Now()
			s.ask(200, "rev", toSign)
			ended := clock.Host.Now()

			changeset := func() canon.Value { return s.do(200, "", "GET", dst+"/changeset?_expected=0", "") }
			s.has(changeset(), `"signature":""`, `"id":"a"`)
			rounds := &renewer{Signer: signer, seen: map[fsm.Path]verdict{}, took: map[fsm.Path]fsm.Timestamp{}}
			const minute = fsm.Timestamp(time.Minute / time.Millisecond)
			for _, round := range []struct {
				at  fsm.Timestamp
				due bool
			}{{began + minute - 1, false}, {ended + minute, true}, {ended + 2*minute - 1, false}} {
				before := member(changeset(), "timestamp")
				clock.now.Store(int64(round.at))
				if err := rounds.renewAll(t.Context()); err != nil || canon.Equal(before, member(changeset(), "timestamp")) == round.due {
					t.Fatalf("after %d ms, a new timestamp is due: %t. It was %s, and now: %s, %v", round.at-ended, round.due, before, changeset(), err)
				}
			}

			signature.Store("real")
			clock.now.Store(int64(ended + 2*minute))
			var task sync.WaitGroup
			task.Go(func() { signer.Lead(t.Context()) })
			t.Cleanup(task.Wait)
			s.until("both copies are renewed", func() bool {
				return strings.Count(string(changeset())+string(s.get(pre)), `"signature":""`) == 0
			})
			s.has(changeset(), `"signature":"real"`, `"id":"a"`)
		})
	}
}

func TestNothingIsPublishedWhileAutographFails(t *testing.T) {
	var down atomic.Bool
	s := open(t, withStandIn(t, "main-workspace", func() []byte {
		if down.Load() {
			panic(http.ErrAbortHandler)
		}
		return []byte(`[{"signature":"","x5u":"","ref":""}]`) // so there is no real one to protect
	})...)
	s.put("a", "{}")
	s.ask(200, "ed", toReview)
	down.Store(true)
	s.ask(500, "rev", toSign)
	s.do(500, "ed", "PUT", src+"2", "")
	for _, path := range []string{dst + "/records/a", src + "2", pre + "2", dst + "2"} {
		s.do(404, "ed", "GET", path, "")
	}
}
