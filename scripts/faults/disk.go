package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

const (
	smallDisk = 256 << 20 // bytes: more than the free space that quinto demands; the file is sparse
	largeDisk = 4 << 30   // bytes: room for a log of the default size, and for a long run
	// A separate process thaws a frozen file system after this time, whatever happens to this
	// program: a process that writes to a frozen one cannot even be killed.
	thawAfter = 40 * time.Second
	slowIOPS  = 20
	throttle  = "/sys/fs/cgroup/blkio"
)

// disk is an ext4 file system in a file, mounted as a node's data folder.
type disk struct {
	node     *testcluster.Node
	image    string
	deadline *exec.Cmd // thaws it; nil: not frozen
	group    string    // cgroup that slows it; empty: none
}

func newDisk(dir string, n *testcluster.Node, size int64) (*disk, error) {
	d := &disk{node: n, image: filepath.Join(dir, n.Name+".img")}
	f, err := os.OpenFile(d.image, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(f.Truncate(size), f.Close(), d.format()); err != nil {
		return nil, err
	}
	return d, d.mount()
}

func tool(name string, args ...string) error {
	_, err := servers.Run(exec.Command(name, args...))
	return err
}

func (d *disk) format() error { return tool("mkfs.ext4", "-q", "-F", "-m", "0", d.image) }

// wipe replaces the disk by an empty one. The node has to be dead.
func (d *disk) wipe() error { return errors.Join(d.unmount(), d.format(), d.mount()) }

func (d *disk) mount() error { return tool("mount", "-o", "loop", d.image, d.node.Dir) }

func (d *disk) unmount() error {
	var err error
	for range 50 {
		if err = tool("umount", d.node.Dir); err == nil {
			return nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	return err
}

func (d *disk) close() error {
	err := d.unmount()
	if d.group != "" {
		err = errors.Join(err, os.Remove(d.group))
	}
	return err
}

func (d *disk) freeze() error {
	d.deadline = exec.Command("sh", "-c", fmt.Sprintf("sleep %d; fsfreeze -u '%s'", int(thawAfter.Seconds()), d.node.Dir))
	d.deadline.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := d.deadline.Start(); err != nil {
		return err
	}
	return tool("fsfreeze", "-f", d.node.Dir)
}

func (d *disk) thaw() error {
	if d.deadline == nil {
		return nil
	}
	err := tool("fsfreeze", "-u", d.node.Dir)
	_ = syscall.Kill(-d.deadline.Process.Pid, syscall.SIGKILL)
	_ = d.deadline.Wait()
	d.deadline = nil
	return err
}

// fill takes all free space with a file, and returns its path.
func (d *disk) fill() (string, error) {
	path := filepath.Join(d.node.Dir, "filler")
	f, err := os.Create(path)
	if err != nil {
		return "", err
	}
	block := make([]byte, 1<<20)
	for size := len(block); size >= 4096; {
		if _, err := f.Write(block[:size]); errors.Is(err, unix.ENOSPC) {
			size /= 2
		} else if err != nil {
			return path, errors.Join(err, f.Close())
		}
	}
	err = f.Close()
	return path, err
}

// slow lets the node's process write only slowIOPS times a second.
func (d *disk) slow() error {
	device, err := deviceNumber(d.node.Dir)
	if err != nil {
		return err
	}
	d.group = filepath.Join(throttle, fmt.Sprintf("quinto-faults-%d-%s", os.Getpid(), d.node.Name))
	if err := os.Mkdir(d.group, 0o755); err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(d.group, "blkio.throttle.write_iops_device"), fmt.Appendf(nil, "%s %d", device, slowIOPS), 0),
		os.WriteFile(filepath.Join(d.group, "cgroup.procs"), fmt.Append(nil, d.node.PID()), 0))
}

func (d *disk) fast() error {
	return os.WriteFile(filepath.Join(throttle, "cgroup.procs"), fmt.Append(nil, d.node.PID()), 0)
}

// cut copies the disk as a loss of power would leave it: without what was not synced. The
// node has to be paused, so that the copy shows one moment.
func (d *disk) cut() error { return tool("cp", "--sparse=always", d.image, d.image+".cut") }

// restore replaces the disk by the copy. The node has to be dead.
func (d *disk) restore() error {
	return errors.Join(d.unmount(), os.Rename(d.image+".cut", d.image), d.mount())
}

// tryDisk finds out whether this machine allows such disks.
func tryDisk(dir string) error {
	n := &testcluster.Node{Name: "trial", Dir: filepath.Join(dir, "trial")}
	if err := os.MkdirAll(n.Dir, 0o700); err != nil {
		return err
	}
	d, err := newDisk(dir, n, smallDisk)
	if err == nil {
		err = errors.Join(d.freeze(), d.thaw(), d.close())
	}
	if d != nil {
		err = errors.Join(err, os.Remove(d.image))
	}
	return errors.Join(err, os.RemoveAll(n.Dir))
}

// disk returns the disk of a node. In a fault that needs disks, each node has one.
func (w *world) disk(n *testcluster.Node) *disk {
	return w.disks[slices.IndexFunc(w.disks, func(d *disk) bool { return d.node == n })]
}

func diskFaults() []*fault {
	all := []*fault{
		{name: "hung-disk-leader", do: hungDisk, hold: 15 * time.Second, weight: 2},
		{name: "slow-disk-leader", do: slowDisk, weight: 1},
		{name: "full-disk-leader", do: fullDisk(leader), weight: 1},
		{name: "full-disk-follower", do: fullDisk(follower), weight: 1},
		{name: "power-cut-leader", do: powerCut(leader), weight: 1},
		{name: "power-cut-majority", do: powerCut(majority), weight: 1},
		{name: "power-cut-all", do: powerCut(everyone), times: 2, weight: 3},
	}
	for _, h := range all {
		h.disks = true
	}
	return all
}

func hungDisk(_ context.Context, r *run) (string, func() error, error) {
	n := r.leader
	d := r.disk(n)
	return n.Name, func() error { return errors.Join(d.thaw(), start(n)) }, d.freeze()
}

func slowDisk(_ context.Context, r *run) (string, func() error, error) {
	d := r.disk(r.leader)
	return r.leader.Name, d.fast, d.slow()
}

func fullDisk(who whom) injector {
	return func(_ context.Context, r *run) (string, func() error, error) {
		n := who(r)[0]
		path, err := r.disk(n).fill()
		return n.Name, func() error { return errors.Join(os.Remove(path), start(n)) }, err
	}
}

func powerCut(who whom) injector {
	return func(ctx context.Context, r *run) (string, func() error, error) {
		hit := who(r)
		return names(hit), func() error { return each(hit, start) }, errors.Join(
			// What the kernel happened to write a moment ago must not help.
			each(hit, func(n *testcluster.Node) error { return tool("sync", "-f", n.Dir) }),
			servers.Sleep(ctx, 2*time.Second),
			each(hit, (*testcluster.Node).Pause),
			each(hit, func(n *testcluster.Node) error { return errors.Join(r.disk(n).cut(), n.Kill()) }),
			each(hit, func(n *testcluster.Node) error { return r.disk(n).restore() }))
	}
}
