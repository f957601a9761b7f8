package servers

import (
	"errors"
	"os"
	"path/filepath"
)

// Root returns the folder of the project, at or above the working directory, or an error if there
// is none. The nearest go.mod would not do: scripts has its own.
func Root() (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, missing := os.Stat(filepath.Join(dir, "scripts", "go.mod")); missing == nil {
			return dir, nil
		}
	}
	return "", errors.Join(errors.New("the working directory is not in a checkout of quinto"), err)
}
