package command

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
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

// exportFiles writes files to their locations below dir. One that fails does not stop the others.
func exportFiles(ctx context.Context, conn node.Conn, all []*importexport.Attachment, dir string) (first error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	failed := 0
	for _, a := range all {
		if err := exportFile(ctx, conn, a.Stored(), filepath.Join(dir, a.Location)); err != nil {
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

func exportFile(ctx context.Context, conn node.Conn, f files.File, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return node.Stream(ctx, conn, node.CallExportFile, f, func(in io.Reader) error {
		return backup.WriteFile(path, func(w io.Writer) error {
			_, err := io.Copy(w, files.Verify(f, in))
			return err
		})
	})
}
