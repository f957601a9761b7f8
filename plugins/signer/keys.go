package signer

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha512"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

const (
	localBackend     = "kinto_remote_settings.signer.backends.local_ecdsa"
	autographBackend = "kinto_remote_settings.signer.backends.autograph"

	// MaxKeys bounds the signatures of a collection.
	MaxKeys = 8
	// signaturePrefix keeps a key from signing anything but content.
	signaturePrefix = "Content-Signature:\x00"
)

// message is a payload with the hash that is signed, which takes long for a large collection.
type message struct {
	payload []byte
	hash    [sha512.Size384]byte
}

func newMessage(payload []byte) message {
	hash := sha512.New384()
	hash.Write([]byte(signaturePrefix))
	hash.Write(payload)
	return message{payload, [sha512.Size384]byte(hash.Sum(nil))}
}

// messageOf returns the message for the arguments of payload.
func messageOf(records []record, at fsm.Timestamp, work *fsm.Work) (message, error) {
	body, err := payload(records, at, work)
	return newMessage(body), err
}

// backend has the keys. Several goroutines use it at once.
type backend interface {
	// sign returns at least one signature: a JSON object for each key.
	sign(ctx context.Context, m message) ([]canon.Value, error)
	// remote reports whether sign asks another server, which must not happen while a request is decided.
	remote() bool
	// publicKeys returns the keys that are on this node.
	publicKeys() ([]*ecdsa.PublicKey, error)
}

// fingerprints names the keys of a backend that are on this node.
func fingerprints(b backend) (own []string, err error) {
	keys, err := b.publicKeys()
	for _, key := range keys {
		point, failed := key.Bytes()
		own, err = append(own, plugins.Digest(string(point))), cmp.Or(err, failed)
	}
	return own, err
}

// checkKeys refuses a node's own fingerprints if none of them has last signed a copy. Each voter has its
// own file of keys, so a new leader could otherwise publish what no client takes.
func checkKeys(own []string, collection fsm.Path, last []string) error {
	if len(own) == 0 || len(last) == 0 || slices.ContainsFunc(own, func(key string) bool { return slices.Contains(last, key) }) {
		return nil
	}
	return &plugins.Error{Status: http.StatusConflict, Message: fmt.Sprintf("The leader has none of the keys that have signed %s. "+
		"Give all voters the same keys. Only if applications already have the new public key, set the status to 'to-resign'.", collection)}
}

// backendSettings are all that a backend depends on, so that resources can share it.
type backendSettings struct{ kind, file, url, hawkID, hawkSecret, keyIDs string }

func (s *Signer) backendFor(settings *plugins.Settings, source fsm.Path) (b backend, err error) {
	get := func(name string) string { return settings.Text(nearest(settings, source, name), "") }
	own := backendSettings{cmp.Or(get("signer_backend"), localBackend), get("ecdsa.private_key"),
		get("autograph.server_url"), get("autograph.hawk_id"), get("autograph.hawk_secret"), cmp.Or(get("autograph.key_ids"), "remote-settings")}
	switch b = s.backends[own]; {
	case b != nil:
	case s.passive: // so far nodes need no secrets
		b = keyFile("")
	case own.kind == autographBackend:
		b, err = newAutograph(settings, own)
	case own.kind != localBackend:
		err = fmt.Errorf("%s: %q cannot be used (allowed: %s, %s)", nearest(settings, source, "signer_backend"), own.kind, localBackend, autographBackend)
	case own.file == "" && get("ecdsa.public_key") == "":
		err = fmt.Errorf("signer.ecdsa.private_key is missing for %s: `quinto %s` makes one", source, keyCommand)
	default:
		b = keyFile(own.file)
		if _, err := keyFile(own.file).read(); err != nil { // what is published can still be served
			s.log.Error("the signer cannot sign", "error", err)
		}
	}
	s.backends[own] = b
	return b, err
}

// keyFile is a PEM file with private keys of P-384. It is read for each signature, so keys can be
// rotated without a restart.
type keyFile string

// keyBoundary finds the first and the last line of a key, unless a # makes it a comment.
var keyBoundary = regexp.MustCompile(`(?m)^[^#\n]*(BEGIN|END) [A-Z ]*PRIVATE KEY`)

func (keyFile) remote() bool { return false }

func (f keyFile) read() (keys []*ecdsa.PrivateKey, err error) {
	rest, err := os.ReadFile(string(f))
	boundaries := len(keyBoundary.FindAll(rest, -1))
	for err == nil {
		var block *pem.Block
		var key any
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		switch block.Type {
		case "EC PARAMETERS": // OpenSSL writes them before the key
			continue
		case "EC PRIVATE KEY":
			key, err = x509.ParseECPrivateKey(block.Bytes)
		case "PRIVATE KEY":
			key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
		}
		own, ok := key.(*ecdsa.PrivateKey)
		if keys = append(keys, own); err == nil && (!ok || own.Curve != elliptic.P384()) {
			err = errors.New("only private keys of ECDSA P-384 without a password can be used")
		}
	}
	// pem.Decode skips what it cannot read. The applications with that key would verify nothing.
	if err == nil && boundaries != 2*len(keys) {
		err = errors.New("a key is damaged, or does not begin at the start of a line")
	}
	if err == nil && (len(keys) == 0 || len(keys) > MaxKeys) {
		err = fmt.Errorf("1 to %d keys in PEM are needed", MaxKeys)
	}
	if err != nil {
		return nil, fmt.Errorf("signer.ecdsa.private_key %q: %w", string(f), err)
	}
	return keys, nil
}

func (f keyFile) publicKeys() (all []*ecdsa.PublicKey, err error) {
	keys, err := f.read()
	for _, key := range keys {
		all = append(all, &key.PublicKey)
	}
	return all, err
}

func (f keyFile) sign(_ context.Context, m message) (all []canon.Value, err error) {
	keys, err := f.read()
	for _, key := range keys {
		r, s, err := ecdsa.Sign(rand.Reader, key, m.hash[:])
		if err != nil {
			return nil, err
		}
		both := append(r.FillBytes(make([]byte, sha512.Size384)), s.FillBytes(make([]byte, sha512.Size384))...) // IEEE P1363
		all = append(all, fmt.Appendf(nil, `{"signature":%q,"x5u":"","mode":"p384ecdsa"}`, base64.URLEncoding.EncodeToString(both)))
	}
	return all, err
}
