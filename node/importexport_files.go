package node

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"quinto/api/attach/files"
	"quinto/api/attach/links"
	"quinto/api/config"
	"quinto/fsm"
	"quinto/node/importexport"
)

// FileRequest asks to import a file. Unless it is Dry, the bytes follow right after its JSON.
type FileRequest struct {
	Item importexport.Item `json:"item"`
	Dry  bool              `json:"dry"`
}

var importFileCall = adminCall{name: CallImportFile, run: func(ctx context.Context, n *Node, in io.Reader, out io.Writer) error {
	var q FileRequest
	d := json.NewDecoder(io.LimitReader(in, maxAdminRequest))
	if err := d.Decode(&q); err != nil || q.Item.File == nil {
		return errors.Join(errors.New("the command has another version than the node"), err)
	}
	if n.files == nil {
		return fmt.Errorf("%s is not in kinto.includes", config.AttachmentPlugin)
	}
	done, err := n.importFile(ctx, &q, io.MultiReader(d.Buffered(), in))
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(done)
}}

func (n *Node) importFile(ctx context.Context, q *FileRequest, content io.Reader) (done importexport.FileDone, err error) {
	sum, err := hex.DecodeString(q.Item.File.Hash)
	f := files.File{Name: files.NewName(sum), Size: q.Item.File.Size}
	if err == nil && !q.Dry {
		err = n.putWhole(ctx, f, content)
	}
	if errors.Is(err, files.ErrDamaged) {
		return importexport.FileDone{Refused: "it has another size or hash than its record says"}, nil
	}
	if err != nil {
		return done, err
	}
	p := importexport.Planner{KeepsOld: n.keepsOld(), Rules: included[links.Rules](n.plugins)}
	lost := func(f files.File) bool { return errors.Is(n.fileSource().Has(ctx, f), files.ErrLost) }
	err = untilElected(ctx, func() error {
		if !q.Dry {
			if err := n.files.Spread(ctx, f); err != nil {
				return err
			}
		}
		_, err := n.adminPropose(ctx, true, func(v *fsm.View) (ops []fsm.Op, err error) {
			if ops, done, err = p.PlanFile(v, &q.Item, f.Name, lost); q.Dry {
				ops = nil
			}
			return ops, err
		})
		return err
	})
	return done, err
}

// putWhole stores f, if content has no more than its bytes. Otherwise a record could describe the
// beginning of a stranger's file, or none of it, and so take its location.
func (n *Node) putWhole(ctx context.Context, f files.File, content io.Reader) error {
	if err := n.files.PutAs(ctx, f, content); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, content, 1)
	if errors.Is(err, io.EOF) {
		return nil
	}
	n.files.Discard(f)
	return cmp.Or(err, files.ErrDamaged)
}

// confirmFiles is a cluster.Guard: no command makes the state name a file that a majority lacks.
func (n *Node) confirmFiles(ctx context.Context, t *fsm.Txn) (release func(), err error) {
	rows, err := links.Named(t)
	if err != nil || len(rows) == 0 {
		return func() {}, err
	}
	if n.files == nil {
		return nil, fmt.Errorf("%s is not in kinto.includes of the leader", config.AttachmentPlugin)
	}
	var named []files.File
	for _, row := range rows {
		named = append(named, files.File{Name: row.File, Size: row.Size})
	}
	return n.files.Confirm(ctx, named...)
}

var exportFileCall = callWith(CallExportFile, func(ctx context.Context, n *Node, f files.File, out io.Writer) error {
	return n.fileSource().Read(ctx, f, func(r io.Reader) error {
		_, err := io.Copy(out, r)
		return err
	})
})

// keepsOld returns importexport.Planner.KeepsOld.
func (n *Node) keepsOld() func(fsm.Path) bool {
	if rules := included[links.Rules](n.plugins); rules != nil {
		return func(record fsm.Path) bool { return rules.KeepsOld(record) || rules.Copies(record.Parent()) != nil }
	}
	return nil
}
