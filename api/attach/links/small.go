package links

import (
	"bytes"
	"io"

	"quinto/fsm"
)

// A small file is a row of the state, so the log brings it to every node, and a backup has it. It is
// in no folder (docs/adr/0019-files-beside-the-log.md).

// smallFiles has the bytes of each small file, as they are, under its name.
const smallFiles = Root + "/small/bytes"

// OpenSmall returns the bytes of the file with this name, or nil unless it is a small one of the
// state. Errors are those of r.
func OpenSmall(r fsm.Reader, name string) (io.ReadCloser, error) {
	o, err := r.Get(smallFiles.Child(name))
	if err != nil || !o.Exists() {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(o.Data)), nil
}

// ReadContent sets the Content of a row that was read from r, if it is Small. Errors are those of r.
func (row *Row) ReadContent(r fsm.Reader) error {
	if !row.Small {
		return nil
	}
	o, err := r.Get(smallFiles.Child(row.File))
	if row.Content = string(o.Data); err == nil && int64(len(o.Data)) != row.Size {
		return fsm.ErrCorrupt
	}
	return err
}
