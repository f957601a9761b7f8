package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/mattn/go-isatty"
	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"

	"quinto/internal/backup"
	"quinto/internal/config"
	"quinto/internal/node"
)

type backupFlags struct {
	adminFlags
	to   string
	rate int64
}

func backupCommand() *cobra.Command {
	var f backupFlags
	c := &cobra.Command{
		Use: "backup --to FILE|FOLDER|-|s3://BUCKET/PREFIX", Short: "Back up all data to an archive, and manage archives", Args: cobra.NoArgs,
		Long: "Write an archive of all data, as it is at one moment. The node can be running, and any node of a\n" +
			"cluster will do. In a folder or in S3, the archive's name has the cluster, the time and the\n" +
			"revision. At the end the archive is read back and checked. quinto restore makes a new cluster from\n" +
			"it. The files of attachments are inside the archive.",
		RunE: func(c *cobra.Command, _ []string) error {
			settings, err := f.load(c)
			if err != nil {
				return err
			}
			if !c.Flags().Changed("rate") {
				f.rate = settings.Backup.BytesPerSecond
			}
			return f.run(c.Context(), c, settings)
		},
	}
	c.Flags().StringVar(&f.to, "to", "", "write the archive to `PLACE`; - is standard output")
	c.Flags().Int64Var(&f.rate, "rate", 0, "read at most this many `BYTES` per second; 0 for no limit (default quinto.backup_bytes_per_second)")
	_ = c.MarkFlagRequired("to") // the flag exists
	f.add(c)
	c.AddCommand(verifyCommand(), backupListCommand(), backupFindCommand(), backupStatusCommand())
	return c
}

func (f *backupFlags) run(ctx context.Context, c *cobra.Command, settings *config.Config) error {
	f.existing = true
	conn, err := f.connect(ctx, settings)
	if errors.Is(err, node.ErrSeveral) {
		fmt.Fprintln(f.stderr, "quinto: no process uses the data folder: the archive will have what is on its disk, which may lack acknowledged writes")
		if conn, err = node.OpenDisk(f.options(settings)); err != nil {
			err = failure{err}
		}
	}
	if err != nil {
		return err
	}
	body, err := json.Marshal(node.BackupRequest{Rate: f.rate})
	if err == nil {
		err = conn.Do(ctx, node.CallBackup, strings.NewReader(string(body)), func(in io.Reader) error {
			return f.write(ctx, c, settings, in)
		})
	}
	if err = errors.Join(err, conn.Close()); err != nil {
		return failure{err}
	}
	return nil
}

// write stores the archive that it reads from in.
func (f *backupFlags) write(ctx context.Context, c *cobra.Command, settings *config.Config, in io.Reader) error {
	h, size, in, err := backup.Peek(in)
	if err != nil {
		return err
	}
	if !h.Confirmed {
		fmt.Fprintln(f.stderr, "quinto: warning: no leader has confirmed this state, so it may lack acknowledged writes")
	}
	in, done := f.bar(in, size)
	defer done()
	if f.to == "-" {
		sum, err := backup.Copy(c.OutOrStdout(), in, func(*backup.Head, int64) error { return nil })
		if err == nil && !f.quiet {
			fmt.Fprintf(f.stderr, "written: %s\n", sum)
		}
		return cmp.Or(err, lacks(h))
	}
	place, name, err := openArchive(f.to, settings)
	if err != nil {
		return err
	}
	if name == "" {
		name = backup.Name(h)
	} else if _, ok := place.(*backup.Folder); ok {
		if _, err := os.Lstat(f.to); err == nil {
			return fmt.Errorf("%s exists already", f.to)
		}
	}
	sum, err := backup.Store(ctx, place, name, in, size)
	if err != nil {
		return err
	}
	done()
	return cmp.Or(f.say(c, "%s\nverified: %s", strings.TrimSuffix(place.String(), "/")+"/"+name, sum), lacks(h))
}

// lacks returns an error if files were lost before an archive was made.
func lacks(h *backup.Head) error {
	if h.Files.Lost == 0 {
		return nil
	}
	return fmt.Errorf("the archive can be used, but lacks %d files of which no copy was found: see quinto attachments check", h.Files.Lost)
}

// bar shows a progress bar if stderr is a terminal. size is the expected number of bytes.
func (f *backupFlags) bar(in io.Reader, size int64) (io.Reader, func()) {
	out, ok := f.stderr.(*os.File)
	if !ok || f.quiet || !isatty.IsTerminal(out.Fd()) {
		return in, func() {}
	}
	bar := progressbar.NewOptions64(size, progressbar.OptionSetWriter(out), progressbar.OptionSetDescription("backup"),
		progressbar.OptionShowBytes(true), progressbar.OptionThrottle(progressInterval), progressbar.OptionClearOnFinish())
	return io.TeeReader(in, bar), func() { _ = bar.Finish() } // an error while drawing the bar does not matter
}

// openArchive opens the place in an address, and returns the name of the archive in it, which is
// empty if the address only names a place.
func openArchive(address string, c *config.Config) (backup.Place, string, error) {
	place, name := backup.Split(address, func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && info.IsDir() || strings.HasSuffix(path, string(filepath.Separator))
	})
	if place == "" {
		place = "."
	}
	p, err := backup.OpenPlace(place, backup.S3Options{Endpoint: c.Backup.S3Endpoint, Region: c.Backup.S3Region})
	return p, name, err
}

func verifyCommand() *cobra.Command {
	var f adminFlags
	c := &cobra.Command{
		Use: "verify FILE|-|s3://BUCKET/PREFIX", Short: "Check every byte of an archive", Args: cobra.ExactArgs(1),
		Long: "Check every byte of an archive. For a folder, or a prefix in S3, this checks the newest archive\n" +
			"and every segment of the log. If something is damaged, the message says where: the byte in the\n" +
			"file, and the entry of the log or the file of the database. The files of attachments are\n" +
			"checked against their hashes.",
		RunE: func(c *cobra.Command, args []string) error {
			settings, err := f.load(c)
			if err != nil {
				return err
			}
			rc, name, err := openSource(c.Context(), args[0], settings, c.InOrStdin())
			if err != nil {
				return failure{err}
			}
			sum, err := backup.Verify(rc)
			if err = errors.Join(err, rc.Close()); err != nil {
				return failure{fmt.Errorf("%s: %w", name, err)}
			}
			log, err := verifyLog(c.Context(), args[0], settings)
			if err != nil {
				return failure{err}
			}
			beside, err := verifyFiles(c.Context(), args[0], settings, sum)
			if err = cmp.Or(err, lacks(&sum.Head)); err != nil {
				return failure{err}
			}
			return f.say(c, "%s\nundamaged: %s%s%s", name, sum, beside, log)
		},
	}
	f.add(c)
	return c
}

// openSource opens the archive at an address: a file, standard input, an object in S3, or the
// newest archive in a folder or under a prefix. It also returns the name to use in messages.
func openSource(ctx context.Context, address string, c *config.Config, stdin io.Reader) (io.ReadCloser, string, error) {
	if address == "-" {
		return io.NopCloser(stdin), "standard input", nil
	}
	place, name, err := openArchive(address, c)
	if err == nil && name == "" {
		name, err = backup.Newest(ctx, place, "")
	}
	if err != nil {
		return nil, "", err
	}
	rc, err := place.Open(ctx, name)
	return rc, strings.TrimSuffix(place.String(), "/") + "/" + name, err
}
