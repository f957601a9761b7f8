//go:build unix

package raftlog

import "github.com/hashicorp/raft-wal/types"

// segmentFiles returns the WAL's own way to handle files. Only Windows needs another.
func segmentFiles(plain types.VFS) types.VFS { return plain }
