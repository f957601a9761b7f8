package config

import (
	"os"
	"testing"
)

func TestAppDirPublishesNoSecrets(t *testing.T) {
	t.Chdir(t.TempDir())
	os.Mkdir("app", 0o700)
	os.Symlink("app", "current")
	for _, row := range []struct {
		app, data, ini string
		ok             bool
	}{
		{"app", "data", "quinto.ini", true}, {"app", "app/.data", "", true}, {"", "data", "", true},
		{"missing", "data", "", false}, {".", "data", "", false}, {"app", "data", "app/quinto.ini", false}, {"current", "app/a/b", "", false}, {"app", "current", "", false},
	} {
		c := &Config{Path: row.ini}
		c.HTTP.AppDir, c.Cluster.DataDir = row.app, row.data
		if err := c.CheckAppDir(); (err == nil) != row.ok {
			t.Errorf("%+v: %v", row, err)
		}
	}
}
