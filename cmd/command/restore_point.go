package command

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
	"github.com/mattn/go-isatty"
	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"

	"quinto/api"
	"quinto/api/config"
	"quinto/fsm"
	"quinto/node"
	"quinto/node/backup"
)

// replayFolder is the folder in the data folder in which the log is replayed. It is deleted at the
// end of the restore. After a crash it can be deleted too.
const replayFolder = "replay"

// history is an archive and the segments of the log that continue it.
type history struct {
	place    backup.Storage
	name     string
	head     *backup.Head
	segments []backup.Segment
	gap      *backup.Gap
}

// replayed says where a replay ended.
type replayed struct {
	fsm.StateInfo
	segments int // number of segments that were read
}

// toPoint restores the state at one moment.
func (f *restoreFlags) toPoint(ctx context.Context, c *cobra.Command, settings *config.Config) error {
	point, err := f.point()
	switch {
	case err != nil:
		return err
	case f.overwrite:
		return errors.New("--overwrite works only with --bucket: a whole archive can only be restored into an empty folder")
	case settings.Memory:
		return errors.New("storage_backend is memory, so there is no folder to restore into")
	}
	h, err := f.findHistory(ctx, settings, point)
	if err != nil {
		return failure{err}
	}
	var text string
	fill := func() (err error) {
		if text, err = f.rewind(ctx, settings, h, point); err != nil {
			return failure{err}
		}
		if f.dry {
			return nil
		}
		return node.Audit(ctx, f.setup(settings), "restore", h.name+" to "+f.to)
	}
	if f.dry {
		err = fill()
	} else {
		err = intoFolder(settings.Cluster.DataDir, fill)
	}
	if err != nil {
		return err
	}
	return f.say(c, "%s", text)
}

// point returns the moment given in --to.
func (f *restoreFlags) point() (backup.Point, error) {
	if f.from == "-" {
		return backup.Point{}, errors.New("--to needs a folder or an S3 prefix that has the log beside the archives")
	}
	point, err := backup.ParsePoint(f.to)
	if err != nil {
		err = fmt.Errorf("--to: %w", err)
	}
	return point, err
}

// findHistory finds the archive to begin with, and the segments that continue it.
func (f *restoreFlags) findHistory(ctx context.Context, settings *config.Config, point backup.Point) (*history, error) {
	place, name, err := openArchive(f.from, settings, f.keys.Identities)
	if err != nil {
		return nil, err
	}
	h := &history{place: place, name: name}
	if name == "" {
		h.name, h.head, err = point.Newest(ctx, place, f.cluster)
	} else if h.head, err = backup.HeadIn(ctx, place, name); err == nil && !point.Has(h.head) {
		err = fmt.Errorf("%w: %s is before %s, which has revision %d, at %s", backup.ErrPoint, point, name, h.head.Revision, backup.TimeText(h.head.Clock))
	}
	if err == nil {
		err = backup.Authenticate(ctx, place, h.name)
	}
	if err != nil {
		return nil, err
	}
	all, err := backup.Segments(ctx, place)
	if err == nil {
		h.segments, h.gap = backup.Follow(all, h.head.Cluster, h.head.Revision.Epoch(), h.head.Index)
	}
	return h, err
}

// rewind replays the log up to point in a temporary folder, and creates the new cluster from the
// result. It returns the report.
func (f *restoreFlags) rewind(ctx context.Context, settings *config.Config, h *history, point backup.Point) (text string, err error) {
	aside := filepath.Join(settings.Cluster.DataDir, replayFolder)
	if f.dry {
		if aside, err = os.MkdirTemp(cmp.Or(os.Getenv("TMPDIR"), os.TempDir()), "quinto-restore-"); err != nil {
			return "", err
		}
	}
	defer func() { err = errors.Join(err, os.RemoveAll(aside)) }()
	if err := os.MkdirAll(aside, 0o700); err != nil {
		return "", err
	}
	s, what, err := f.stateAt(ctx, h, point, aside)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if f.dry {
		err := f.files.check(ctx, s)
		return fmt.Sprintf("undamaged: %s%s\nnothing was restored", what, f.files), err
	}
	done, err := f.foundFrom(ctx, settings, s)
	if err != nil {
		return "", err
	}
	return f.restoredText(settings.Cluster.DataDir, what, &done), nil
}

// stateAt opens in dir the state at the given point, and describes what it was made from.
func (f *restoreFlags) stateAt(ctx context.Context, h *history, point backup.Point, dir string) (*scratch, string, error) {
	s, err := h.unpack(ctx, dir, f.files)
	if err != nil {
		return nil, "", err
	}
	at, err := f.replay(ctx, h, s, point)
	if err != nil {
		return nil, "", errors.Join(err, s.close())
	}
	return s, fmt.Sprintf("%s/%s and %d segments, up to revision %d, entry %d, at %s", h.place, h.name, at.segments, at.Revision, at.Index, backup.TimeText(at.Clock)), nil
}

