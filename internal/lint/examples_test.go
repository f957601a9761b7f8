package lint

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// A reader copies one folder of examples, and a link to another would then lead nowhere.
func TestExamplesHaveNoLinks(t *testing.T) {
	err := filepath.WalkDir(filepath.Join(root, "examples"), func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "node_modules":
			return fs.SkipDir
		case entry.Type()&fs.ModeSymlink != 0:
			t.Errorf("%s is a symbolic link: an example is whole by itself", path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// The tracker starts from the React example, as a reader's project would. A mend belongs in both.
func TestTrackerHasTheFrameOfTheReactExample(t *testing.T) {
	for _, name := range []string{"Form.jsx", "Frame.jsx", "SignIn.jsx", "Status.jsx", "main.jsx", "quinto.js"} {
		original, _ := os.ReadFile(filepath.Join(root, "examples/react/src", name))
		if copied, err := os.ReadFile(filepath.Join(root, "examples/tracker/src", name)); err != nil || !bytes.Equal(original, copied) {
			t.Errorf("examples/tracker/src/%s differs from the file in examples/react/src (%v)", name, err)
		}
	}
}
