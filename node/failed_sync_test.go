package node

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"quinto/api/config"
	"quinto/cluster"
	"quinto/fsm/store"
)

// failingTerms cannot store a term.
type failingTerms struct{ raft.StableStore }

// Set implements raft.StableStore.
func (failingTerms) Set(_, _ []byte) error { return syscall.EIO }

// The Raft library and Pebble panic at these two errors, in any goroutine.
func TestFailedSyncEndsTheProcessWithOneLine(t *testing.T) {
	const folderOfChild = "QUINTO_TEST_FOLDER"
	term, folder := noSimulation, noSimulation
	term.Cluster = func(c *cluster.Config) {
		c.OpenLog = func() (raft.LogStore, raft.StableStore, func() error, error) {
			s := raft.NewInmemStore()
			return s, failingTerms{s}, func() error { return nil }, nil
		}
	}
	folder.Store = func(o *store.Options) {
		marked := false
		o.FS = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
			name := filepath.Base(op.Path)
			marked = marked || op.Kind == errorfs.OpCreate && strings.HasPrefix(name, "marker.")
			if marked && op.Kind == errorfs.OpFileSync && name == "db-1" {
				return syscall.EIO
			}
			return nil
		}))
	}
	for name, below := range map[string]*Simulation{"term": &term, "folder": &folder} {
		t.Run(name, func(t *testing.T) {
			if dir := os.Getenv(folderOfChild); dir != "" {
				ini := filepath.Join(dir, "k.ini")
				if err := os.WriteFile(ini, []byte("[app:main]\nkinto.userid_hmac_secret = a\nquinto.data_dir = "+filepath.Join(dir, "data")+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
				c, err := config.Load(config.Options{Path: ini, Flags: map[string]string{config.PortKey: "0"}})
				if err == nil {
					_, err = Setup{Config: c, Simulation: below, Exit: func(why error) { fmt.Println("exit:", why); os.Exit(1) }}.Open(t.Context())
				}
				t.Fatal("Open has returned: ", err)
			}
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
			child.Env = append(os.Environ(), folderOfChild+"="+t.TempDir())
			out, _ := child.CombinedOutput()
			if text := string(out); !strings.HasPrefix(text, "exit: ") || !strings.Contains(text, name) || !strings.Contains(text, syscall.EIO.Error()) {
				t.Errorf("%.500s", text)
			}
		})
	}
}