// unpack opens the state of the archive in dir, after it has checked every byte.
func (h *history) unpack(ctx context.Context, dir string, keep *archivedFiles) (*scratch, error) {
	rc, err := backup.OpenPlain(ctx, h.place, h.name)
	if err != nil {
		return nil, err
	}
	s, err := openScratch(ctx, rc, dir, keep)
	if err = errors.Join(err, rc.Close()); err != nil {
		return nil, fmt.Errorf("%s/%s: %w", h.place, h.name, err)
	}
	return s, nil
}

// replay applies the segments up to the point.
func (f *restoreFlags) replay(ctx context.Context, h *history, s *scratch, point backup.Point) (at replayed, err error) {
	bar := f.replayBar(h)
	defer func() { _ = bar.Finish() }() // an error while drawing the bar does not matter
	chain := backup.NewChain(h.place, h.head.Cluster, h.head.Revision.Epoch(), h.head.Index)
	past := false
	for i := range h.segments {
		at.segments++
		err := chain.Read(ctx, &h.segments[i], func(e backup.Entry) error {
			_ = bar.Add(1) // see above
			if !e.Command {
				return nil
			}
			var err error
			past, err = s.state.Replay(&raft.Log{Index: e.Index, Term: e.Term, Type: raft.LogCommand, Data: bytes.Clone(e.Data)}, point.Bound)
			if err == nil && past {
				err = backup.ErrStop
			}
			return err
		}, func(h *backup.SegmentHead) error { return sameState(h, s.state.Position()) })
		if errors.Is(err, backup.ErrStop) {
			break
		}
		if err != nil {
			return at, err
		}
	}
	at.StateInfo = s.state.Position()
	if past || point.Revision != 0 && at.Revision == point.Revision || point.Time != 0 && at.Clock == point.Time {
		return at, nil
	}
	end := fmt.Sprintf("archive %s and its segments end at revision %d, entry %d, at %s", h.name, at.Revision, chain.Index(), backup.TimeText(at.Clock))
	if h.gap != nil {
		return at, fmt.Errorf("%s: %w: %s; %s", h.place, backup.ErrGap, h.gap, end)
	}
	if point == (backup.Point{}) {
		return at, nil
	}
	if at.Revision > 0 { // not latest: that can be a later archive, or another history
		end += fmt.Sprintf(" (--to %d restores up to there)", at.Revision)
	}
	return at, fmt.Errorf("%s: %w: %s; %s", h.place, backup.ErrPoint, point, end)
}

// sameState compares the state after a segment with the state that the cluster had there.
func sameState(h *backup.SegmentHead, at fsm.StateInfo) error {
	if got := hex.EncodeToString(at.StateHash[:]); h.StateHash != "" && (h.StateHash != got || h.Revision != at.Revision) {
		return fmt.Errorf("%w: after entry %d the state has revision %d and hash %s, but the cluster had revision %d and hash %s",
			backup.ErrOther, h.Last, at.Revision, got, h.Revision, h.StateHash)
	}
	return nil
}

// replayBar returns a progress bar for the replay, which is only drawn on a terminal.
func (f *restoreFlags) replayBar(h *history) *progressbar.ProgressBar {
	entries := int64(0)
	if n := len(h.segments); n > 0 {
		entries = int64(h.segments[n-1].Last - h.head.Index)
	}
	w := io.Discard
	if out, ok := f.stderr.(*os.File); ok && !f.quiet && isatty.IsTerminal(out.Fd()) {
		w = out
	}
	return progressbar.NewOptions64(entries, progressbar.OptionSetWriter(w), progressbar.OptionSetDescription("replay"),
		progressbar.OptionShowCount(), progressbar.OptionThrottle(progressInterval), progressbar.OptionClearOnFinish())
}

// foundFrom creates the new cluster from the state in s. It passes the state on as an archive, so
// that every restore takes the same way.
func (f *restoreFlags) foundFrom(ctx context.Context, settings *config.Config, s *scratch) (restored, error) {
	var info fsm.StateInfo
	size, rc, err := s.store.OpenBackupOf(func(db *pebble.DB) (err error) {
		info, err = fsm.Inspect(db)
		return err
	})
	if err != nil {
		return restored{}, err
	}
	head := &backup.Head{Kind: backup.KindState, Cluster: info.ClusterID, Revision: info.Revision, Index: info.Index, Term: info.Term,
		Clock: info.Clock, Made: fsm.Timestamp(time.Now().UnixMilli()), Level: info.FeatureLevel, StateHash: hex.EncodeToString(info.StateHash[:]),
		Size: size, Node: f.name, Program: api.BuildVersion(Release).Version}
	archive := backup.Pipe(func(w io.Writer) error { return backup.Encode(w, head, rc) })
	done, err := f.found(ctx, settings, archive)
	return done, errors.Join(err, archive.Close(), rc.Close())
}
