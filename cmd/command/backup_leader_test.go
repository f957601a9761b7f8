//go:build unix

package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"quinto/node"
	"quinto/node/backup"
	"quinto/node/nodetest"
)

// A leader has copied a file for its archive, but not yet stored that. The next leader makes its own
// archive, and removes the copy, which nothing names. The first archive must not appear after that.
func TestFormerLeaderLeavesNoArchiveWithoutItsFiles(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	c := nodetest.Start(t, nodetest.Nodes(3), nodetest.INI(threeINI+inFolder), nodetest.Setting("quinto.backup_to", place),
		nodetest.Setting("quinto.backup_keep", "1000"), nodetest.Setting("quinto.cluster_principals", "system.Authenticated"))
	s := siteOf(t, c.Nodes[0])
	ask := func() string { _, answer := send(t, "POST", s.url+"__backups__", "{}"); return answer }
	archives := func() []string {
		all, _ := filepath.Glob(filepath.Join(place, "*"+backup.Suffix))
		return all
	}
	until(t, "the first archive", func() bool { return len(archives()) > 0 })
	s.attach("a", "one")
	s.attach("b", "other")
	var own []string
	until(t, "both files", func() bool { own = storedFiles(c.Flags(0)[3]); return len(own) == 2 })

	// The leader waits at a pipe that has the name of one copy.
	folder := filepath.Join(place, backup.FileFolder, strings.Split(filepath.Base(archives()[0]), "-")[1])
	copied, held := filepath.Join(folder, filepath.Base(own[0])), filepath.Join(folder, filepath.Base(own[1]))
	if err := errors.Join(os.MkdirAll(folder, 0o700), syscall.Mkfifo(held, 0o600)); err != nil {
		t.Fatal(err)
	}
	var pipe *os.File
	defer func() { _ = pipe.Close() }()
	former := 0 // the last node that was asked
	until(t, "the leader to reach the pipe", func() bool {
		if pipe, _ = os.OpenFile(held, os.O_WRONLY|syscall.O_NONBLOCK, 0); pipe != nil {
			return true
		}
		answer := ask()
		for i, n := range c.Nodes {
			if strings.Contains(answer, `"node":"`+n.Name()+`"`) {
				former = i
			}
		}
		return false
	})
	isCopied := func() bool { return slices.Contains(storedFiles(place), copied) }
	until(t, "the other copy", isCopied)
	attempts := func() int64 { b := backupState(t, c, former); return b.Made + b.Failed }
	before := attempts()

	until(t, "the deletion", func() bool { status, _ := send(t, "DELETE", s.url+records, ""); return status == 200 })
	until(t, "the next leader to remove that copy", func() bool {
		if leader := c.Nodes[former].Cluster(); leader.IsLeader() {
			_ = leader.TransferLeadership("test") // tried again
		}
		ask()
		return !isCopied()
	})
	_ = pipe.Close()
	until(t, "the former leader to finish", func() bool { return attempts() > before })
	until(t, "it to report no fault of the place", func() bool { return backupState(t, c, former).Error == "" })
	for _, archive := range archives() {
		good(t, "backup", "verify", archive)
	}
}

// When a whole cluster stops, its leader may be the last one. It still archives the end of the log,
// also after a segment was due that nobody could confirm.
func TestLastNodeToStopArchivesTheLog(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for an election with long timeouts")
	}
	t.Parallel()
	place := t.TempDir()
	// The leader must not notice that it is alone before it is stopped too.
	c := nodetest.Start(t, nodetest.Nodes(3), nodetest.INI(threeINI+inFolder), nodetest.Setting("quinto.backup_to", place),
		nodetest.Setting("quinto.archive_log", "true"), nodetest.Setting("quinto.archive_segment_seconds", "1"),
		nodetest.Setting("quinto.heartbeat_timeout_ms", "10000"), nodetest.Setting("quinto.election_timeout_ms", "10000"),
		nodetest.Setting("quinto.lease_timeout_ms", "10000"))
	leader := 0
	until(t, "a leader that archives", func() bool {
		leader = (leader + 1) % len(c.Nodes)
		log := backupState(t, c, leader).Log
		return log.Mine && log.Index > 0 && log.Entries == 0
	})
	siteOf(t, c.Nodes[leader]).attach("a", "text")
	c.Stop((leader + 1) % 3)
	c.Stop((leader + 2) % 3)
	time.Sleep(4 * time.Second) // the refusals show nowhere
	c.Stop(leader)
	if out := good(t, "backup", "verify", place); !strings.Contains(out, "undamaged: 1 files") {
		t.Error(out)
	}
}

func backupState(t *testing.T, c *nodetest.Cluster, i int) (b node.BackupState) {
	t.Helper()
	if err := json.Unmarshal([]byte(good(t, append([]string{"backup", "status", "--json"}, c.Flags(i)...)...)), &b); err != nil {
		t.Fatal(err)
	}
	return b
}

// Files are copied side by side, and the first failure cancels the others. That is no election, so
// the fault must show.
func TestFaultOfThePlaceIsNotTakenForAnElection(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	c := nodetest.Start(t, nodetest.Nodes(3), nodetest.INI(threeINI+inFolder), nodetest.Setting("quinto.backup_to", place),
		nodetest.Setting("quinto.cluster_principals", "system.Authenticated"))
	s := siteOf(t, c.Nodes[0])
	var archives, own []string
	until(t, "the first archive", func() bool {
		archives, _ = filepath.Glob(filepath.Join(place, "*"+backup.Suffix))
		return len(archives) > 0
	})
	const count = 16
	for i := range count {
		s.attach(fmt.Sprint("a", i), fmt.Sprint("text", i))
	}
	until(t, "all files", func() bool { own = storedFiles(c.Flags(0)[3]); return len(own) == count })
	folder := filepath.Join(place, backup.FileFolder, strings.Split(filepath.Base(archives[0]), "-")[1])
	for range 3 {
		_ = os.RemoveAll(folder) // so that the files are copied again
		for _, i := range []int{count/2 - 1, count - 1} {
			if err := os.MkdirAll(filepath.Join(folder, filepath.Base(own[i])), 0o700); err != nil { // cannot be read
				t.Fatal(err)
			}
		}
		var leader int
		until(t, "a leader", func() bool {
			leader = slices.IndexFunc(c.Nodes, func(n *node.Node) bool { return n.Cluster().IsLeader() })
			return leader >= 0
		})
		term, failed := c.Nodes[leader].Cluster().Term(), backupState(t, c, leader).Failed
		elected := func() bool { now, _, _ := c.Nodes[leader].Cluster().Leading(); return now != term }
		until(t, "a failure", func() bool {
			send(t, "POST", s.url+"__backups__", "{}")
			return elected() || backupState(t, c, leader).Failed > failed
		})
		time.Sleep(100 * time.Millisecond) // the error was erased just after it was noted
		if b := backupState(t, c, leader); b.Error == "" && !elected() {
			t.Fatalf("the failure does not show: %+v", b)
		}
	}
}
