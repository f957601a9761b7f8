package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"quinto/internal/servers"
)

// syncDelay is about what a sync takes on a network disk in a cloud.
const syncDelay = time.Millisecond

// withSlowSyncs returns a program in dir that runs program, and delays the return of each of its
// syncs. strace stops at no other system call, and with -D the process keeps its id.
func withSlowSyncs(program, dir string) (string, error) {
	if _, err := exec.LookPath("strace"); err != nil {
		return "", fmt.Errorf("strace is needed to delay syncs: %w", err)
	}
	const calls = "fsync,fdatasync"
	script := fmt.Sprintf("#!/bin/sh\nexec strace -D -f --seccomp-bpf -qq -o /dev/null -e signal=none -e trace=%s -e inject=%[1]s:delay_exit=%d %q \"$@\"\n",
		calls, syncDelay.Microseconds(), program)
	path := filepath.Join(dir, "slow-"+filepath.Base(program))
	return path, os.WriteFile(path, []byte(script), 0o700)
}

// measureCloudDisk is the comparison with etcd, on a disk that is slower for all.
func measureCloudDisk(ctx context.Context, o options, dir string) (_ *part, err error) {
	etcd, err := servers.Tool(ctx, ".", "etcd")
	if err != nil {
		return nil, err
	}
	if etcd, err = withSlowSyncs(etcd, dir); err != nil {
		return nil, err
	}
	if o.quinto, err = withSlowSyncs(o.quinto, dir); err != nil {
		return nil, err
	}
	all, err := startBesideEtcd(ctx, o, etcd, dir)
	defer func() { err = errors.Join(err, stopAll(all)) }()
	if err != nil {
		return nil, err
	}
	rows, err := sideBySide(ctx, o, all, rivalWorkloads)
	if err != nil {
		return nil, err
	}
	p := &part{title: "Beside etcd, on a slower disk", how: roundsOf(o) +
		fmt.Sprintf("Each sync of each server returns %s later, as on a network disk in a cloud. strace adds the delay.", syncDelay)}
	p.besideEtcd(rows)
	return p, nil
}
