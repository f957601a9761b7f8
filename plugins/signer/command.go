package signer

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"quinto/plugins"
)

const keyCommand = "create-signing-key"

// settingsText has no preview, and a key for one collection. A signature does not name its collection, so
// a cache could pass off one for another with the same key.
const settingsText = `
# Review and signatures, for [app:main]. kinto.includes also needs kinto_remote_settings.
kinto.signer.resources = /buckets/drafts/collections/%[1]s -> /buckets/published/collections/%[1]s
kinto.signer.to_review_enabled = true
kinto.signer.allow_floats = true
kinto.signer.drafts.%[1]s.ecdsa.private_key = %[2]s
kinto.changes.resources = /buckets/published
kinto.published.record_cache_expires_seconds = 60
# The public key, for your application:
# %[3]s
`

// Commands implements plugins.CommandProvider.
func (*Signer) Commands() []plugins.Command {
	return []plugins.Command{{Name: keyCommand, Short: "Make a key that signs a collection, and print the settings",
		Long: `Makes a private key of ECDSA P-384 for the plugin kinto_remote_settings. It prints the settings
that publish one collection with it, and in the last line the public key for applications.
It needs no node, and never replaces a file. Each voter of a cluster needs a copy of the file.
For a further collection, only take the key's setting, and add its line to signer.resources.`,
		Flags: []plugins.Flag{
			{Name: "collection", Usage: "the `ID` of the collection (default: settings)"},
			{Name: "out", Usage: "the `FILE` for the private key (default: ID.pem)"},
		},
		Prepare: func(in *plugins.Invocation) (map[string]string, error) { return nil, createKey(in) }}}
}

func createKey(in *plugins.Invocation) error {
	id := cmp.Or(in.Flags["collection"], "settings")
	if !validID.MatchString(id) {
		return fmt.Errorf("--collection: %q is no id (allowed: letters, digits, - and _)", id)
	}
	path, err := filepath.Abs(cmp.Or(in.Flags["out"], id+".pem"))
	key, failed := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	private, err := x509.MarshalECPrivateKey(key)
	public, failed := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	if err := errors.Join(pem.Encode(file, &pem.Block{Type: "EC PRIVATE KEY", Bytes: private}), file.Sync(), file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	_, err = fmt.Fprintf(in.Stdout, settingsText, id, strings.ReplaceAll(path, "%", "%%"), base64.StdEncoding.EncodeToString(public))
	return err
}
