package importexport

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"quinto/api/attach/files"
	"quinto/api/attach/links"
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
	byKey    map[string]*Item
	shared   []string // notes about the first files that several records claim
	copies   int      // records that claim the file of another one
	absolute int      // records whose location begins with BaseURL
}

// maxSharedNotes bounds the records that the report names because they share a file.
const maxSharedNotes = 100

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
	a.User, a.Name, a.Kept = links.ImportedUser, "", false // not for a record to say
	a.Filename = a.Filename[strings.LastIndexAny(a.Filename, `/\`)+1:]
	if r.Files != nil && r.Files.BaseURL != "" && strings.HasPrefix(a.Location, r.Files.BaseURL) {
		a.Location = a.Location[len(r.Files.BaseURL):]
		r.found.absolute++
	}
	key := fmt.Sprintln(a.Hash, a.Size, a.Location)
	if first := r.found.byKey[key]; first != nil {
		first.File.Kept = true // one record is a copy, and deleting it must not take the file from the other
		if r.found.copies++; r.found.copies <= maxSharedNotes {
			r.found.shared = append(r.found.shared, fmt.Sprintf("%s has the same file as %s", i.Path, first.Path))
		}
		return
	}
	file := &Item{Path: i.Path, LastModified: i.LastModified, File: &a}
	if a.check() == nil { // a spoiled copy must not hide the original
		r.found.byKey[key] = file
	}
	r.found.claimed = append(r.found.claimed, file)
}

// listsFiles reports whether the source says whose files are. Then no record's claim counts, also if
// the selected buckets have no files: it could be for the file of another bucket.
func (r *run) listsFiles() bool {
	if f, ok := r.Source.(*fileSource); ok {
		return f.head.Format == FormatWithFiles
	}
	_, own := r.Source.(*madeSource)
	return own
}

// noteClaims tells the operator what the records' claims have left open.
func (r *run) noteClaims() {
	if n := r.found.absolute; n > 0 {
		r.report.Notes = append(r.report.Notes, fmt.Sprintf("the locations in %d records begin with %s: let that lead to /v1/attachments/ of this cluster", n, r.Files.BaseURL))
	}
	if n := r.found.copies; n > 0 && !r.listsFiles() {
		r.report.Notes = append(append(r.report.Notes, fmt.Sprintf("%d records have the same file as another one. If files are private, "+
			"only those who can read the whole collection of that other record get it", n)), r.found.shared...)
	}
}

// noteUnlisted reports the files that records of the selected buckets name, and that do not come with
// them. A copy of a record has no file of its own.
func (r *run) noteUnlisted() {
	if !r.listsFiles() || len(r.Selected) == 0 {
		return
	}
	key := func(i *Item) string { return i.File.Hash + path.Base(i.File.Location) } // a record can have any base_url
	listed := map[string]bool{}
	for _, i := range r.found.listed {
		listed[key(i)] = true
	}
	if rest := slices.DeleteFunc(slices.Clone(r.found.claimed), func(i *Item) bool { return listed[key(i)] }); len(rest) > 0 {
		r.report.LeftOut = append(r.report.LeftOut, fmt.Sprintf("%d files that do not belong to these buckets, such as that of %s: "+
			"if they are missing here, add --bucket with the one that they were uploaded to", len(rest), rest[0].Path))
	}
}

// importFiles imports the files that were found, several at once.
func (r *run) importFiles(ctx context.Context) error {
	all := r.found.listed
	if !r.listsFiles() {
		all = r.found.claimed
	}
	if r.Files == nil {
		if len(all) > 0 {
			r.report.LeftOut = append(r.report.LeftOut, fmt.Sprintf("%d files of attachments: import again with --attachments", len(all)))
		}
		return nil
	}
	r.noteClaims()
	r.noteUnlisted()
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
	err = readExport(export, new(exportHead), func(i *Item) error {
		if i.File == nil {
			return nil
		}
		all = append(all, i.File)
		return i.File.check()
	})
	return all, err
}
