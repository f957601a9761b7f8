package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/mattn/go-isatty"
	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/node"
	"quinto/node/backup"
)

type backupFlags struct {
	adminFlags
	to         string
	rate       int64
	recipients []string
}

func backupCommand() *cobra.Command {
	var f backupFlags
	c := &cobra.Command{
		Use: "backup --to FILE|FOLDER|-|s3://BUCKET/PREFIX", Short: "Back up all data to an archive, and manage archives", Args: cobra.NoArgs,
		Long: "Write an archive of all data, as it is at one moment. The node can be running, and any node of a\n" +
			"cluster will do. In a folder or in S3, the archive's name has the cluster, the time and the\n" +
			"revision. At the end the archive is read back and checked. quinto restore makes a new cluster from\n" +
			"it. The files of attachments are inside the archive.\n\n" +
			"The archive is encrypted to the public keys of quinto.backup_recipients and of --recipient. Make a\n" +
			"key with age-keygen. Only its private key can then verify and restore the archive.",
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			if !c.Flags().Changed("rate") {
				f.rate = settings.Backup.BytesPerSecond
			}
			f.recipients = append(f.recipients, settings.Backup.Recipients...)
			if _, err := backup.ParseRecipients(f.recipients); err != nil {
				return fmt.Errorf("--recipient or %s: %w", config.RecipientsSetting, err)
			}
			return f.run(c.Context(), c, settings)
		}),
	}
	c.Flags().StringVar(&f.to, "to", "", "write the archive to `PLACE`; - is standard output")
	c.Flags().Int64Var(&f.rate, "rate", 0, "read at most this many `BYTES` per second; 0 for no limit (default quinto.backup_bytes_per_second)")
	c.Flags().StringArrayVarP(&f.recipients, "recipient", "r", nil, "also encrypt the archive to this public `KEY` of age; can be repeated")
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
		if conn, err = node.OpenDisk(f.setup(settings)); err != nil {
			err = failure{err}
		}
	}
	if err != nil {
		return err
	}
	err = node.Stream(ctx, conn, node.CallBackup, node.BackupRequest{Rate: f.rate, Recipients: f.recipients}, func(in io.Reader) error {
		return f.write(ctx, c, settings, in)
	})
	return asFailure(errors.Join(err, conn.Close()))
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
		sum, err := backup.Copy(c.OutOrStdout(), in)
		if err == nil && !f.quiet {
			fmt.Fprintf(f.stderr, "written: %s\n", sum)
		}
		return cmp.Or(err, lacks(h))
	}
	place, name, err := openArchive(f.to, settings, nil)
	if err != nil {
		return err
	}
	if name == "" {
		name = backup.Name(h)
	} else if !strings.HasPrefix(f.to, "s3://") {
		if _, err := os.Lstat(f.to); err == nil {
			return fmt.Errorf("%s exists already", f.to)
		}
	}
	sum, err := backup.Store(ctx, place, name, in)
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
// empty if the address only names a place. with decrypts what is read there.
func openArchive(address string, c *config.Config, with backup.Identities) (backup.Storage, string, error) {
	place, name := backup.Split(address, func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && info.IsDir() || strings.HasSuffix(path, string(filepath.Separator))
	})
	if place == "" {
		place = "."
	}
	p, err := backup.OpenStorage(place, node.S3Options(c, c.Backup.S3Endpoint, c.Backup.S3Region))
	return backup.WithKeys(p, backup.Keys{With: with}), name, err
}

// identityFlag is --identity. Its files are read at once, so that a mistake comes before all else.
type identityFlag struct {
	backup.Identities
	isKey bool // a value is a private key, and not a file
}

