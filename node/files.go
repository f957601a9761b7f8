package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"quinto/api/attach/files"
	"quinto/api/attach/links"
	"quinto/api/config"
	"quinto/fsm"
	"quinto/internal/logging"
	"quinto/node/backup"
	"quinto/plugins"
)

// fileReserve times quinto.min_free_bytes is what files leave free. So they are refused long
// before other writes are.
const fileReserve = 4

// fileReserveBytes returns cluster.Config.FileReserveBytes.
func fileReserveBytes(c *config.Config) int64 {
	if !c.HasAttachments() {
		return 0
	}
	return fileReserve * c.Health.MinFreeBytes
}

// openFiles opens the store of attachments, if the settings include their plugin.
func (n *Node) openFiles() error {
	if !n.config.HasAttachments() {
		return nil
	}
	folder, bucket, err := n.placesOfFiles()
	if err != nil {
		return err
	}
	// Nobody knows whose a file was once its row is gone, so none may outlast the time of an erasure.
	// It takes two sweeps to put a new file aside, and one to delete it.
	c, erasure := &n.config.Attachments, n.config.Store.Erasure
	n.files = files.New(files.Options{
		Folder: folder, Bucket: bucket, Owner: ownerTokens{n}, TakeOver: n.config.Forces(config.StoreSetting),
		Cluster: n.cluster, Lists: links.Lists, Uses: usesOf, Log: logging.Named(n.log, "files"),
		SweepEvery: min(c.SweepEvery, erasure/erasureShare/2), GoneFor: min(c.GoneFor, erasure/2), Needed: n.archiveNeeds(),
	})
	n.cluster.SetFileStore(n.files)
	return nil
}

// placesOfFiles opens the folder, and the bucket if the settings name one.
func (n *Node) placesOfFiles() (*files.Folder, files.Bucket, error) {
	options := files.FolderOptions{Reserve: fileReserve * n.config.Health.MinFreeBytes}
	dir := filepath.Join(n.config.Cluster.DataDir, files.FolderName)
	if n.config.Memory {
		options.FS, dir = vfs.NewMem(), "/"+files.FolderName
	}
	folder, err := files.OpenFolder(dir, options)
	c := &n.config.Attachments
	if err != nil || c.Store == "" {
		return folder, nil, err
	}
	s3, err := backup.OpenS3(c.Store, S3Options(n.config, c.S3Endpoint, c.S3Region))
	if err != nil {
		return nil, nil, fmt.Errorf("quinto.attachments_store: %w", err)
	}
	return folder, s3.Bucket(n.state.ClusterID), nil
}

func usesOf(o *fsm.Object) (uses []files.Use, err error) {
	rows, err := links.Live(o)
	for _, row := range rows {
		uses = append(uses, files.Use{File: files.File{Name: row.File, Size: row.Size}, Record: row.Record})
	}
	return uses, err
}

// FilesCheck asks a node to check its attachments.
type FilesCheck struct {
	Quick bool `json:"quick"` // compare only the sizes
}

var checkFilesCall = callWith(CallCheckFiles, func(ctx context.Context, n *Node, q FilesCheck, out io.Writer) error {
	if n.files == nil {
		return errors.New("this node keeps no attachments")
	}
	report, err := n.files.Check(ctx, !q.Quick)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(report)
})

func (n *Node) filesMetrics() []plugins.Metric {
	if n.files == nil {
		return nil
	}
	f := n.files.Metrics()
	return []plugins.Metric{
		gauge("attachments.files", "Files in use, at the last sweep.", float64(f.Files)),
		gauge("attachments.bytes", "Size of the files in use, at the last sweep.", float64(f.Bytes)),
		gauge("attachments.gone_bytes", "Size of the files that the last sweep left aside.", float64(f.GoneBytes)),
		gauge("attachments.missing", "Files that this node could not get yet.", float64(f.Missing)),
		gauge("attachments.lost", "Files that no node has.", float64(f.Lost)),
		counter("attachments.copied", "Files that came from other nodes.", float64(f.Copied)),
		counter("attachments.copied_bytes", "Size of the files that came from other nodes.", float64(f.CopiedBytes)),
		counter("attachments.verified", "Files that were read again and had their hash.", float64(f.Verified)),
		counter("attachments.damaged", "Files that were found damaged on this node.", float64(f.Damaged)),
		counter("attachments.deleted", "Files that sweeps have deleted for good.", float64(f.Deleted)),
	}
}
