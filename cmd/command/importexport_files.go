package command

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"quinto/api/attach/files"
	"quinto/node"
	"quinto/node/backup"
	"quinto/node/importexport"
)

// takeFile is importexport.Files.Take.
func (t *importTarget) takeFile(ctx context.Context, i *importexport.Item, content io.Reader) (done importexport.FileDone, err error) {
	head, err := json.Marshal(node.FileRequest{Item: *i, Dry: content == nil})
	if err != nil {
		return done, err
	}
	var in io.Reader = bytes.NewReader(head)
	if content != nil {
		in = io.MultiReader(in, content)
	}
	err = t.conn.Do(ctx, node.CallImportFile, in, func(answer io.Reader) error { return json.NewDecoder(answer).Decode(&done) })
	return done, err
}

// exportFolder writes the files of an export to their locations below dir. One that fails does not
// stop the others.
type exportFolder struct {
	dir   string
	small map[string]error // what became of those that came with the export, by location
}

// takeSmall reads the output of importexport.ExportSmallFiles, and no more.
func (e *exportFolder) takeSmall(in io.Reader) error {
	e.small = map[string]error{}
	for archive := tar.NewReader(in); ; {
		file, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		e.small[file.Name] = e.write(file.Name, archive)
	}
}

// fetchRest asks the node for the other files. The error counts all that were not written.
func (e *exportFolder) fetchRest(ctx context.Context, conn node.Conn, all []*importexport.Attachment) (first error) {
	if err := os.MkdirAll(e.dir, 0o700); err != nil {
		return err
	}
	failed := 0
	for _, a := range all {
		err, taken := e.small[a.Location]
		if !taken {
			err = node.Stream(ctx, conn, node.CallExportFile, a.Stored(), func(in io.Reader) error {
				return e.write(a.Location, files.Verify(a.Stored(), in))
			})
		}
		if err != nil {
			failed, first = failed+1, cmp.Or(first, fmt.Errorf("%s: %w", a.Location, err))
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if first != nil {
		return fmt.Errorf("%d of %d files were not written; the first is %w", failed, len(all), first)
	}
	return nil
}

func (e *exportFolder) write(location string, content io.Reader) error {
	if !filepath.IsLocal(location) {
		return errors.New("it is not below the folder")
	}
	path := filepath.Join(e.dir, location)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return backup.WriteFile(path, func(w io.Writer) error {
		_, err := io.Copy(w, content)
		return err
	})
}