func (i *identityFlag) add(c *cobra.Command) {
	c.Flags().VarP(i, "identity", "i", "decrypt with the private keys in this `FILE` of age-keygen; can be repeated")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if i.isKey {
			return errors.New("--identity needs the path of a file, not the private key itself")
		}
		if len(i.Identities) > 0 {
			asked := new(atomic.Bool)
			i.Identities = i.Watched(asked)
			c.PostRun = func(c *cobra.Command, _ []string) {
				if !asked.Load() {
					fmt.Fprintln(c.ErrOrStderr(), "quinto: warning: --identity was not needed: the archive is not encrypted. If it should be, somebody may have replaced it.")
				}
			}
		}
		// Such a command may have a decrypted state in a temporary folder, and has to remove it also
		// when its terminal is closed. Under nohup it goes on.
		if !signal.Ignored(syscall.SIGHUP) {
			ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGHUP)
			context.AfterFunc(c.Context(), stop)
			c.SetContext(ctx)
		}
		return nil
	}
}

// Set implements pflag.Value.
func (i *identityFlag) Set(path string) error {
	if strings.Contains(strings.ToUpper(path), "AGE-SECRET-KEY-") { // pflag would print it with an error
		i.isKey = true
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	more, err := backup.ParseIdentities(file)
	i.Identities = append(i.Identities, more...)
	return errors.Join(err, file.Close())
}

// String implements pflag.Value.
func (*identityFlag) String() string { return "" }

// Type implements pflag.Value.
func (*identityFlag) Type() string { return "string" }

func verifyCommand() *cobra.Command {
	var f adminFlags
	var keys identityFlag
	c := &cobra.Command{
		Use: "verify FILE|-|s3://BUCKET/PREFIX", Short: "Check every byte of an archive", Args: cobra.ExactArgs(1),
		Long: "Check every byte of an archive. For a folder, or a prefix in S3, this checks the newest archive\n" +
			"and every segment of the log. If something is damaged, the message says where: the byte in the\n" +
			"file, and the entry of the log or the file of the database. The files of attachments are\n" +
			"checked against their hashes. What is encrypted needs --identity.",
		RunE: f.withSettings(func(c *cobra.Command, args []string, settings *config.Config) error {
			rc, name, err := openSource(c.Context(), args[0], settings, keys.Identities, c.InOrStdin())
			if err != nil {
				return failure{err}
			}
			sum, err := backup.Verify(rc)
			if err = errors.Join(err, rc.Close()); err != nil {
				return failure{fmt.Errorf("%s: %w", name, err)}
			}
			log, err := verifyLog(c.Context(), args[0], settings, keys.Identities)
			if err != nil {
				return failure{err}
			}
			beside, err := verifyFiles(c.Context(), args[0], settings, keys.Identities, sum)
			if err = cmp.Or(err, lacks(&sum.Head)); err != nil {
				return failure{err}
			}
			return f.say(c, "%s\nundamaged: %s%s%s", name, sum, beside, log)
		}),
	}
	keys.add(c)
	f.add(c)
	return c
}

// openSource opens the archive at an address: a file, standard input, an object in S3, or the
// newest archive in a folder or under a prefix. It also returns the name to use in messages.
// The reader has plain bytes. An encrypted archive that can be read twice is authenticated first.
func openSource(ctx context.Context, address string, c *config.Config, with backup.Identities, stdin io.Reader) (io.ReadCloser, string, error) {
	if address == "-" {
		r, err := with.Decrypt(stdin)
		if err != nil {
			return nil, "", fmt.Errorf("standard input: %w", err)
		}
		return io.NopCloser(r), "standard input", nil
	}
	place, name, err := openArchive(address, c, with)
	if err == nil && name == "" {
		name, err = backup.Newest(ctx, place, "")
	}
	if err == nil && !isStream(address) {
		err = backup.Authenticate(ctx, place, name)
	}
	if err != nil {
		return nil, "", err
	}
	rc, err := backup.OpenPlain(ctx, place, name)
	return rc, strings.TrimSuffix(place.String(), "/") + "/" + name, err
}

// isStream reports whether address is a pipe or a device, which can only be read once.
func isStream(address string) bool {
	info, err := os.Stat(address)
	return err == nil && !info.IsDir() && !info.Mode().IsRegular()
}
