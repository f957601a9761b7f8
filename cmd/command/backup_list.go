package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"quinto/api/attach/files"
	"quinto/api/config"
	"quinto/node/backup"
)

// listed is what `quinto backup list --json` prints. The format is stable.
type listed struct {
	Place    string          `json:"place"`
	Archives []backup.Row    `json:"archives"`
	Segments int             `json:"segments"`
	Windows  []backup.Window `json:"windows"`
}

func backupListCommand() *cobra.Command {
	var f adminFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "list FOLDER|s3://BUCKET/PREFIX", Short: "List archives, and the times that can be restored", Args: cobra.ExactArgs(1),
		Long: "List the archives in a folder or in S3, the segments of the log after them, gaps, and the times\n" +
			"that can be restored. This reads only names and headers, and needs no key. quinto backup verify\n" +
			"checks every byte.",
		RunE: f.withSettings(func(c *cobra.Command, args []string, settings *config.Config) error {
			all, err := listStorage(c.Context(), args[0], settings)
			if err != nil {
				return failure{err}
			}
			if asJSON {
				return json.NewEncoder(c.OutOrStdout()).Encode(all)
			}
			return f.say(c, "%s", all)
		}),
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	f.add(c)
	return c
}

func listStorage(ctx context.Context, address string, settings *config.Config) (*listed, error) {
	place, name, err := openArchive(address, settings, nil)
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
	return &listed{place.String(), rows, len(segments), backup.Windows(rows)}, nil
}

// String returns the list as text.
func (l *listed) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %d archives, %d segments of the log", l.Place, len(l.Archives), l.Segments)
	for _, r := range l.Archives {
		if r.Problem != "" {
			fmt.Fprintf(&b, "\n%s: cannot be used: %s", r.Name, r.Problem)
			continue
		}
		fmt.Fprintf(&b, "\n%s: revision %d, at %s; %d segments continue it to %s", r.Name, r.Revision, backup.TimeText(r.Clock), r.Segments, backup.TimeText(r.To))
		if r.Files != (backup.Files{}) {
			fmt.Fprintf(&b, "; %s", r.Files)
		}
		if r.Encrypted {
			b.WriteString("; encrypted")
		}
	}
	return b.String() + l.reach()
}

// reach returns the times that can be restored, and the gaps.
func (l *listed) reach() string {
	var b strings.Builder
	for _, w := range l.Windows {
		if w.To > w.From {
			fmt.Fprintf(&b, "\nany moment from %s to %s can be restored (cluster %s)", backup.TimeText(w.From), backup.TimeText(w.To), w.Cluster)
		}
	}
	last := ""
	for _, r := range l.Archives {
		if r.Gap != nil && r.Gap.String() != last {
			last = r.Gap.String()
			fmt.Fprintf(&b, "\ngap in the log: %s", last)
		}
	}
	return b.String()
}

// verifyLog checks the segments of the log. It returns "" if address is a single archive, or if
// there are no segments.
func verifyLog(ctx context.Context, address string, settings *config.Config, with backup.Identities) (string, error) {
	if address == "-" {
		return "", nil
	}
	place, name, err := openArchive(address, settings, with)
	if err != nil || name != "" {
		return "", err
	}
	count, entries, err := backup.VerifySegments(ctx, place)
	if err != nil || count == 0 {
		return "", err
	}
	all, err := listStorage(ctx, address, settings)
	if err != nil {
		return "", err
	}
	for _, r := range all.Archives {
		if r.Problem != "" {
			err = errors.Join(err, errors.New(r.Problem))
		}
	}
	return fmt.Sprintf("\nundamaged: %d segments of the log with %d entries%s", count, entries, all.reach()), err
}

// verifyFiles checks the files beside an archive and, if address is a place, those that the segments
// of its cluster name. It returns "" if there are none.
func verifyFiles(ctx context.Context, address string, settings *config.Config, with backup.Identities, sum *backup.Summary) (string, error) {
	list := sum.Beside
	if address == "-" {
		if len(list) > 0 {
			return "", fmt.Errorf("the archive's %d files are beside it: name the archive in its place", len(list))
		}
		return "", nil
	}
	place, name, err := openArchive(address, settings, with)
	if err != nil {
		return "", err
	}
	fileArchive := backup.NewFileArchive(place, sum.Head.Cluster)
	if name == "" {
		err = fileArchive.OfSegments(ctx, func(f files.File) { list = append(list, f) })
	}
	if err != nil || len(list) == 0 {
		return "", err
	}
	count, err := fileArchive.Verify(ctx, list)
	return fmt.Sprintf("\nundamaged: %d files in %s", count, fileArchive), err
}
