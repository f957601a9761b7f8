package main

import (
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

const (
	notices      = "THIRD-PARTY.txt"                     // has the licenses of all libraries
	adminNotices = "plugins/admin/web/dist/licenses.txt" // of those in the admin page, from its build
)

// program is quinto, built for one system.
type program struct {
	*release
	system, arch string
	dir          string // has the program and the files that come with it
	info         *buildinfo.BuildInfo
}

// path returns the path of one of its files in the release.
func (p *program) path(ending string) string {
	return filepath.Join(dist, fmt.Sprintf("quinto_%s_%s_%s.%s", p.version, p.system, p.arch, ending))
}

func (r *release) build(work, target string) (_ *program, err error) {
	system, arch, ok := strings.Cut(target, "/")
	if !ok {
		return nil, fmt.Errorf("%q is not a target such as linux/amd64", target)
	}
	p := &program{release: r, system: system, arch: arch, dir: filepath.Join(work, system, arch)}
	binary := filepath.Join(p.dir, "quinto")
	if system == "windows" {
		binary += ".exe"
	}
	c := exec.Command("go", "build", "-trimpath", "-buildvcs=true", "-ldflags=-s -w -X quinto/cmd/command.Release="+r.version, "-o", binary, "./cmd/quinto")
	// The machine's own settings for Go must not change the result.
	c.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+arch, "GOAMD64=v1", "GOARM64=v8.0", "GOFLAGS=-mod=readonly", "GOEXPERIMENT=", "GOWORK=off")
	c.Stderr = os.Stderr
	if err := c.Run(); err != nil {
		return nil, fmt.Errorf("build for %s: %w", target, err)
	}
	if p.info, err = buildinfo.ReadFile(binary); err != nil {
		return nil, err
	}
	for _, name := range []string{"LICENSE", "CHANGELOG.md"} {
		text, err := os.ReadFile(name)
		if err = errors.Join(err, os.WriteFile(filepath.Join(p.dir, name), text, 0o644)); err != nil {
			return nil, err
		}
	}
	return p, create(filepath.Join(p.dir, notices), p.writeNotices)
}

var licenseName = regexp.MustCompile(`(?i)^(licen[sc]e|copying|notice)`)

// writeNotices collects the licenses of the libraries, because most of them ask for that.
func (p *program) writeNotices(w io.Writer) error {
	args := []string{"list", "-m", "-f", "{{.Path}} {{.Dir}}"}
	for _, m := range p.info.Deps {
		args = append(args, m.Path)
	}
	list, err := output("go", args...)
	if err != nil {
		return err
	}
	for line := range strings.SplitSeq(list, "\n") {
		module, dir, _ := strings.Cut(line, " ")
		files, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, f := range files {
			if f.IsDir() || !licenseName.MatchString(f.Name()) {
				continue
			}
			text, err1 := os.ReadFile(filepath.Join(dir, f.Name()))
			_, err2 := fmt.Fprintf(w, "==== %s: %s\n\n%s\n", module, f.Name(), text)
			if err := errors.Join(err1, err2); err != nil {
				return err
			}
		}
	}
	text, err1 := os.ReadFile(adminNotices)
	_, err2 := fmt.Fprintf(w, "==== The libraries of the admin page\n\n%s", text)
	return errors.Join(err1, err2)
}

// writeParts writes the SBOM in the format CycloneDX: the Go modules that are in the program.
func (p *program) writeParts() error {
	library := func(name, version string) cdx.Component {
		url := "pkg:golang/" + name + "@" + strings.ReplaceAll(version, "+", "%2B")
		return cdx.Component{Type: cdx.ComponentTypeLibrary, BOMRef: url, Name: name, Version: version, PackageURL: url}
	}
	parts := []cdx.Component{library("stdlib", strings.TrimPrefix(p.info.GoVersion, "go"))}
	for _, m := range p.info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		parts = append(parts, library(m.Path, m.Version))
	}
	bom := cdx.NewBOM()
	bom.Components = &parts
	bom.Metadata = &cdx.Metadata{Timestamp: p.time.Format(time.RFC3339), Component: &cdx.Component{
		Type: cdx.ComponentTypeApplication, Name: "quinto", Version: p.version, Licenses: &cdx.Licenses{{Expression: license}}}}
	return create(p.path("cdx.json"), func(w io.Writer) error {
		return cdx.NewBOMEncoder(w, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_5)
	})
}
