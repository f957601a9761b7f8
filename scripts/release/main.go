// Command release builds all files of a release from the commit that is checked out: programs,
// packages, images, lists of their parts, notes and checksums. The same commit and the same version
// of Go give the same bytes. It is a module of its own, so that quinto does not depend on its
// libraries. docs/how-to/release.md says how to use it.
package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/Masterminds/semver/v3"
)

const (
	allTargets   = "linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64"
	firstVersion = "0.1.0"
	summary      = "A replicated JSON store with Kinto's API"
	license      = "Apache-2.0"
	dist         = "dist"
	checksums    = "SHA256SUMS"
)

// release is what all files have in common.
type release struct {
	version    string // without a v
	tagged     bool
	commit     string
	maintainer string
	time       time.Time // of the commit, and so of every file
}

func main() {
	root := flag.String("root", "../..", "the `FOLDER` of the project")
	targets := flag.String("targets", allTargets, "build for this `LIST` of systems")
	key := flag.String("key", "", "sign the checksums with the private SSH key in `FILE`")
	flag.Parse()
	if err := run(*root, strings.Fields(*targets), *key); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func run(root string, targets []string, key string) error {
	if err := os.Chdir(root); err != nil {
		return err
	}
	r, err := describe()
	if err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(dist), os.Mkdir(dist, 0o755), r.writeNotes(), r.writeChart()); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "quinto-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	var linux []*program
	for i, target := range targets {
		fmt.Printf("%d of %d: quinto %s for %s\n", i+1, len(targets), r.version, target)
		p, err := r.build(work, target)
		if err != nil {
			return err
		}
		if err := errors.Join(p.writeArchive(), p.writeParts(), p.writePackages()); err != nil {
			return err
		}
		if p.system == "linux" {
			linux = append(linux, p)
		}
	}
	if err := r.writeImages(work, linux); err != nil {
		return err
	}
	return seal(key)
}

// output runs a program, and returns what it has printed.
func output(name string, args ...string) (string, error) {
	text, err := exec.Command(name, args...).Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s %s: %w: %s", name, args[0], err, bytes.TrimSpace(failed.Stderr))
	}
	return strings.TrimSpace(string(text)), err
}

// describe asks git about the commit. One without a tag is a prerelease of the next version, with a
// number that rises with each commit, so that package managers know which one is newer.
func describe() (*release, error) {
	changed, err1 := output("git", "status", "--porcelain")
	line, err2 := output("git", "show", "--no-patch", "--no-show-signature", "--format=%H %ct %cn <%ce>")
	count, err3 := output("git", "rev-list", "--count", "HEAD")
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	if changed != "" {
		return nil, fmt.Errorf("commit or remove these changes first:\n%s", changed)
	}
	fields := strings.SplitN(line, " ", 3)
	seconds, err := strconv.ParseInt(fields[1], 10, 64)
	r := &release{version: firstVersion + "-dev." + count, commit: fields[0], time: time.Unix(seconds, 0).UTC(), maintainer: fields[2]}
	tag, _ := output("git", "describe", "--tags", "--abbrev=0", "--match=v[0-9]*") // fails if there is none
	if err != nil || tag == "" {
		return r, err
	}
	last, err := semver.StrictNewVersion(tag[1:])
	if err != nil {
		return nil, fmt.Errorf("tag %s: %w", tag, err)
	}
	commit, err := output("git", "rev-parse", tag+"^{commit}")
	if r.version, r.tagged = last.String(), commit == r.commit; !r.tagged {
		r.version = last.IncPatch().String() + "-dev." + count
	}
	return r, err
}

// writeNotes copies the section of the changelog whose title begins with the version.
func (r *release) writeNotes() error {
	text, err := os.ReadFile("CHANGELOG.md")
	if err != nil {
		return err
	}
	want := "Unreleased"
	if r.tagged {
		want = r.version
	}
	for section := range strings.SplitSeq(string(text), "\n## ") {
		if title, notes, _ := strings.Cut(section, "\n"); strings.HasPrefix(title+" ", want+" ") {
			return os.WriteFile(filepath.Join(dist, "NOTES.md"), []byte(strings.TrimSpace(notes)+"\n"), 0o644)
		}
	}
	return fmt.Errorf("CHANGELOG.md has no section %q", "## "+want)
}

// seal writes the checksums of all files, and signs them if there is a key.
func seal(key string) error {
	files, err := os.ReadDir(dist)
	if err != nil {
		return err
	}
	var sums []byte
	for _, f := range files {
		content, err := os.ReadFile(filepath.Join(dist, f.Name()))
		if err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(content), f.Name())
		fmt.Printf("%5.1f MB  %s/%s\n", float64(len(content))/1e6, dist, f.Name())
	}
	path := filepath.Join(dist, checksums)
	if err := os.WriteFile(path, sums, 0o644); err != nil {
		return err
	}
	if key == "" {
		fmt.Println("not signed: there is no KEY")
		return nil
	}
	_, err = output("ssh-keygen", "-Y", "sign", "-n", "quinto-release", "-f", key, path)
	return err
}
