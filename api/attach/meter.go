package attach

import (
	"cmp"
	"sync"
	"time"

	"quinto/api/attach/files"
	"quinto/api/attach/links"
	"quinto/fsm"
)

// Files that were refused, replaced or deleted count for no quota, but stay on all disks until they
// are swept. So a node counts what it takes in for an account. Beyond its quota, the rule is that of
// package fairqueue: an account gets only as much as is still free.

const (
	unsweptLimit = "files that wait for the sweep"
	// quotasFree is how many times its quota an account can always send. Resumable uploads store each
	// byte twice.
	quotasFree = 2
	// leastBytes is what a small file takes of a disk.
	leastBytes = 4 << 10
	// maxAccounts bounds the accounts of a period. With more, it ends early.
	maxAccounts = 50_000
)

// uploadMeter counts the bytes of each account, in this period and in the one before.
type uploadMeter struct {
	mu          sync.Mutex
	begun       time.Time
	now, before map[links.Account]int64
}

// add counts more bytes, and returns all of the account.
func (i *uploadMeter) add(a links.Account, more int64, period time.Duration) int64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	if age := time.Since(i.begun); age >= period || len(i.now) >= maxAccounts {
		if i.begun, i.before, i.now = time.Now(), i.now, map[links.Account]int64{}; age >= 2*period {
			i.before = nil
		}
	}
	if more != 0 {
		i.now[a] += more
	}
	return i.now[a] + i.before[a]
}

// countBytes counts more bytes for the user, or for the bucket if only buckets have a quota. It
// returns by how many the account is beyond quotasFree. Without quotas, the largest file stands for
// one.
func (c *call) countBytes(more int64) (excess int64) {
	limits := &c.config.Current().Attachments
	account, quota := links.User(c.allowed.User), cmp.Or(limits.UserBytes, limits.MaxBytes)
	if limits.UserBytes == 0 && limits.BucketBytes != 0 {
		account, quota = links.Bucket(c.allowed.Record), limits.BucketBytes
	}
	stay := limits.GoneFor + 3*limits.SweepEvery // one sweep spares a file, one puts it aside, one deletes it
	return c.meter.add(account, more, stay) - quotasFree*quota
}

// checkShare returns an *fsm.Overload if so many more bytes would pass the share of the account.
func (c *call) checkShare(bytes int64) error {
	if excess := c.countBytes(0); excess+bytes > 0 && c.store.Room(excess+bytes) != nil {
		return &fsm.Overload{Limit: unsweptLimit}
	}
	return nil
}

// spread counts a file and gives it to the other nodes. A failure is not the sender's fault, and does
// not count.
func (c *call) spread(file files.File) error {
	bytes := max(file.Size, leastBytes)
	c.countBytes(bytes) // first, so that uploads side by side see each other
	err := c.checkShare(0)
	if err == nil {
		err = c.store.Spread(c.ctx, file)
	}
	if err != nil {
		c.countBytes(-bytes)
	}
	return err
}
