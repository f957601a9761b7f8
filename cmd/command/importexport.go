package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/fsm"
	"quinto/node"
	"quinto/node/backup"
	"quinto/node/importexport"
)

// progressInterval is the time between updates of a progress bar.
const progressInterval = 100 * time.Millisecond

// errNotWhole is returned when an import has finished but left something out. The report on stdout
// says what.
var errNotWhole = errors.New("not everything is the same as in the source: see the report")

type importFlags struct {
	adminFlags
	from    importexport.From
	buckets []string
	dry     bool
	notify  bool
	full    bool

	overwrite bool

	files              bool
	filesFrom, baseURL string
}

func importCommand() *cobra.Command {
	var f importFlags
	c := &cobra.Command{
		Use: "import --from URL|FILE|DSN", Short: "Import data from Kinto, or from a file of quinto export",
		Long: "Import buckets, groups, collections, records, accounts and their permissions. Ids, last_modified,\n" +
			"tombstones and the timestamps of lists stay as they are, so clients continue from their last\n" +
			"synchronisation.\n\n" +
			"--from is the URL of a running Kinto, the postgresql:// address of its database, or a file. You\n" +
			"can repeat an import, also an interrupted one. It then reads only what has changed in Kinto, and\n" +
			"deletes what came from this source and is gone there. What was written here later stays, unless\n" +
			"you add --overwrite. At the end each list is compared. If something was refused or differs, the\n" +
			"report names it, and the exit code is 1.",
		Args: cobra.NoArgs,
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			if f.from.User == "" {
				f.from.User = os.Getenv("QUINTO_IMPORT_AUTH")
			}
			f.from.Selected = f.buckets
			return f.run(c.Context(), c, settings)
		}),
	}
	flags := c.Flags()
	flags.StringVar(&f.from.Address, "from", "", "read from `SOURCE`: a URL, a file or a database")
	flags.StringVar(&f.from.Permissions, "permissions-from", "", "read permissions from the database `DSN`, if Kinto has them in another one")
	flags.StringVar(&f.from.User, "auth", "", "log in at the URL as `USER:PASSWORD`, or with a token (default $QUINTO_IMPORT_AUTH)")
	flags.StringSliceVar(&f.buckets, "bucket", nil, "import only the bucket `ID`; can be repeated")
	flags.BoolVar(&f.notify, "notify", false, "also send the imported changes to webhooks and other event listeners; by default only live streams get them")
	flags.BoolVar(&f.full, "full", false, "read and compare everything again, also what has not changed since the last import")
	flags.BoolVar(&f.from.AllowHidden, "allow-hidden-permissions", false, "import objects whose permissions the URL does not show, without permissions")
	flags.BoolVar(&f.overwrite, "overwrite", false, "also replace or delete what was changed here, or is in the way of the source's objects")
	flags.BoolVar(&f.dry, "dry-run", false, "read and check everything, but write nothing")
	flags.BoolVar(&f.files, "attachments", false, "also import the files of attachments, and check their hashes")
	flags.StringVar(&f.filesFrom, "attachments-from", "", "like --attachments, but read the files from this `URL|FOLDER` (default Kinto's base_url)")
	flags.StringVar(&f.baseURL, "attachments-base-url", "", "like --attachments, for locations that begin with `URL` (default Kinto's base_url)")
	_ = c.MarkFlagRequired("from") // the flag exists
	c.PreRunE = needsBucket
	f.add(c)
	return importingRecords(c, &f.adminFlags, &f.dry)
}

func (f *importFlags) run(ctx context.Context, c *cobra.Command, settings *config.Config) error {
	source, err := importexport.Open(ctx, f.from)
	if err != nil {
		return failure{err}
	}
	defer func() { _ = source.Close(context.WithoutCancel(ctx)) }() // it was only read from
	conn, err := f.connect(ctx, settings)
	if err != nil {
		return err
	}
	report, err := f.transfer(ctx, source, conn, settings)
	if err = errors.Join(err, conn.Close()); err != nil {
		return failure{err}
	}
	return printReport(c, report)
}

// printReport prints the report of an import, and fails if that has left something out.
func printReport(c *cobra.Command, report *importexport.Report) error {
	if err := report.Print(c.OutOrStdout()); err != nil {
		return err
	}
	if !report.Whole() {
		return failure{errNotWhole}
	}
	return nil
}

