package node

import (
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"quinto/internal/files"
)

// fileReserve times quinto.min_free_bytes is what files leave free. So they are refused long
// before other writes are.
const fileReserve = 4

// openFiles opens the store of attachments, if the settings include their plugin.
func (n *Node) openFiles() error {
	if !slices.Contains(n.config.Includes, "kinto_attachment") {
		return nil
	}
	options := files.FolderOptions{Reserve: fileReserve * n.config.Health.MinFreeBytes}
	dir := filepath.Join(n.config.Cluster.DataDir, files.FolderName)
	if n.config.Memory {
		options.FS, dir = vfs.NewMem(), "/"+files.FolderName
	}
	folder, err := files.OpenFolder(dir, options)
	if err != nil {
		return err
	}
	n.files = files.New(files.Options{Folder: folder})
	return nil
}
