package attach

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"quinto/api/attach/files"
	"quinto/api/config"
	"quinto/api/plan"
	"quinto/fsm"
)

// smallDisk is a Store that never sweeps.
type smallDisk struct {
	Store
	free int64
}

func (d *smallDisk) Room(size int64) error {
	if size > d.free {
		return fsm.ErrNoSpace
	}
	return nil
}

func (d *smallDisk) Spread(_ context.Context, f files.File) error {
	d.free -= f.Size
	return nil
}

func TestDeadFilesOfOneUserLeaveRoomForOthers(t *testing.T) {
	const size = 1 << 20
	for _, limits := range []config.Attachments{{UserBytes: size, GoneFor: time.Hour}, {BucketBytes: size, GoneFor: time.Hour}, {MaxBytes: size, GoneFor: time.Hour}} {
		synctest.Test(t, func(t *testing.T) {
			all := &Files{store: &smallDisk{free: 102 * size}, config: &config.Config{Attachments: limits}}
			flood := func(user string, want int) {
				t.Helper()
				c := &call{Files: all, allowed: &plan.Allowance{User: user, Record: fsm.Path("/buckets/" + user + "/collections/c/records/r")}}
				taken := 0
				for range 200 {
					if c.spread(files.File{Size: size}) == nil {
						taken++
					}
				}
				if err := c.checkShare(size); taken != want || !errors.Is(err, fsm.ErrOverloaded) {
					t.Errorf("%s: %d files, want %d; then %v", user, taken, want, err)
				}
			}
			flood("a", 52)
			flood("b", 26)
			time.Sleep(time.Hour)
			flood("a", 0)
			time.Sleep(time.Hour)
			flood("a", 13)
		})
	}
}
