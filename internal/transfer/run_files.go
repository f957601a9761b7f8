package transfer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"quinto/internal/files"
)

// Files says how to import the files of attachments. They follow the records.
type Files struct {
	// Open returns the bytes of a file. files.ErrLost and files.ErrDamaged refuse this one. Other
	// errors end the import.
	Open func(ctx context.Context, a *Attachment) (io.ReadCloser, error)
	// Take stores a file in the cluster, after it has checked size and hash. With a nil content it
	// only says what would happen. Several goroutines call Open and Take at once.
	Take func(ctx context.Context, i *Item, content io.Reader) (FileDone, error)
	// BaseURL is what Kinto has put before the locations in its records, with a last slash.
	BaseURL string
}

// foundFiles collects the files of a source.
type foundFiles struct {
	listed   []*Item // by an export, which knows best
	claimed  []*Item // by the field "attachment" of records
	byKey    map[string]*Attachment
	absolute int // records whose location begins with BaseURL
}

// importedUser has the quota for files from Kinto, which does not say who uploaded them. Nobody can
// have this id, because it names no policy.
const importedUser = "imported"

// claim notes the file that a record describes.
func (r *run) claim(i *Item) {
	if !isRecord(i.Path) || !bytes.Contains(i.Data, []byte(`"attachment"`)) {
		return
	}
	var data map[string]json.RawMessage
	var a Attachment
	if json.Unmarshal(i.Data, &data) != nil || json.Unmarshal(data["attachment"], &a) != nil || a.Location == "" || a.Hash == "" {
		return // a field of the application
	}
	a.User, a.Name, a.Kept = importedUser, "", false // not for a record to say
	a.Filename = a.Filename[strings.LastIndexAny(a.Filename, `/\`)+1:]
	if r.Files != nil && r.Files.BaseURL != "" && strings.HasPrefix(a.Location, r.Files.BaseURL) {
		a.Location = a.Location[len(r.Files.BaseURL):]
		r.found.absolute++
	}
	key := fmt.Sprintln(a.Hash, a.Size, a.Location)
	if first := r.found.byKey[key]; first != nil {
		first.Kept = true // one record is a copy, and deleting it must not take the file from the other
		return
	}
	if a.check() == nil { // a spoiled copy must not hide the original
		r.found.byKey[key] = &a
	}
	r.found.claimed = append(r.found.claimed, &Item{Path: i.Path, LastModified: i.LastModified, File: &a})
}

// importFiles imports the files that were found, several at once.
func (r *run) importFiles(ctx context.Context) error {
	all := r.found.listed
	if _, own := r.Source.(*madeSource); len(all) == 0 && !own {
		all = r.found.claimed
	}
	if r.Files == nil {
		if len(all) > 0 {
			r.report.LeftOut = append(r.report.LeftOut, fmt.Sprintf("%d files of attachments: import again with --attachments", len(all)))
		}
		return nil
	}
	if n := r.found.absolute; n > 0 {
		r.report.Notes = append(r.report.Notes, fmt.Sprintf("the locations in %d records begin with %s: let that lead to /v1/attachments/ of this cluster", n, r.Files.BaseURL))
	}
	var mu sync.Mutex
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(readers)
	for _, i := range all {
		if running.Err() != nil {
			break
		}
		g.Go(func() error {
			done, err := r.importFile(running, i)
			if errors.Is(err, files.ErrLost) || errors.Is(err, files.ErrDamaged) || errors.As(err, new(refusal)) {
				done.Refused = err.Error()
			} else if err != nil {
				return fmt.Errorf("the file of %s: %w", i.Path, err)
			}
			mu.Lock()
			defer mu.Unlock()
			r.report.settleFile(i, done)
			return nil
		})
	}
	return errors.Join(g.Wait(), ctx.Err())
}

func (r *run) importFile(ctx context.Context, i *Item) (done FileDone, err error) {
	if err := i.File.check(); err != nil || r.Dry {
		return done, err
	}
	if done, err = r.Files.Take(ctx, i, nil); err != nil || done != (FileDone{}) {
		return done, err
	}
	rc, err := r.Files.Open(ctx, i.File)
	if err != nil {
		return done, err
	}
	defer func() { _ = rc.Close() }()                              // only read
	return r.Files.Take(ctx, i, io.LimitReader(rc, i.File.Size+1)) // one more shows a longer file
}

func (r *Report) settleFile(i *Item, done FileDone) {
	switch {
	case done.Refused != "":
		r.refuse(i, "its file: "+done.Refused)
		return
	case done.Unchanged:
		r.Unchanged++
	default:
		r.Written++
	}
	r.count(i).Objects++
}

// FilesIn reads an export to its end, and returns its files. The error says what is wrong with it.
func FilesIn(export io.Reader) (all []*Attachment, err error) {
	err = readExport(export, func(i *Item) error {
		if i.File == nil {
			return nil
		}
		all = append(all, i.File)
		return i.File.check()
	})
	return all, err
}
