package signer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quinto/plugins"
)

// editWithoutPause has "ed" write drafts until the test ends. Each of them has to be stored.
func (s *site) editWithoutPause() {
	ctx, stop := context.WithCancel(s.Context())
	var editors sync.WaitGroup
	s.Cleanup(func() { stop(); editors.Wait() })
	editors.Go(func() {
		client := s.Nodes[0].Client("basicauth:ed")
		for i := 0; ctx.Err() == nil; i++ {
			req, _ := http.NewRequest(http.MethodPut, s.Nodes[0].URL()+src+"/records/busy", strings.NewReader(fmt.Sprintf(`{"data":{"n":%d}}`, i)))
			req.Header.Set("Content-Type", "application/json")
			resp, err := client.Do(req)
			if err != nil {
				s.Error(err)
				return
			}
			if resp.Body.Close(); resp.StatusCode > http.StatusCreated {
				s.Errorf("an edit got %d", resp.StatusCode)
				return
			}
		}
	})
}

func TestALongStepEndsWhileDraftsAreEdited(t *testing.T) {
	for name, settings := range map[string][]string{"local": nil, "autograph": withAutograph(t, "main-workspace")} {
		t.Run(name, func(t *testing.T) {
			s := open(t, settings...)
			s.imports(1500, `{"a":"`+strings.Repeat("x", 500)+`"}`)
			s.editWithoutPause()
			s.ask(200, "ed", toReview)
			s.batch(200, "ed", part("PUT", src+"/records/a", "{}"), part("PATCH", src, `{"status":"to-rollback"}`))
			s.do(404, "ed", "GET", src+"/records/i1500-0", "")
		})
	}
}

func TestAStepEndsWithASlowAutographWhileDraftsAreEdited(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for Autograph")
	}
	const call = 5500 * time.Millisecond
	for name, c := range map[string]struct {
		timeout string
		late    time.Duration // after which a change passes the hold
	}{
		"in the time of a forwarded request": {"10", 0},
		"after it has lost a whole call":     {"30", call},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var lose atomic.Pointer[func()]
			s := open(t, append(withStandIn(t, "main-workspace", func() []byte {
				if f := lose.Load(); f != nil {
					time.Sleep(c.late)
					(*f)()
					time.Sleep(call - c.late)
				}
				return []byte(`[{"signature":"s","x5u":"","ref":""}]`)
			}), "signer.main-workspace."+reviewSetting, "false", "quinto.request_timeout_seconds", c.timeout)...)
			s.put("a", "{}")
			once := sync.OnceFunc(func() { s.imports(1, "{}") }) // like an edit that was decided before the hold
			lose.Store(&once)
			s.editWithoutPause()
			s.ask(200, "ed", toSign) // it signs two copies
			s.get(dst + "/records/i1-0")
		})
	}
}

func TestAnEditDoesNotSpendAllItsTimeOnAStepThatHangs(t *testing.T) {
	var s Signer
	step, edit := plugins.WithMemo(t.Context()), plugins.WithMemo(t.Context())
	s.hold(step, src)
	edit, cancel := context.WithTimeout(edit, maxWait/2)
	defer cancel()
	later, ok := errors.AsType[*plugins.Deferred](s.awaitStep(edit, src))
	if !ok || later.Work(edit) != nil || edit.Err() != nil || s.awaitStep(edit, src) != nil {
		t.Errorf("it waits: %v; its time: %v", ok, edit.Err())
	}
}

// What to-resign signs does not depend on drafts.
func TestAnEditCostsNoSignatureThatIsStillGood(t *testing.T) {
	var calls atomic.Int32
	var meanwhile atomic.Pointer[func()]
	s := open(t, withStandIn(t, "main-workspace", func() []byte {
		calls.Add(1)
		if edit := meanwhile.Load(); edit != nil {
			(*edit)()
			time.Sleep(10 * watchEvery)
		}
		return []byte(`[{"signature":"s","x5u":"","ref":""}]`)
	})...)
	s.put("a", "{}")
	calls.Store(0)
	s.ask(200, "ed", toResign)
	usual := calls.Swap(0)
	edit := sync.OnceFunc(func() { s.imports(1, "{}") }) // like an edit that has lost its patience
	meanwhile.Store(&edit)
	if s.ask(200, "ed", toResign); calls.Load() != usual {
		t.Errorf("%d calls instead of %d", calls.Load(), usual)
	}
}
