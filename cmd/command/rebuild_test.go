package command

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"quinto/cluster/membership"
)

// A node that is behind knows a leader and sees ready voters, but may list members that were removed.
func TestARebuildOnlyBelievesANodeThatIsUpToDate(t *testing.T) {
	dir := t.TempDir()
	if _, err := membership.OpenIdentity(dir, "a"); err != nil {
		t.Fatal(err)
	}
	behind := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("_consistency") == "linearizable" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = io.WriteString(w, `{"leader": "b", "members": [{"name": "a"}, {"name": "b", "suffrage": "voter", "ready": true}]}`)
	}))
	defer behind.Close()
	bad(t, ExitFailure, "answers 503", "cluster", "rebuild", "--data", dir, "--http", behind.URL)
}
