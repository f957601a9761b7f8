package command

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
	"uuid"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/cluster"
	"quinto/cluster/membership"
	"quinto/fsm"
	"quinto/fsm/store"
	"quinto/node"
	"quinto/node/backup"
)

type restoreFlags struct {
	adminFlags
	from      string
	name      string
	last      bool
	above     revisionsAbove
	buckets   []string
	overwrite bool
	to        string
	cluster   string
	dry       bool
	mayLack   bool
	keys      identityFlag

	files *archivedFiles
}

func restoreCommand() *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{
		Use: "restore --from FILE|FOLDER|-|s3://BUCKET/PREFIX", Short: "Restore an archive into a new cluster, or bring back one bucket", Args: cobra.NoArgs,
		Long: "Create the first node of a new cluster from an archive, in an empty data folder. The other nodes\n" +
			"then join it with empty folders. Every byte is checked before the folder can be started. From a\n" +
			"folder or a prefix in S3, the newest archive is used. Every list gets a new ETag, so that clients\n" +
			"notice the restore. If nothing was written after the backup, add --last-state, and the ETags stay.\n\n" +
			"With --to, the state at a certain moment is restored: a time (2026-11-22T13:05:00Z), a revision,\n" +
			"or latest. This needs the log that quinto.archive_log stores beside the archives. With --dry-run,\n" +
			"everything is tried out in a temporary folder, and nothing is kept.\n\n" +
			"With --bucket, one bucket is brought back into the running cluster of the data folder, with its\n" +
			"ids and last_modified. Nothing else is changed. --to and --dry-run work here too.\n\n" +
			"An encrypted archive needs --identity.",
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) (err error) {
			if f.cluster != "" && f.to == "" {
				return errors.New("--cluster works only with --to")
			}
			if f.files, err = f.openFiles(settings); err != nil {
				return failure{err}
			}
			if len(f.buckets) > 0 {
				return f.bucket(c.Context(), c, settings)
			}
			if f.to != "" {
				return f.toPoint(c.Context(), c, settings)
			}
			if f.dry {
				return errors.New("--dry-run works only with --to or --bucket; to check a whole archive, use quinto backup verify")
			}
			if f.overwrite {
				return errors.New("--overwrite works only with --bucket: a whole archive can only be restored into an empty folder")
			}
			return f.run(c.Context(), c, settings)
		}),
	}
	flags := c.Flags()
	flags.StringVar(&f.from, "from", "", "read this `ARCHIVE`, folder or S3 prefix; - is standard input")
	flags.StringVar(&f.name, "name", "", "permanent `NAME` of the node (default quinto.name, otherwise a new name)")
	flags.BoolVar(&f.last, "last-state", false, "keep the ETags of lists; use it only if nothing was written after the backup")
	flags.Var(&f.above, "revisions-above", "also continue above this `REVISION`, the highest of another cluster that was made from the same archive")
	flags.StringSliceVar(&f.buckets, "bucket", nil, "bring back only the bucket `ID`, into the running cluster; can be repeated")
	flags.StringVar(&f.to, "to", "", "restore the state at this `TIME|REVISION|latest`")
	flags.StringVar(&f.cluster, "cluster", "", "with --to: use the archives of the cluster with this `ID`, if there are several")
	flags.BoolVar(&f.dry, "dry-run", false, "with --to or --bucket: check everything, but change nothing")
	flags.BoolVar(&f.overwrite, "overwrite", false, "with --bucket: also replace objects that are newer in the cluster")
	flags.BoolVar(&f.mayLack, "allow-missing-files", false, "restore even if files of attachments are missing or damaged")
	_ = c.MarkFlagRequired("from") // the flag exists
	f.keys.add(c)
	f.add(c)
	return c
}

func (f *restoreFlags) run(ctx context.Context, c *cobra.Command, settings *config.Config) error {
	dir := settings.Cluster.DataDir
	if settings.Memory {
		return errors.New("storage_backend is memory, so there is no folder to restore into")
	}
	rc, name, err := openSource(ctx, f.from, settings, f.keys.Identities, c.InOrStdin())
	if err != nil {
		return failure{err}
	}
	defer func() { _ = rc.Close() }() // only read, and every byte is checked
	// The head comes first, so that the folder is not touched for an archive that is refused.
	_, _, in, err := backup.Peek(rc)
	if err != nil {
		return failure{fmt.Errorf("%s: %w", name, err)}
	}
	var done restored
	err = intoFolder(dir, func() (err error) {
		if done, err = f.found(ctx, settings, in); err != nil {
			return failure{fmt.Errorf("%s: %w", name, err)}
		}
		return node.Audit(ctx, f.setup(settings), "restore", name)
	})
	if err != nil {
		return err
	}
	return f.say(c, "%s", f.restoredText(dir, name, &done))
}