func (f *importFlags) transfer(ctx context.Context, source importexport.Source, conn node.Conn, settings *config.Config) (report *importexport.Report, err error) {
	target := &importTarget{conn: conn}
	o := importexport.Options{Source: source, Target: target, Selected: f.buckets, Dry: f.dry, Limits: node.JSONLimits(settings),
		Mode: importexport.Mode{Export: !strings.Contains(f.from.Address, "://"), Overwrite: f.overwrite}, Notify: f.notify, Full: f.full}
	if f.files || f.filesFrom != "" || f.baseURL != "" {
		if o.Files, err = importexport.FilesFrom(source, f.filesFrom, f.baseURL); err != nil {
			return nil, err
		}
		o.Files.Take = target.takeFile
	}
	total, err := source.Total(ctx)
	if err != nil {
		return nil, err
	}
	if out, ok := f.stderr.(*os.File); ok && isatty.IsTerminal(out.Fd()) && !f.quiet {
		bar := progressbar.NewOptions64(total, progressbar.OptionSetWriter(out), progressbar.OptionSetDescription("importing"),
			progressbar.OptionShowCount(), progressbar.OptionShowIts(), progressbar.OptionThrottle(progressInterval), progressbar.OptionClearOnFinish())
		o.Progress = func(n int) { _ = bar.Add(n) } // an error while drawing the bar does not matter
		defer func() { _ = bar.Finish() }()
	}
	return importexport.Run(ctx, o)
}

// importTarget is the node that receives the import.
type importTarget struct {
	conn node.Conn
}

// Plurals is part of importexport.Target.
func (t *importTarget) Plurals(ctx context.Context) (plurals []string, err error) {
	err = node.Ask(ctx, t.conn, node.CallKinds, struct{}{}, &plurals)
	return plurals, err
}

// Take is part of importexport.Target.
func (t *importTarget) Take(ctx context.Context, b importexport.Batch) (done importexport.Done, err error) {
	err = node.Ask(ctx, t.conn, node.CallImport, b, &done)
	return done, err
}

// Survey is part of importexport.Target.
func (t *importTarget) Survey(ctx context.Context, s importexport.Survey) (held map[fsm.Path]*importexport.Held, err error) {
	err = node.Ask(ctx, t.conn, node.CallSurvey, s, &held)
	return held, err
}

// Export is part of importexport.Target.
func (t *importTarget) Export(ctx context.Context, lists []fsm.Path, read func(io.Reader) error) error {
	return node.Stream(ctx, t.conn, node.CallExport, node.ExportRequest{Lists: lists}, read)
}

func exportCommand() *cobra.Command {
	var f adminFlags
	var path, folder string
	var buckets []string
	c := &cobra.Command{
		Use: "export [--to FILE]", Short: "Export all data as JSON lines", Args: cobra.NoArgs,
		Long: "Write buckets, groups, collections, records, accounts (with their password hashes) and all\n" +
			"permissions as JSON lines, as they are at one moment. quinto import can read them.",
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			f.existing = true
			conn, err := f.connect(c.Context(), settings)
			if err != nil {
				return err
			}
			if len(settings.Backup.Recipients) > 0 && !f.quiet {
				fmt.Fprintln(f.stderr, "quinto: warning: unlike an archive, an export is not encrypted")
			}
			var all []*importexport.Attachment
			attached, request := exportFolder{dir: folder}, node.ExportRequest{Buckets: buckets, SmallFiles: folder != ""}
			err = node.Stream(c.Context(), conn, node.CallExport, request, func(in io.Reader) error {
				if request.SmallFiles {
					if err := attached.takeSmall(in); err != nil {
						return err
					}
				}
				write := func(w io.Writer) (err error) {
					all, err = importexport.FilesIn(io.TeeReader(in, w))
					return err
				}
				if path == "" {
					return write(c.OutOrStdout())
				}
				return backup.WriteFile(path, write)
			})
			if err == nil && folder != "" {
				err = attached.fetchRest(c.Context(), conn, all)
			} else if err == nil && len(all) > 0 {
				fmt.Fprintf(f.stderr, "quinto: warning: the export names %d files of attachments, but lacks their bytes: add --attachments FOLDER\n", len(all))
			}
			return asFailure(errors.Join(err, conn.Close()))
		}),
	}
	c.Flags().StringVar(&path, "to", "", "write `FILE`, which only its owner can read (default standard output)")
	c.Flags().StringVar(&folder, "attachments", "", "write the files of attachments to their locations below `FOLDER`")
	c.PreRunE = needsBucket
	c.Flags().StringSliceVar(&buckets, "bucket", nil, "export only the bucket `ID`; can be repeated")
	f.add(c)
	return exportingRecords(c, &f)
}

// needsBucket refuses --bucket "", which a variable that is not set gives. It would mean everything.
func needsBucket(c *cobra.Command, _ []string) error {
	if buckets, _ := c.Flags().GetStringSlice("bucket"); len(buckets) == 0 && c.Flags().Changed("bucket") {
		return errors.New("--bucket needs an id")
	}
	return nil
}
