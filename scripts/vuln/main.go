// Command vuln says which known vulnerabilities in dependencies a quinto binary contains.
//
//	scripts/run vuln BINARY
//
// The advisories come from the Go project, through the module proxy. The exit code is 1 if the
// binary contains a vulnerable function for which a fixed release exists. Vulnerabilities in Go
// itself are only reported, because the project does not choose its version here. Without
// advisories, nothing is checked, and the exit code is 1 too.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"

	"quinto/internal/servers"
)

// message is one of the messages that govulncheck writes (golang.org/x/vuln, protocol v1).
type message struct {
	OSV *struct {
		ID      string `json:"id"`
		Summary string `json:"summary"`
	} `json:"osv"`
	Finding *struct {
		OSV   string `json:"osv"`
		Fixed string `json:"fixed_version"`
		Trace []struct {
			Module   string `json:"module"`
			Version  string `json:"version"`
			Function string `json:"function"` // empty: the binary only has the package or module
		} `json:"trace"`
	} `json:"finding"`
}

// goItself is the name of the standard library in advisories.
const goItself = "stdlib"

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: vuln BINARY")
		os.Exit(2)
	}
	advisories, err := servers.Tool(context.Background(), ".", "advisories")
	if err != nil {
		fmt.Fprintln(os.Stderr, "vuln: nothing was checked, because the advisories are not available:", err)
		os.Exit(1)
	}
	bad, err := check(os.Args[1], advisories)
	if err != nil {
		fmt.Fprintln(os.Stderr, "vuln:", err)
	}
	if bad || err != nil {
		os.Exit(1)
	}
}

func check(binary, advisories string) (bad bool, err error) {
	program, err := servers.Tool(context.Background(), ".", "govulncheck")
	if err != nil {
		return false, err
	}
	cmd := exec.Command(program, "-db", "file://"+advisories, "-mode", "binary", "-format", "json", binary)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return false, fmt.Errorf("govulncheck: %w", err)
	}
	fixable, other, err := read(out)
	if err != nil {
		return false, err
	}
	for _, line := range slices.Sorted(maps.Keys(other)) {
		fmt.Println("known:", line)
	}
	for _, line := range slices.Sorted(maps.Keys(fixable)) {
		fmt.Println("FAULT:", line)
	}
	fmt.Printf("%d known vulnerabilities in dependencies that a newer release fixes, %d others\n", len(fixable), len(other))
	return len(fixable) > 0, nil
}

// read returns a line for each vulnerable function in the binary: those that a newer release of
// the module fixes, and the others.
func read(out []byte) (fixable, other map[string]bool, err error) {
	fixable, other = map[string]bool{}, map[string]bool{}
	summaries := map[string]string{}
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var m message
		if err := d.Decode(&m); errors.Is(err, io.EOF) {
			return fixable, other, nil
		} else if err != nil {
			return nil, nil, fmt.Errorf("govulncheck: %w", err)
		}
		if m.OSV != nil {
			summaries[m.OSV.ID] = m.OSV.Summary
		}
		f := m.Finding
		if f == nil || len(f.Trace) == 0 || f.Trace[0].Function == "" {
			continue
		}
		at, lines := f.Trace[0], fixable
		fixed := "fixed in " + f.Fixed
		if f.Fixed == "" {
			fixed = "not fixed yet"
		}
		if f.Fixed == "" || at.Module == goItself {
			lines = other
		}
		lines[fmt.Sprintf("%s %s, %s: %s: %s", at.Module, at.Version, fixed, f.OSV, summaries[f.OSV])] = true
	}
}
