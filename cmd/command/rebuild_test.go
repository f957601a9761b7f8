package command

import (
	"fmt"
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

// Staging and production often have the same names of nodes, and a restored copy has the same users.
func TestARebuildDoesNotBelieveAnotherCluster(t *testing.T) {
	dir := t.TempDir()
	id, err := membership.OpenIdentity(dir, "a")
	if err == nil {
		err = id.Update(func(d *membership.IdentityData) { d.ID, d.Epoch = "ours", 100 })
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		member   string
		revision int
		want     string
	}{
		{`{"name": "c", "id": "theirs"}`, 100, "is not a member"},
		{`{"name": "a", "id": "theirs"}`, 100, "is not a member"},
		{`{"name": "a"}`, 100, "is not a member"},
		{`{"name": "a", "id": "ours"}`, 99, "knows nothing of the recovery"},
	} {
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprintf(w, `{"leader": "b", "revision": %d, "members": [%s, {"name": "b", "suffrage": "voter", "ready": true}]}`, c.revision, c.member)
		}))
		bad(t, ExitFailure, c.want, "cluster", "rebuild", "--data", dir, "--http", other.URL)
		other.Close()
	}
}
