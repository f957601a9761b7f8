package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
)

// entry is a file in an archive, or a folder if its name ends with a slash. It has nothing that
// depends on the machine or the moment.
type entry struct {
	name    string
	mode    int64
	owner   int
	content []byte
}

func create(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// entriesOf returns the files below dir, in the order of their names.
func entriesOf(dir string) (all []entry, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		e := entry{name: name, mode: 0o644}
		if name == "quinto" {
			e.mode = 0o755
		}
		e.content, err = fs.ReadFile(os.DirFS(dir), name)
		all = append(all, e)
		return err
	})
	return all, err
}

func (r *release) tar(w io.Writer, entries []entry) error {
	t := tar.NewWriter(w)
	for _, e := range entries {
		h := &tar.Header{Typeflag: tar.TypeReg, Name: e.name, Mode: e.mode, Uid: e.owner, Gid: e.owner, Size: int64(len(e.content)), ModTime: r.time}
		if strings.HasSuffix(e.name, "/") {
			h.Typeflag = tar.TypeDir
		}
		if err := t.WriteHeader(h); err != nil {
			return err
		}
		if _, err := t.Write(e.content); err != nil {
			return err
		}
	}
	return t.Close()
}

func (r *release) tarGzip(w io.Writer, entries []entry) error {
	z := gzip.NewWriter(w)
	return errors.Join(r.tar(z, entries), z.Close())
}

func (r *release) zip(w io.Writer, entries []entry) error {
	z := zip.NewWriter(w)
	for _, e := range entries {
		f, err := z.CreateHeader(&zip.FileHeader{Name: e.name, Method: zip.Deflate, Modified: r.time})
		if err != nil {
			return err
		}
		if _, err := f.Write(e.content); err != nil {
			return err
		}
	}
	return z.Close()
}

func (p *program) writeArchive() error {
	entries, err := entriesOf(p.dir)
	if err != nil {
		return err
	}
	ending, pack := "tar.gz", p.tarGzip
	if p.system == "windows" {
		ending, pack = "zip", p.zip
	}
	return create(p.path(ending), func(w io.Writer) error { return pack(w, entries) })
}
