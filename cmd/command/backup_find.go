package command

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/fsm"
	"quinto/node/backup"
)

// found is what `quinto backup find --json` prints. The format is stable.
type found struct {
	Bucket string `json:"bucket"`
	// Archive is the newest archive from which the bucket can be restored.
	Archive string `json:"archive"`
	// Deleted says when the bucket was deleted, and by whom. It is nil if the bucket exists at the
	// end of the archived log, or if a part of the log is missing before its end.
	Deleted *deletion `json:"deleted"`
	// Restore is the command that brings back the newest state of the bucket. It is empty if no
	// archive has the bucket.
	Restore string `json:"restore"`
	older   bool   // Archive is not the newest one
}

type deletion struct {
	Time fsm.Timestamp `json:"time"` // ms
	User string        `json:"user"` // empty: unknown
	// before is the last revision that has the bucket. A time would not do: a clock may have been
	// wrong, and several writes can share a millisecond.
	before fsm.Revision
}

func backupFindCommand() *cobra.Command {
	var f adminFlags
	var asJSON bool
	var keys identityFlag
	c := &cobra.Command{
		Use: "find FOLDER|s3://BUCKET/PREFIX BUCKET-ID", Short: "Find out when and by whom a bucket was deleted, and how to bring it back", Args: cobra.ExactArgs(2),
		Long: "Find out when and by whom a bucket was deleted, and which command brings back its last state. This\n" +
			"opens archives, the newest first, and replays the log after them, in the folder for temporary\n" +
			"files. It takes as long as a restore.",
		RunE: f.withSettings(func(c *cobra.Command, args []string, settings *config.Config) error {
			all, err := findBucket(c.Context(), args[0], args[1], settings, keys.Identities)
			if err != nil {
				return failure{err}
			}
			if asJSON {
				return json.NewEncoder(c.OutOrStdout()).Encode(all)
			}
			if all.Restore == "" {
				return failure{fmt.Errorf("no archive at %s has a bucket %q", args[0], args[1])}
			}
			return f.say(c, "%s", all)
		}),
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	keys.add(c)
	f.add(c)
	return c
}

func findBucket(ctx context.Context, address, bucket string, settings *config.Config, with backup.Identities) (*found, error) {
	place, name, err := openArchive(address, settings, with)
	if err != nil {
		return nil, err
	}
	if name != "" {
		return nil, fmt.Errorf("%s: not a folder or an S3 prefix", address)
	}
	rows, segments, err := backup.List(ctx, place)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(r backup.Row) bool { return r.Problem != "" })
	slices.SortStableFunc(rows, func(a, b backup.Row) int {
		return cmp.Or(cmp.Compare(b.Clock, a.Clock), cmp.Compare(b.Revision, a.Revision))
	})
	all := &found{Bucket: bucket}
	for i, r := range rows {
		h := history{place: place, name: r.Name}
		if h.head, err = backup.HeadIn(ctx, place, r.Name); err != nil {
			return nil, err
		}
		h.segments, h.gap = backup.Follow(segments, h.head.Cluster, h.head.Revision.Epoch(), h.head.Index)
		there, gone, err := h.lastSeen(ctx, fsm.Path("/buckets/"+bucket))
		if err != nil {
			return nil, err
		}
		if !there {
			continue
		}
		all.Archive, all.Deleted, all.older = r.Name, gone, i > 0
		all.Restore = fmt.Sprintf("quinto restore --bucket %s --from %s/%s", bucket, place, r.Name)
		if len(h.segments) > 0 {
			to := backup.Latest
			if gone != nil {
				to = fmt.Sprint(uint64(gone.before))
			}
			all.Restore += " --to " + to
		}
		if len(with) > 0 {
			all.Restore += " --identity KEY_FILE"
		}
		return all, nil
	}
	return all, nil
}

// lastSeen replays the log after an archive. It reports whether the bucket at path existed at any
// time, and who deleted it last, unless it exists at the end.
func (h *history) lastSeen(ctx context.Context, path fsm.Path) (there bool, gone *deletion, err error) {
	dir, err := os.MkdirTemp(cmp.Or(os.Getenv("TMPDIR"), os.TempDir()), "quinto-find-")
	if err != nil {
		return false, nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	s, err := h.unpack(ctx, dir, nil)
	if err != nil {
		return false, nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	now, err := s.exists(path)
	if err != nil {
		return false, nil, err
	}
	there = now
	chain := backup.NewChain(h.place, h.head.Cluster, h.head.Revision.Epoch(), h.head.Index)
	for i := range h.segments {
		err := chain.Read(ctx, &h.segments[i], func(e backup.Entry) error {
			if !e.Command {
				return nil
			}
			t, err := s.applyWatching(e, path)
			if t == nil || err != nil {
				return err
			}
			was := now
			if now, err = s.exists(path); now {
				there, gone = true, nil
			} else if was {
				gone = t
			}
			return err
		}, nil)
		if err != nil {
			return there, gone, err
		}
	}
	return there, gone, nil
}

// applyWatching applies an entry. It describes the last transaction in it that may have created or
// deleted the bucket at path, or returns nil.
func (s *scratch) applyWatching(e backup.Entry, path fsm.Path) (last *deletion, err error) {
	data := bytes.Clone(e.Data)
	g, err := fsm.DecodeGroup(data)
	if err != nil {
		return nil, err
	}
	before := s.state.Position().Revision
	applied := s.state.Apply(&raft.Log{Index: e.Index, Term: e.Term, Type: raft.LogCommand, Data: data})
	if err, failed := applied.(error); failed {
		return nil, err
	}
	results, _ := applied.([]fsm.Result)
	for i, r := range results {
		if r.Revision <= before {
			continue // it changed nothing
		}
		if t := &g.Txns[i]; slices.ContainsFunc(t.Ops, func(op fsm.Op) bool { return op.Path == path || op.Type == fsm.OpFlush }) {
			last = &deletion{Time: t.Now, User: t.UserID, before: before}
		}
		before = r.Revision
	}
	return last, nil
}

// String returns the report as text.
func (a *found) String() string {
	text := "it exists at the end of the archived log"
	if a.older {
		text = "newer archives lack it, and no archived log says why"
	}
	if a.Deleted != nil {
		text = fmt.Sprintf("deleted at %s by %s", backup.TimeText(a.Deleted.Time), cmp.Or(a.Deleted.User, "an unknown user"))
	}
	return text + "\nto bring back its last state:\n  " + a.Restore
}
