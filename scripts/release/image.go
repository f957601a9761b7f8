package main

import (
	"encoding/pem"
	"io"
	"path/filepath"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// The user without rights that images without a distribution usually have.
const imageOwner, imageUser = 65532, "65532:65532"

// writeImages writes an image for each program, for `docker load`, and all of them in one OCI
// archive, for a registry.
func (r *release) writeImages(work string, programs []*program) error {
	tag, err := name.NewTag("quinto:" + r.version)
	if err != nil || len(programs) == 0 {
		return err
	}
	var all v1.ImageIndex = empty.Index
	for _, p := range programs {
		image, err := p.image()
		if err == nil {
			err = tarball.WriteToFile(p.path("image.tar"), tag, image)
		}
		if err != nil {
			return err
		}
		all = mutate.AppendManifests(all, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: p.system, Architecture: p.arch}}})
	}
	dir := filepath.Join(work, "oci")
	named := mutate.IndexAddendum{Add: all, Descriptor: v1.Descriptor{Annotations: map[string]string{"org.opencontainers.image.ref.name": r.version}}}
	if _, err := layout.Write(dir, mutate.AppendManifests(empty.Index, named)); err != nil {
		return err
	}
	entries, err := entriesOf(dir)
	if err != nil {
		return err
	}
	return create(filepath.Join(dist, "quinto_"+r.version+".oci.tar"), func(w io.Writer) error { return r.tar(w, entries) })
}

func (p *program) image() (v1.Image, error) {
	layer, err := p.layer()
	if err != nil {
		return nil, err
	}
	const label = "org.opencontainers.image."
	image, err := mutate.ConfigFile(mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON), &v1.ConfigFile{
		OS: p.system, Architecture: p.arch, Created: v1.Time{Time: p.time}, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			Entrypoint:   []string{"quinto"},
			Cmd:          []string{"start", "--http", "0.0.0.0:8888"},
			Env:          []string{"PATH=/usr/bin", "QUINTO_DATA_DIR=/data"},
			User:         imageUser,
			WorkingDir:   "/data",
			Volumes:      map[string]struct{}{"/data": {}},
			ExposedPorts: map[string]struct{}{"8888/tcp": {}},
			Healthcheck:  &v1.HealthConfig{Test: []string{"CMD", "quinto", "health"}, Interval: 10 * time.Second, Timeout: 5 * time.Second, StartPeriod: time.Minute, Retries: 3},
			Labels: map[string]string{label + "title": "quinto", label + "description": summary, label + "licenses": license,
				label + "version": p.version, label + "revision": p.commit},
		},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(image, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: p.time}}})
}

// layer returns all files of the image.
func (p *program) layer() (v1.Layer, error) {
	own, err := entriesOf(p.dir)
	if err != nil {
		return nil, err
	}
	entries := []entry{{name: "data/", mode: 0o700, owner: imageOwner}, {name: "tmp/", mode: 0o1777}}
	for _, folder := range []string{"etc/", "etc/ssl/", "etc/ssl/certs/", "licenses/", "usr/", "usr/bin/"} {
		entries = append(entries, entry{name: folder, mode: 0o755})
	}
	entries = append(entries, entry{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, content: authorities()})
	folders := map[string]string{"quinto": "usr/bin/", "LICENSE": "licenses/", notices: "licenses/"}
	for _, e := range own {
		if folder, ok := folders[e.name]; ok {
			e.name = folder + e.name
			entries = append(entries, e)
		}
	}
	path := p.dir + ".layer"
	if err := create(path, func(w io.Writer) error { return p.tarGzip(w, entries) }); err != nil {
		return nil, err
	}
	return tarball.LayerFromFile(path, tarball.WithMediaType(types.OCILayer))
}

// authorities returns the certificate authorities that Mozilla trusts without conditions. Webhooks,
// S3 and OpenID need them.
func authorities() (text []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}
