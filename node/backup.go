package node

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"golang.org/x/time/rate"

	"quinto/api/attach/files"
	"quinto/api/config"
	"quinto/fsm"
	"quinto/node/backup"
)

// backupBurst is how much of the state is read at once if the rate is limited.
const backupBurst = 1 << 20

// takenBackup is a state and its files, ready to be written as an archive.
type takenBackup struct {
	head  backup.Head
	state io.ReadCloser
	files []files.File
	from  backup.Source
	to    *backup.Recipients
	unpin func()
}

func (b *takenBackup) encode(ctx context.Context, w io.Writer) error {
	encode := func(w io.Writer) error { return backup.EncodeWithFiles(ctx, w, &b.head, b.state, b.files, b.from) }
	if b.to == nil {
		return encode(w)
	}
	plain := backup.Pipe(encode)
	return errors.Join(b.to.Encrypt(w, plain), plain.Close())
}

func (b *takenBackup) close() error {
	b.unpin()
	return b.state.Close()
}

// checkRecipients returns an error if the settings have something that is no public key.
func checkRecipients(c *config.Config) error {
	if _, err := backup.ParseRecipients(c.Backup.Recipients); err != nil {
		return fmt.Errorf("%s: %w", config.RecipientsSetting, err)
	}
	return nil
}

// openBackup returns an archive of this node's state. It includes everything that was
// acknowledged before the call. If no leader can confirm that, it contains what this node has.
// The files are copied to fileArchive first. If that is nil, they will be inside the archive. Every
// archive comes from here, so none leaves the node without the encryption that its settings ask for.
func (n *Node) openBackup(ctx context.Context, q BackupRequest, fileArchive *backup.FileArchive) (*takenBackup, error) {
	to, err := backup.ParseRecipients(slices.Concat(n.config.Backup.Recipients, q.Recipients))
	if err != nil {
		return nil, err
	}
	b := &takenBackup{to: to, unpin: func() {}}
	if n.files != nil {
		b.unpin = n.files.Pin()
	}
	if err := n.takeState(ctx, b); err != nil {
		b.unpin()
		return nil, err
	}
	limit := rate.NewLimiter(rate.Inf, backupBurst)
	if q.Rate > 0 {
		limit = rate.NewLimiter(rate.Limit(q.Rate), backupBurst)
	}
	b.state = &slowReader{b.state, ctx, limit}
	from := n.fileSource()
	b.from = func(ctx context.Context, f files.File) (io.ReadCloser, error) {
		rc, err := from(ctx, f)
		if !b.head.Confirmed && errors.Is(err, files.ErrUnavailable) { // the others may never come back
			err = fmt.Errorf("%w: %w", files.ErrLost, err)
		}
		if err != nil {
			return nil, err
		}
		return &slowReader{rc, ctx, limit}, nil
	}
	var lost []files.File
	if fileArchive != nil {
		b.files, lost, err = fileArchive.Fill(ctx, b.files, b.from)
	} else {
		b.files, lost, err = backup.EachFile(ctx, b.files, b.from.Has, files.ErrLost)
	}
	if err != nil {
		return nil, errors.Join(err, b.close())
	}
	b.head.SetFiles(b.files, len(lost), fileArchive == nil)
	return b, nil
}

// takeState sets the head, the state and the files of b.
func (n *Node) takeState(ctx context.Context, b *takenBackup) (err error) {
	h := &b.head
	*h = backup.Head{Kind: backup.KindState, Node: n.name, Program: n.version.Version, Made: fsm.Timestamp(time.Now().UnixMilli())}
	if n.cluster != nil {
		v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
		switch {
		case err == nil:
			v.Close()
			h.Confirmed = true
			_ = n.declareNeeds(ctx) // right after a start; a full disk must not prevent a backup
		case !errors.Is(err, fsm.ErrNoLeader):
			return err
		}
	}
	if b.to == nil {
		if err := n.mayArchivePlain(); err != nil {
			return err
		}
	}
	var info fsm.StateInfo
	h.Size, b.state, err = n.store.OpenBackupOf(func(db *pebble.DB) (err error) {
		if info, err = fsm.Inspect(db); err == nil {
			b.files, err = backup.FilesOf(db, func(fsm.Path) bool { return true })
		}
		return err
	})
	if err != nil {
		return err
	}
	if info.ClusterID == "" {
		return errors.Join(errors.New("this node has no state yet"), b.state.Close())
	}
	h.Cluster, h.Revision, h.Index, h.Term = info.ClusterID, info.Revision, info.Index, info.Term
	h.Clock, h.Level, h.StateHash = info.Clock, info.FeatureLevel, hex.EncodeToString(info.StateHash[:])
	return nil
}

// fileSource returns where this node reads files. The state can name some while there is no store:
// on a stopped member, and after the plugin was taken out of the settings.
func (n *Node) fileSource() backup.Source {
	open := sync.OnceValues(func() (*files.Store, error) {
		if n.files != nil {
			return n.files, nil
		}
		folder, bucket, err := n.placesOfFiles()
		if err != nil {
			return nil, err
		}
		return files.New(files.Options{Folder: folder, Bucket: bucket}), nil // not started, so not to be closed
	})
	return func(ctx context.Context, f files.File) (io.ReadCloser, error) {
		s, err := open()
		if err != nil {
			return nil, err
		}
		return s.Open(ctx, f, 0, -1)
	}
}

// archiveNeeds returns files.Options.Needed: a file stays until the archive of the log has passed
// the entries that named it. That holds on every node, because each can be the next to archive.
func (n *Node) archiveNeeds() func(goneAt time.Time) bool {
	if !n.config.Backup.ArchiveLog {
		return nil
	}
	var mu sync.Mutex
	var safe, marked time.Time // what was applied at safe is archived
	var mark uint64            // the entry that was applied at marked
	return func(goneAt time.Time) bool {
		mu.Lock()
		defer mu.Unlock()
		if n.cluster.ArchiveHasPassed(mark) {
			safe, marked = marked, time.Now()
			mark = n.state.Applied()
		}
		return goneAt.After(safe)
	}
}

// slowReader limits how fast it reads.
type slowReader struct {
	io.ReadCloser
	ctx   context.Context
	limit *rate.Limiter
}

// Read implements io.Reader.
func (s *slowReader) Read(p []byte) (int, error) {
	n, err := s.ReadCloser.Read(p[:min(len(p), backupBurst)])
	if n > 0 {
		err = errors.Join(err, s.limit.WaitN(s.ctx, n))
	}
	return n, err
}

// BackupRequest asks for an archive.
type BackupRequest struct {
	// Rate is in bytes per second. 0: no limit.
	Rate int64 `json:"rate"`
	// Recipients are public keys to encrypt it to, besides those of the node's settings.
	Recipients []string `json:"recipients,omitempty"`
}

var backupCall = callWith(CallBackup, func(ctx context.Context, n *Node, q BackupRequest, out io.Writer) error {
	b, err := n.openBackup(ctx, q, nil)
	if err != nil {
		return err
	}
	return errors.Join(b.encode(ctx, out), b.close())
})
