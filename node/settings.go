package node

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"quinto/api/config"
	"quinto/cluster/membership"
)

// SettingsFile is the settings file that the first start writes to the data folder.
const SettingsFile = "quinto.ini"

// KintoFile is the file from which Kinto's commands read their settings.
const KintoFile = "config/kinto.ini"

// findSettings finds the settings file in the same way for every command: --ini, then $KINTO_INI,
// then the file in the data folder, then config/kinto.ini, Kinto's place, but that only if no data
// folder was given. It returns "" if there is none. If the file is in the data folder, findSettings
// also sets the data folder in o.Flags.
func findSettings(o *config.Options) (string, error) {
	if o.Path != "" {
		return o.Path, nil
	}
	// Of all settings only the data folder: others may need those in the file.
	folder := config.Options{Flags: map[string]string{}}
	dir, dataGiven := o.Flags["quinto.data_dir"]
	if dataGiven {
		folder.Flags["quinto.data_dir"] = dir
	}
	for _, pair := range o.Environ {
		if path, ok := strings.CutPrefix(pair, "KINTO_INI="); ok && path != "" {
			return path, nil
		}
		if strings.HasPrefix(pair, "QUINTO_DATA_DIR=") || strings.HasPrefix(pair, "KINTO_QUINTO_DATA_DIR=") {
			dataGiven, folder.Environ = true, append(folder.Environ, pair)
		}
	}
	c, err := config.Load(folder) // to find the data folder
	if err != nil {
		return "", err
	}
	path := filepath.Join(c.Cluster.DataDir, SettingsFile)
	_, err = os.Stat(path)
	switch {
	case err == nil:
		// The file may name another data folder, but only this one was searched.
		flags := map[string]string{"quinto.data_dir": c.Cluster.DataDir}
		maps.Copy(flags, o.Flags)
		o.Flags = flags
		return path, nil
	case !errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("data folder: %w", err)
	}
	if _, err := os.Stat(KintoFile); err == nil && !dataGiven {
		return KintoFile, nil
	}
	return "", nil
}

// LoadSettings finds and loads the settings, and refuses a data folder of another format. Every
// command that reads settings begins with it, so that nothing is written to such a folder.
func LoadSettings(o config.Options) (_ *config.Config, err error) {
	if o.Path, err = findSettings(&o); err != nil {
		return nil, err
	}
	c, err := config.Load(o)
	if err != nil || c.Memory {
		return c, err
	}
	if err := CheckFormat(c.Cluster.DataDir); err != nil {
		return nil, err
	}
	return c, nil
}

// CheckFormat returns an error if the file `node` in dir is of another format.
func CheckFormat(dir string) error {
	if _, err := membership.NameOf(dir); errors.Is(err, membership.ErrFormat) {
		return err
	}
	return nil
}

// LoadOrWriteSettings is LoadSettings for a start. If there is no file, this is the first, and it
// writes one to the data folder, unless that has data.
func LoadOrWriteSettings(o config.Options) (c *config.Config, first bool, err error) {
	if c, err = LoadSettings(o); err != nil || c.Path != "" {
		return c, false, err
	}
	if !c.Cluster.Alone() && c.Auth.UserIDSecret == "" {
		return nil, false, errors.New("--join and --expect need --ini: the settings of all nodes must have the same secrets, " +
			"or a user has a different id on each node (`quinto start --data DIR` alone writes a file that you can copy)")
	}
	path := filepath.Join(c.Cluster.DataDir, SettingsFile)
	// New settings would give the rights of account:admin to whoever has that name in the data.
	if name, _ := membership.NameOf(c.Cluster.DataDir); name != "" {
		return nil, false, fmt.Errorf("%q has data, but no settings: name the old ones with --ini, or copy them to %s. If they are lost, "+
			"write new ones with `quinto init --ini %[2]s`, and check who has the accounts that these give rights to", c.Cluster.DataDir, path)
	}
	if err := c.WriteFirst(path); err != nil {
		return nil, false, fmt.Errorf("data folder %q: %w", c.Cluster.DataDir, err)
	}
	c, err = LoadSettings(o)
	return c, true, err
}
