package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"quinto/internal/servers"
)

// usage is what was used of the machine. It is zero on systems without /proc.
type usage struct {
	nodes, idle, stolen float64 // ms of all processors; stolen: by the host of a virtual machine
	others              float64 // the same for all programs but the nodes and this one
	written, read       float64 // bytes, by the nodes
}

// usage returns the sums so far. See proc_stat(5).
func (c *contender) usage() usage {
	const tick = 10 // ms
	var user, nice, system, idle, waiting, hard, soft, stolen float64
	stat, _ := os.ReadFile("/proc/stat")
	_, _ = fmt.Sscan(string(stat), new(string), &user, &nice, &system, &idle, &waiting, &hard, &soft, &stolen)
	nodes := milliseconds(c.cpuTime())
	others := tick*(user+nice+system+hard+soft) - nodes - milliseconds(ownTime())
	return usage{nodes, tick * (idle + waiting), tick * stolen, others, c.diskBytes("write_bytes"), c.diskBytes("read_bytes")}
}

// diskBytes adds up a field of proc_pid_io(5) for all nodes.
func (c *contender) diskBytes(field string) (sum float64) {
	for _, n := range c.Nodes {
		bytes, _ := strconv.ParseFloat(servers.ProcField(fmt.Sprintf("/proc/%d/io", n.PID()), field), 64)
		sum += bytes
	}
	return sum
}

// watch returns the usage in each second of a cell whose warm-up begins now.
func (c *contender) watch(ctx context.Context, span time.Duration) (seconds []usage) {
	time.Sleep(warmUp(span))
	begun, last := time.Now(), c.usage()
	for at := time.Second; at <= span && ctx.Err() == nil; at += time.Second {
		time.Sleep(time.Until(begun.Add(at)))
		u := c.usage()
		seconds = append(seconds, usage{u.nodes - last.nodes, u.idle - last.idle, u.stolen - last.stolen, max(0, u.others-last.others),
			u.written - last.written, u.read - last.read})
		last = u
	}
	return seconds
}
