package node

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
)

// A handler goes on after its connection is closed, so the limit on connections does not bound it.
func TestTooManyRequestsForMetricsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		finish := make(chan struct{})
		h := fewAtATime(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-finish }))
		get := func() *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			h(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
			return w
		}
		for range monitorConnections {
			go get()
		}
		synctest.Wait()
		if w := get(); w.Code != http.StatusServiceUnavailable || w.Header().Get("Retry-After") == "" {
			t.Errorf("one too many: %d %v", w.Code, w.Header())
		}
		close(finish)
		synctest.Wait()
		if w := get(); w.Code != http.StatusOK {
			t.Errorf("after the others have ended: %d", w.Code)
		}
	})
}
