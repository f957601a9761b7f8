package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2"
	"github.com/spf13/cobra"

	"quinto/api/attach/files"
	"quinto/api/attach/links"
	"quinto/api/config"
	"quinto/cluster"
	"quinto/fsm"
	"quinto/fsm/store"
	"quinto/node"
	"quinto/node/backup"
	"quinto/node/importexport"
)

// bucket brings buckets back into the running cluster. It unpacks the archive into a temporary
// folder and imports the buckets from there.
func (f *restoreFlags) bucket(ctx context.Context, c *cobra.Command, settings *config.Config) error {
	if f.name != "" || f.above != 0 {
		return errors.New("--name and --revisions-above work only with a whole archive")
	}
	var point backup.Point
	if f.to != "" {
		var err error
		if point, err = f.point(); err != nil {
			return err
		}
	}
	dir, err := os.MkdirTemp(cmp.Or(os.Getenv("TMPDIR"), os.TempDir()), "quinto-restore-")
	if err != nil {
		return failure{err}
	}
	defer func() { _ = os.RemoveAll(dir) }() // a temporary folder that is left behind does no harm
	f.files.dir = filepath.Join(dir, files.FolderName)
	scratch, name, err := f.aside(ctx, c, settings, point, dir)
	if err != nil {
		return failure{err}
	}
	report, err := f.bringBack(ctx, settings, scratch, name)
	if err = errors.Join(err, scratch.close()); err != nil {
		return failure{err}
	}
	return printReport(c, report)
}

// aside opens, in dir, the state from which the buckets are taken: that of the archive, or with
// --to that of a certain moment.
func (f *restoreFlags) aside(ctx context.Context, c *cobra.Command, settings *config.Config, point backup.Point, dir string) (*scratch, string, error) {
	if f.to != "" {
		h, err := f.findHistory(ctx, settings, point)
		if err != nil {
			return nil, "", err
		}
		return f.stateAt(ctx, h, point, dir)
	}
	rc, name, err := openSource(ctx, f.from, settings, f.keys.Identities, c.InOrStdin())
	if err != nil {
		return nil, "", err
	}
	s, err := openScratch(ctx, rc, dir, f.files)
	if err = errors.Join(err, rc.Close()); err != nil {
		return nil, "", fmt.Errorf("%s: %w", name, err)
	}
	return s, name, nil
}

// scratch is the state of an archive, opened for reading.
type scratch struct {
	store *store.Store
	state *fsm.FSM
}

func openScratch(ctx context.Context, in io.Reader, dir string, keep *archivedFiles) (*scratch, error) {
	a, err := backup.NewReader(in)
	if err != nil {
		return nil, err
	}
	meta := cluster.RestoredMeta("scratch", "")
	meta.Index, meta.Term = a.Head.Index, a.Head.Term
	s, err := unpackState(ctx, a, filepath.Join(dir, node.StoreFolder), meta, keep, func(*pebble.DB) error { return nil })
	if err != nil {
		return nil, err
	}
	state, err := fsm.Open(s)
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return &scratch{s, state}, nil
}

func (s *scratch) close() error { return s.store.Close() }

// exists reports whether there is an object at p.
func (s *scratch) exists(p fsm.Path) (bool, error) {
	v, err := s.state.View()
	if err != nil {
		return false, err
	}
	defer v.Close()
	o, err := v.Get(p)
	return o.Exists(), err
}

// bringBack imports the selected buckets from s.
func (f *restoreFlags) bringBack(ctx context.Context, settings *config.Config, s *scratch, name string) (*importexport.Report, error) {
	v, err := s.state.View()
	if err != nil {
		return nil, err
	}
	defer v.Close()
	selected := importexport.Selection(f.buckets)
	if err := selected.Check(v); err != nil { // or the command would succeed without bringing anything back
		return nil, fmt.Errorf("the archive: %w", err)
	}
	if err := f.files.check(ctx, s); err != nil {
		return nil, err
	}
	hasFiles := len(f.files.found) > 0
	if err := links.Each(v, func(row *links.Row) bool {
		hasFiles = hasFiles || row.Small && selected.Wants(row.Record)
		return !hasFiles
	}); err != nil {
		return nil, err
	}
	if hasFiles {
		if err := node.MayTakeFiles(settings, v); err != nil {
			return nil, err
		}
	}
	conn, err := f.connect(ctx, settings)
	if err != nil {
		return nil, err
	}
	source := importexport.FromExport(name, func(w io.Writer) error {
		kinds, err := node.Kinds(ctx, settings)
		if err != nil {
			return err
		}
		return importexport.Export(ctx, v, kinds, selected, w)
	})
	target := &importTarget{conn: conn}
	open := func(ctx context.Context, a *importexport.Attachment) (io.ReadCloser, error) {
		state, err := s.state.View() // v is in use by the export
		if err != nil {
			return nil, err
		}
		defer state.Close()
		if small, err := links.OpenSmall(state, a.Name); small != nil || err != nil {
			return small, err
		}
		return f.files.open(ctx, a.Stored())
	}
	report, err := importexport.Run(ctx, importexport.Options{
		Source: source, Target: target, Files: &importexport.Files{Open: open, Take: target.takeFile},
		Mode: importexport.Mode{Export: true, Revive: true, Overwrite: f.overwrite, Touch: !f.last},
		Dry:  f.dry, Selected: selected, Limits: node.JSONLimits(settings),
	})
	return report, errors.Join(err, conn.Close())
}