func (f *restoreFlags) restoredText(dir, name string, done *restored) string {
	lists := "every list has a new ETag"
	if f.last {
		lists = "lists keep their ETags"
	}
	return fmt.Sprintf("restored into %s: %s\nnode %s starts the new cluster %s; revisions continue from %d (the archive's last is %d); %s.%s\n"+
		"An archive has no settings: use the old ones, which say who the users are and which rights they have.\n"+
		"Locks, new passwords, ended sessions and keys, and erasures from after that moment are undone: repeat them.\n"+
		"Start this node. Other nodes can join it with empty folders.",
		dir, name, done.node, done.now.ClusterID, done.now.Revision, done.was.Revision, lists, f.files)
}

// restored describes the result of a restore.
type restored struct {
	node string
	was  *backup.Head
	now  fsm.StateInfo
}

// found creates the node in the data folder, which intoFolder has prepared.
func (f *restoreFlags) found(ctx context.Context, settings *config.Config, in io.Reader) (done restored, err error) {
	a, err := backup.NewReader(in)
	if err != nil {
		return done, err
	}
	done.was = &a.Head
	c := *settings
	c.Cluster.Name = cmp.Or(f.name, c.Cluster.Name)
	if done.node, err = node.NameOf(&c); err == nil && f.name != "" { // otherwise a start would need the name too
		err = node.WriteName(c.Cluster.DataDir, f.name)
	}
	if err != nil {
		return done, err
	}
	now := fsm.Timestamp(time.Now().UnixMilli())
	r := fsm.Restore{ClusterID: uuid.NewV4().String(), Index: cluster.RestoredIndex, Term: cluster.RestoredTerm,
		Above: max(fsm.Revision(f.above), f.highestBeside(ctx, settings)), At: now, Forget: membership.Settings()}
	if !f.last {
		r.Raise = max(now, a.Head.Clock)
	}
	meta := cluster.RestoredMeta(done.node, cmp.Or(c.Cluster.Address, "127.0.0.1:0"))
	s, err := unpackState(ctx, a, filepath.Join(c.Cluster.DataDir, node.StoreFolder), meta, f.files, func(db *pebble.DB) error {
		if err := f.files.complete(ctx, db); err != nil {
			return err
		}
		done.now, err = r.Apply(db)
		return err
	})
	if err != nil {
		return done, err
	}
	err = cluster.FoundRestored(cluster.Config{Name: done.node, DataDir: c.Cluster.DataDir}, r.ClusterID, a.Head.Cluster, s)
	return done, errors.Join(err, s.Close())
}

// highestBeside returns backup.Highest of the place of the archive, which shows later recoveries and
// restores. An error is only a warning: one may read an archive, but not list its place.
// Whoever gives --revisions-above has already done what it asks for.
func (f *restoreFlags) highestBeside(ctx context.Context, settings *config.Config) (most fsm.Revision) {
	place, _, err := openArchive(f.from, settings, nil)
	if f.from == "-" || isStream(f.from) || f.from == "/dev/stdin" || filepath.Dir(f.from) == "/dev/fd" {
		err = errors.New("it comes through a pipe or an open file")
	} else if err == nil {
		most, err = backup.Highest(ctx, place, "")
	}
	if err != nil && ctx.Err() == nil && f.above == 0 {
		fmt.Fprintf(f.stderr, "quinto: warning: the place of the archive cannot be listed: %s. If there was a recovery or another restore "+
			"after this archive, restore with --revisions-above, or its revisions are used again.\n", node.OneLine(settings.Hide(err)))
	}
	return most
}

// unpackState creates a store in dir from an archive. Before adapt is called, and before anything
// is stored, the whole archive is checked and every row of the state is read. The files inside
// the archive go to keep, unless that is nil.
func unpackState(ctx context.Context, a *backup.Reader, dir string, meta raft.SnapshotMeta, keep *archivedFiles, adapt func(*pebble.DB) error) (*store.Store, error) {
	exit := consoleOf(ctx, os.Stderr).exit
	s, err := store.Open(store.Options{Dir: dir, Exit: exit, Prepare: func(db *pebble.DB, kind store.Kind, _, _ uint64) error {
		if kind != store.KindBackup {
			return fmt.Errorf("%w: a stream of kind %d", backup.ErrDamaged, kind)
		}
		if err := keep.unpack(ctx, a, db); err != nil {
			return err
		}
		if err := checkContent(&a.Head, db); err != nil {
			return err
		}
		return adapt(db)
	}})
	if err != nil {
		return nil, err
	}
	if err := s.Restore(backup.ContextReader(ctx, a), a.Head.Size, meta); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// checkContent compares a state with the header of its archive, and reads every row.
func checkContent(h *backup.Head, db *pebble.DB) error {
	info, err := fsm.Inspect(db)
	if err != nil {
		return err
	}
	if info.ClusterID != h.Cluster || info.Revision != h.Revision || info.Index != h.Index || hex.EncodeToString(info.StateHash[:]) != h.StateHash {
		return fmt.Errorf("%w: the state (cluster %s, revision %d, entry %d) does not match the header (cluster %s, revision %d, entry %d)",
			backup.ErrDamaged, info.ClusterID, info.Revision, info.Index, h.Cluster, h.Revision, h.Index)
	}
	if _, err := fsm.CheckRows(db); err != nil {
		return fmt.Errorf("%w: %w", backup.ErrDamaged, err)
	}
	return nil
}
