package main

import (
	"context"
	"path/filepath"
	"strings"
	"time"

	"quinto/cluster/raftlog"
	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

// usage is what a node uses of its machine, in bytes.
type usage struct {
	memory int64 // maximum
	log    int64 // Raft's log
	disk   int64 // everything that it has written, including the log and its messages
}

type usages []usage

func measureAll(nodes []*testcluster.Node) usages {
	all := make(usages, len(nodes))
	for i, n := range nodes {
		all[i] = measureNode(n)
	}
	return all
}

func measureNode(n *testcluster.Node) (u usage) {
	if n.Running() {
		u.memory = anonymous(n)
	}
	u.log = servers.FileBytes(filepath.Join(n.Dir, raftlog.FileName))
	u.disk = servers.FileBytes(n.Dir) + servers.FileBytes(n.LogFile())
	return u
}

// anonymous returns the memory that only this process uses. Pages of mapped files do not count,
// because the kernel can take them back when it needs the memory.
func anonymous(n *testcluster.Node) int64 { return servers.Memory(n.PID(), "RssAnon") }

// sampleEach is the time between two measurements of the nodes' memory.
const sampleEach = 50 * time.Millisecond

// watchMemory records the maximum memory of each node until ctx ends. The returned function
// waits for that, and adds the maximum to later measurements.
func watchMemory(ctx context.Context, nodes []*testcluster.Node) (addTo func(usages)) {
	peaks, done := make([]int64, len(nodes)), make(chan struct{})
	go func() {
		defer close(done)
		for each := time.NewTicker(sampleEach); ; {
			for i, n := range nodes {
				peaks[i] = max(peaks[i], anonymous(n))
			}
			select {
			case <-ctx.Done():
				each.Stop()
				return
			case <-each.C:
			}
		}
	}()
	return func(all usages) {
		<-done
		for i := range all {
			all[i].memory = max(all[i].memory, peaks[i])
		}
	}
}

// most returns the growth of the node that grew most, for each metric.
func (before usages) most(after usages) (u usage) {
	for i := range before {
		u.memory = max(u.memory, after[i].memory-before[i].memory)
		u.log = max(u.log, after[i].log-before[i].log)
		u.disk = max(u.disk, after[i].disk-before[i].disk)
	}
	return u
}

func lastLine(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return lines[len(lines)-1]
}
