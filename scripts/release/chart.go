package main

import (
	"bytes"
	"io"
	"path/filepath"
)

// writeChart packs the Helm chart as `helm package` does, but with the time of the commit.
func (r *release) writeChart() error {
	entries, err := entriesOf("deploy/helm")
	if err != nil {
		return err
	}
	for i := range entries {
		e := &entries[i]
		if e.name == "Chart.yaml" {
			e.content = bytes.ReplaceAll(e.content, []byte(": 0.0.0\n"), []byte(": "+r.version+"\n"))
		}
		e.name = "quinto/" + e.name
	}
	return create(filepath.Join(dist, "quinto-"+r.version+".tgz"), func(w io.Writer) error { return r.tarGzip(w, entries) })
}
