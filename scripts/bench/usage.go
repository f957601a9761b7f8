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

// machineTime returns the ms of all processors so far. See proc_stat(5).
func machineTime() (busy, idle, stolen float64) {
	const tick = 10 // ms
	var user, nice, system, waiting, hard, soft float64
	stat, _ := os.ReadFile("/proc/stat")
	_, _ = fmt.Sscan(string(stat), new(string), &user, &nice, &system, &idle, &waiting, &hard, &soft, &stolen)
	return tick * (user + nice + system + hard + soft), tick * (idle + waiting), tick * stolen
}

// maxSettles bounds the pauses after one cell.
const maxSettles = 10

// awaitIdle pauses until less than half a processor is busy. Otherwise the compactions that one server
// has left over would slow down the next one.
func awaitIdle() {
	for range maxSettles {
		before, _, _ := machineTime()
		time.Sleep(settle)
		if after, _, _ := machineTime(); after-before < milliseconds(settle)/2 {
			return
		}
	}
}

// usage returns the sums so far.
func (c *contender) usage() usage {
	busy, idle, stolen := machineTime()
	nodes := milliseconds(c.cpuTime())
	return usage{nodes, idle, stolen, busy - nodes - milliseconds(ownTime()), c.diskBytes("write_bytes"), c.diskBytes("read_bytes")}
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
