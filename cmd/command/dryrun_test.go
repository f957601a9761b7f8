package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// No command with --dry-run changes anything. The same command without it brings a deleted bucket
// back as it was at a certain moment.
func TestDryRunsChangeNothing(t *testing.T) {
	dir := t.TempDir()
	data, place, file := filepath.Join(dir, "data"), filepath.Join(dir, "archive"), filepath.Join(dir, "export")
	archiving(t, place)
	p := startProgram(t, "--data", data, "--port", "0")
	archived(t, data) // wait for the first archive
	send(t, "PUT", p.url+"buckets/b", "")
	send(t, "PUT", p.url+"buckets/b/collections/c", "")
	writeRecords(t, p.url, "r", 3)
	_, _, _, moment := listRecords(t, p.url)
	other := strings.ReplaceAll(good(t, "export", "--data", data), "/buckets/b", "/buckets/other")
	if err := os.WriteFile(file, []byte(other), 0o600); err != nil {
		t.Fatal(err)
	}
	model := filepath.Join(dir, "model.json")
	if err := os.WriteFile(model, []byte(good(t, "pull", "--data", data, "--bucket", "b")), 0o600); err != nil {
		t.Fatal(err)
	}
	send(t, "PUT", p.url+records+"/r1", `{"data":{"n":"damaged"}}`)
	good(t, "backup", "--data", data, "--to", place) // the newest archive has the damaged record
	send(t, "DELETE", p.url+"buckets/b", "")
	archived(t, data)
	state := func() string { return good(t, "export", "--data", data) }
	before := state()

	restore := []string{"restore", "--data", data, "--from", place, "--bucket", "b", "--to", moment}
	tried := map[string][][]string{
		"restore": {restore, {"restore", "--data", data, "--from", place, "--bucket", "b", "--overwrite"}, {"restore", "--data", filepath.Join(dir, "new"), "--from", place, "--to", moment}},
		"import":  {{"import", "--data", data, "--from", file}},
		"apply":   {{"apply", model, "--data", data, "--bucket", "new"}},
		"migrate": {{"migrate", "--data", data}},
	}
	for _, c := range allCommands(rootCommand()) {
		if c.Flags().Lookup("dry-run") == nil {
			continue
		}
		if tried[c.Name()] == nil {
			t.Errorf("there is no test for %s --dry-run", c.CommandPath())
		}
		for _, args := range tried[c.Name()] {
			good(t, append(args, "--dry-run")...)
			if after := state(); after != before {
				t.Fatalf("%v --dry-run changed\n%sto\n%s", args, before, after)
			}
		}
	}
	good(t, restore...)
	if _, body := send(t, "GET", p.url+records+"/r1", ""); !strings.Contains(body, `"n":1`) {
		t.Errorf("the record is not what it was at revision %s: %s", moment, body)
	}
	bad(t, ExitUsage, "--cluster works only with --to", "restore", "--data", data, "--from", place, "--bucket", "b", "--cluster", "x")
}

func allCommands(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		all = append(all, allCommands(sub)...)
	}
	return all
}
