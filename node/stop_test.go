package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"quinto/api/config"
	"quinto/fsm"
	"quinto/fsm/store"
)

// The database repeats a failed flush without end. The stop waited for that until its time was up, and
// said that the place of the archives does not answer.
func TestStopDoesNotWaitForAFullDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ini := filepath.Join(dir, "k.ini")
	text := "[server:main]\nhost = 127.0.0.1\n[app:main]\nkinto.userid_hmac_secret = a\nquinto.backup_interval_seconds = 1\n" +
		"quinto.data_dir = " + filepath.Join(dir, "data") + "\nquinto.backup_to = " + filepath.Join(dir, "archives") + "\n"
	if err := os.WriteFile(ini, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(config.Options{Path: ini, Flags: map[string]string{config.PortKey: "0"}})
	if err != nil {
		t.Fatal(err)
	}
	var full, refused atomic.Bool
	below := noSimulation
	below.Store = func(o *store.Options) {
		o.FS = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if full.Load() && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
				refused.Store(true)
				return syscall.ENOSPC
			}
			return nil
		}))
	}
	n, err := Setup{Config: c, Simulation: &below}.Open(t.Context())
	if err == nil {
		t.Cleanup(func() { _ = n.Close() })
		err = n.WaitReady(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	full.Store(true)
	// If this is refused, the flush of an earlier write has failed already.
	_, _ = n.cluster.Propose(t.Context(), fsm.Txn{Now: n.cluster.Now(), Ops: []fsm.Op{{Type: fsm.OpPut, Path: "/buckets/b", Data: []byte("{}")}}})
	for end := time.Now().Add(time.Minute); !refused.Load(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("no archive was begun")
		}
	}
	if err := n.Close(); !errors.Is(err, syscall.ENOSPC) || errors.Is(err, store.ErrFlushTimeout) {
		t.Errorf("Close: %v", err)
	}
	if why := n.backups.status().Error; !strings.Contains(why, syscall.ENOSPC.Error()) {
		t.Errorf("the archive has ended with %q", why)
	}
}
