package mutants

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"quinto/internal/servers"
)

// Bug is a fault for the tests of one package. All are planted at once, so that one build is enough.
// In New, BUG is true for the one that is on. It is an alias, so that tables need no field names.
type Bug = struct{ What, File, Old, New string }

// Bugs plants bugs in the package in folder, with copies in dir. If try is not nil, it builds the
// package's tests, and calls try with a command that runs them for each bug. The working directory
// must be that of the package. Errors are those of Plant and of the build.
func Bugs(folder, dir string, bugs []Bug, try func(Bug, *exec.Cmd)) error {
	var all Mutant
	for i, b := range bugs {
		file := path.Join(folder, b.File)
		all.Edits = append(all.Edits,
			Edit{File: file, Old: "import (", New: fmt.Sprintf(`import (os%d "os";`, i)},
			Edit{File: file, Old: b.Old, New: strings.ReplaceAll(b.New, "BUG", fmt.Sprintf(`(os%d.Getenv("PLANTED") == %q)`, i, b.What))})
	}
	root, err := servers.Root()
	if err != nil {
		return err
	}
	flags, err := all.Plant(root, ".", dir)
	if err != nil || try == nil {
		return err
	}
	binary := filepath.Join(dir, "planted")
	if out, err := exec.Command("go", append([]string{"test", "-c", "-vet=off", "-o", binary}, flags...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	for _, b := range bugs {
		cmd := exec.Command(binary)
		cmd.Env = append(os.Environ(), "PLANTED="+b.What)
		try(b, cmd)
	}
	return nil
}
