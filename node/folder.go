package node

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"quinto/api/config"
	"quinto/cluster/health"
	"quinto/cluster/membership"
	"quinto/fsm"
)

// Names in a data folder.
const (
	StoreFolder = "db"   // the state
	NameFile    = "name" // the name of the node, if the settings have none
)

// memoryName is the name of a node without a data folder.
const memoryName = "memory"

// startRoom is how much free space a start needs at least, in bytes. The database fails without
// it.
const startRoom = 1 << 20

// checkRoom returns an error if the disk of a data folder is full.
func checkRoom(dir string) error {
	free, err := health.FreeBytes(dir)
	if err != nil || free >= startRoom {
		return nil //nolint:nilerr // opening the folder gives a better error
	}
	return fmt.Errorf("%w: only %d bytes are free on the disk of %s, but a start needs %d: free some space first", fsm.ErrNoSpace, free, dir, startRoom)
}

// NameOf returns the configured name, or otherwise the one in the data folder. If there is none,
// it chooses a name and stores it there.
func NameOf(c *config.Config) (string, error) {
	switch {
	case c.Cluster.Name != "":
		return c.Cluster.Name, nil
	case c.Memory:
		return memoryName, nil
	}
	if name, err := membership.NameOf(c.Cluster.DataDir); err != nil || name != "" {
		return name, err
	}
	path := filepath.Join(c.Cluster.DataDir, NameFile)
	text, err := os.ReadFile(path)
	if err == nil {
		return strings.TrimSpace(string(text)), nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("data folder: %w", err)
	}
	random := make([]byte, 4)
	rand.Read(random) // never fails: crypto/rand would end the program
	name := "node-" + hex.EncodeToString(random)
	return name, WriteName(c.Cluster.DataDir, name)
}

// WriteName stores the name of the node in its data folder.
func WriteName(dir, name string) error {
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, NameFile), []byte(name+"\n"), 0o600)
	}
	if err != nil {
		return fmt.Errorf("data folder: %w", err)
	}
	return nil
}

// RestoringFile is in a data folder while a restore writes to it, until everything is on the
// disk. No node starts with it, because after an interrupted restore the folder may have no
// data, or only a part.
const RestoringFile = "restoring"

// ErrRestoring means that the folder has an unfinished restore.
var ErrRestoring = errors.New("a restore into it has not ended: run it again, or empty the folder")

// CheckRestored returns ErrRestoring if the data folder has an unfinished restore.
func CheckRestored(dir string) error {
	_, err := os.Lstat(filepath.Join(dir, RestoringFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = ErrRestoring
	}
	return fmt.Errorf("data folder %q: %w", dir, err)
}
