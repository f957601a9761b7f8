package importexport

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"quinto/api/attach/links"
	"quinto/api/kinds"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// The versions in the first line of an export. Others are refused.
const (
	FormatVersion = 1
	// FormatWithFiles can have items with File, so an import knows that before it begins.
	FormatWithFiles = 2
)

// maxLine bounds one line of a file, in bytes: the largest object with its permissions.
const maxLine = 64 << 20

// exportHead is the first line, and exportEnd the last one. A file without the last line was
// cut short.
type exportHead struct {
	Format   int          `json:"quinto_export"`
	Cluster  string       `json:"cluster"`
	Revision fsm.Revision `json:"revision"`
}

type exportEnd struct {
	End   bool  `json:"end"`
	Items int64 `json:"items"`
}

// Export writes everything that v shows as JSON lines: the state at one revision, each list
// with its content, and parents first. Where a kind stores a part of its data elsewhere, like
// the history, the export includes that. selected works as in an import. Errors are those of
// Selection.Check, ctx and w.
func Export(ctx context.Context, v *fsm.View, all []*kinds.Kind, selected Selection, w io.Writer) error {
	if err := selected.Check(v); err != nil {
		return err
	}
	lists, err := listsOf(ctx, v, all, selected)
	if err != nil {
		return err
	}
	m, err := moveOf(v, selected)
	if err != nil {
		return err
	}
	return export(v, w, func(write func(*Item) error) error {
		moved := func(i *Item) error { return errors.Join(m.prepare(v, i), write(i)) }
		if err := exportLists(ctx, v, lists, all, selected, moved); err != nil {
			return err
		}
		return exportFiles(v, selected, write)
	})
}

// ExportLists is Export for some lists, without files.
func ExportLists(ctx context.Context, v *fsm.View, all []*kinds.Kind, lists []fsm.Path, w io.Writer) error {
	return export(v, w, func(write func(*Item) error) error { return exportLists(ctx, v, lists, all, nil, write) })
}

// listsOf returns the lists of a selection, parents first.
func listsOf(ctx context.Context, r fsm.Reader, all []*kinds.Kind, selected Selection) (lists []fsm.Path, err error) {
	err = r.Lists(func(list fsm.Path, _ fsm.ListInfo) bool {
		if selected.Wants(list) && exported(list, all) || list == "/buckets" {
			lists = append(lists, list)
		}
		return ctx.Err() == nil
	})
	return lists, errors.Join(err, ctx.Err())
}

func exportLists(ctx context.Context, v *fsm.View, lists []fsm.Path, all []*kinds.Kind, selected Selection, write func(*Item) error) error {
	for _, list := range lists {
		l, err := v.List(list)
		if err = errors.Join(err, ctx.Err()); err == nil {
			err = exportList(v, list, all, selected, write)
		}
		if err == nil && selected.Wants(list) {
			err = write(&Item{Path: list, List: true, LastModified: l.Timestamp})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// export writes the first and the last line, and between them the items of content.
func export(v *fsm.View, w io.Writer, content func(write func(*Item) error) error) error {
	out := bufio.NewWriterSize(w, 64<<10)
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false)
	head := exportHead{FormatVersion, v.ClusterID(), v.Revision()}
	rows, err := v.List(links.Locations)
	if rows.Count > 0 {
		head.Format = FormatWithFiles
	}
	if err := errors.Join(err, enc.Encode(head)); err != nil {
		return err
	}
	var items int64
	err = content(func(i *Item) error {
		items++
		return enc.Encode(i)
	})
	if err == nil {
		err = enc.Encode(exportEnd{true, items})
	}
	return errors.Join(err, out.Flush())
}

// exported reports whether a list belongs into an export: it is that of a kind, or of a table that
// asks for it. Those are the lists that an import takes. All other rows are private to the server that
// made them. Files have their own lines.
func exported(list fsm.Path, all []*kinds.Kind) bool {
	parent := ""
	for i, part := range strings.Split(string(list[1:]), "/") {
		if i%2 == 1 { // an id
			continue
		}
		k := slices.IndexFunc(all, func(k *kinds.Kind) bool { return k.Parent == parent && k.Plural == part })
		if k < 0 {
			return plugins.IsExported(list)
		}
		parent = all[k].Name
	}
	return true
}

func exportList(v *fsm.View, list fsm.Path, all []*kinds.Kind, selected Selection, write func(*Item) error) error {
	var failed error
	at := slices.IndexFunc(all, func(k *kinds.Kind) bool { return k.Plural == list.ID() && k.Show != nil })
	err := v.Scan(list, fsm.ScanOptions{Tombstones: true}, func(o *fsm.Object) bool {
		if !selected.Wants(o.Path) {
			return true
		}
		i := &Item{Path: o.Path, LastModified: o.LastModified, Deleted: o.Deleted, written: o.Revision}
		if !o.Deleted {
			data := o.Data
			if at >= 0 {
				data, failed = all[at].Show(v, o, true)
			}
			i.Data, i.Permissions = json.RawMessage(data), o.ACL.Map()
		}
		if failed != nil {
			return false
		}
		failed = write(i)
		return failed == nil
	})
	return errors.Join(err, failed)
}

// readExport fills head, and passes the items of an export to yield, in their order.
func readExport(r io.Reader, head *exportHead, yield func(*Item) error) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 64<<10), maxLine)
	if !lines.Scan() || json.Unmarshal(lines.Bytes(), head) != nil || head.Format == 0 {
		return errors.Join(errors.New("it is not a file from quinto export"), lines.Err())
	}
	if head.Format != FormatVersion && head.Format != FormatWithFiles {
		return fmt.Errorf("its format is %d, this program knows %d", head.Format, FormatWithFiles)
	}
	var count int64
	for lines.Scan() {
		line := struct {
			Item
			exportEnd
		}{}
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			return fmt.Errorf("line %d: %w", count+2, err)
		}
		if line.End {
			if line.Items != count {
				return fmt.Errorf("it has %d of %d items", count, line.Items)
			}
			return nil
		}
		count++
		if err := yield(&line.Item); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return err
	}
	return fmt.Errorf("it is cut off after %d items", count)
}

