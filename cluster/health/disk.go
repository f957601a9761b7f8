package health

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"quinto/fsm"
)

const diskInterval = 2 * time.Second // between measurements of the disk for the status

// checkSpace refuses writes while there is still room to trim and to compact. On a disk that is
// completely full the store would not fail but hang.
func (w *Watchdog) checkSpace(before error) error {
	if w.cfg.Memory || w.cfg.MinFreeBytes < 0 {
		return nil
	}
	free, err := w.FreeBytes()
	if err != nil {
		w.log.Debug("free space unknown", "error", err)
		return nil
	}
	least := uint64(w.cfg.MinFreeBytes)
	if before != nil {
		least += least / 8 // otherwise a node at the limit would hand leadership back and forth
	}
	if free < least {
		return fmt.Errorf("%w: %d bytes are free, and %d must stay free", fsm.ErrNoSpace, free, least)
	}
	return nil
}

// FreeBytes returns the free space for the data of this node.
func (w *Watchdog) FreeBytes() (uint64, error) {
	if w.cfg.FreeBytes != nil {
		return w.cfg.FreeBytes()
	}
	return FreeBytes(w.cfg.DataDir)
}

// FreeBytes returns the free space that this process can use on the disk of a folder.
func FreeBytes(dir string) (uint64, error) {
	free, _, err := diskSpace(dir)
	return free, err
}

func diskSpace(dir string) (free, size uint64, err error) {
	use, err := vfs.Default.GetDiskUsage(filepath.Clean(dir))
	return use.AvailBytes, use.TotalBytes, err
}

// Disk says how much space a node has, and how much of it its data takes, in bytes.
type Disk struct {
	Free, Size uint64 // of the file system with the data directory
	Data       uint64 // the database and the log
}

// MeasureDisk keeps the numbers for the status. It has its own goroutine, because a disk that hangs
// must stop neither the watchdog nor the answers to other nodes.
func (w *Watchdog) MeasureDisk() {
	if w.cfg.Memory {
		return
	}
	tick := time.NewTicker(diskInterval)
	defer tick.Stop()
	for {
		if free, size, err := diskSpace(w.cfg.DataDir); err == nil {
			w.disk.Store(&Disk{Free: free, Size: size, Data: w.node.DataBytes()})
		}
		select {
		case <-tick.C:
		case <-w.ctx.Done():
			return
		}
	}
}

// Disk returns what MeasureDisk has found last. It is zero before that.
func (w *Watchdog) Disk() Disk {
	if d := w.disk.Load(); d != nil {
		return *d
	}
	return Disk{}
}