// fileSource is a file with an export. "-" is standard input.
type fileSource struct {
	path string
	head exportHead // once Items has begun
}

// openFile reads the first item of a plain file, so that what is not an export is refused before a
// data folder is made for it. Anything else, such as a pipe, may be readable only once.
func openFile(ctx context.Context, path string) (Source, error) {
	if info, err := os.Lstat(path); path != "-" && err == nil && info.Mode().IsRegular() {
		enough := errors.New("enough")
		err := (&fileSource{path: path}).Items(ctx, nil, func(*Item) error { return enough })
		if err != nil && !errors.Is(err, enough) {
			return nil, err
		}
	}
	return &fileSource{path: path}, nil
}

// Name implements Source.
func (f *fileSource) Name() string { return f.path }

// Total implements Source. It is unknown.
func (f *fileSource) Total(context.Context) (int64, error) { return -1, nil }

// Items implements Source.
func (f *fileSource) Items(ctx context.Context, here *inventory, yield func(*Item) error) error {
	in := os.Stdin
	if f.path != "-" {
		var err error
		if in, err = os.Open(f.path); err != nil {
			return err
		}
		defer func() { _ = in.Close() }() // only read
	}
	err := readExport(in, &f.head, func(i *Item) error {
		if here != nil && here.source == 0 {
			if err := here.load(ctx, "export "+f.head.Cluster); err != nil {
				return err
			}
		}
		return errors.Join(ctx.Err(), yield(i))
	})
	if err != nil {
		return fmt.Errorf("%s: %w", f.path, err)
	}
	return nil
}

// LeftOut implements Source.
func (f *fileSource) LeftOut() []string { return nil }

// Close implements Source.
func (f *fileSource) Close(context.Context) error { return nil }

// madeSource is an export that is written while it is read.
type madeSource struct {
	fileSource // its path is only a name
	make       func(io.Writer) error
}

// FromExport returns a source that reads what write writes, which must be in the format of
// Export.
func FromExport(name string, write func(io.Writer) error) Source {
	return &madeSource{fileSource{path: name}, write}
}

// Items implements Source.
func (m *madeSource) Items(ctx context.Context, _ *inventory, yield func(*Item) error) error {
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = w.CloseWithError(m.make(w)) // never fails
	}()
	err := readExport(r, new(exportHead), func(i *Item) error { return errors.Join(ctx.Err(), yield(i)) })
	_ = r.CloseWithError(io.ErrClosedPipe) // stops a writer whose output is no longer read
	<-done
	if err != nil {
		return fmt.Errorf("%s: %w", m.path, err)
	}
	return nil
}

// digests returns a Digest for each list of an export, of the items that are wanted.
func digests(r io.Reader, wanted func(*Item) bool, lim canon.Limits) (map[fsm.Path]*Digest, error) {
	all := map[fsm.Path]*Digest{}
	err := readExport(r, new(exportHead), func(i *Item) error {
		if i.File != nil || !wanted(i) {
			return nil
		}
		d := all[i.list()]
		if d == nil {
			d = &Digest{}
			all[i.list()] = d
		}
		if i.List {
			d.Timestamp = i.LastModified
		} else {
			d.addItem(i, lim)
		}
		return nil
	})
	return all, err
}
