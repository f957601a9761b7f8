// Package certs makes and stores the credentials of nodes: a private authority, certificates,
// and gossip keys. It watches the files, so that they can be replaced while a node runs.
//
// A node's certificate contains the name of the node in a URI (NodeURI), because node names are
// not host names: they are case-sensitive, and stay when addresses change. Its API is not stable.
package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// The files of an authority in its folder. The files of a node are called NAME.pem and
// NAME.key.
const (
	CAFile    = "ca.pem"
	CAKeyFile = "ca.key"
	certExt   = ".pem"
	keyExt    = ".key"
)

const (
	// Day is the unit of validity.
	Day = 24 * time.Hour
	// CADays is the default validity of an authority.
	CADays = 3650
	// NodeDays is the default validity of a node's certificate.
	NodeDays = 365
	// MaxDays bounds both.
	MaxDays = 36500
	// MaxFileBytes bounds the size of a file with certificates or keys.
	MaxFileBytes = 1 << 20

	backdated = time.Hour // the clocks of other machines may be behind
)

// ErrExists: a file exists, and the caller did not allow replacing it.
var ErrExists = errors.New("exists already")

// ErrInvalid is wrapped by all errors about the content of a file.
var ErrInvalid = errors.New("cannot be used")

const (
	uriScheme = "quinto"
	uriHost   = "node"
)

var nodeName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// NodeURI returns the name of a node as its certificate contains it: quinto://node/NAME.
func NodeURI(name string) string { return uriScheme + "://" + uriHost + "/" + name }

// NodeNames returns the nodes for which a certificate is valid. These are the names in its
// URIs. If it has none, because the authority cannot write such URIs, they are its DNS names.
// If there is a URI, DNS names do not count, because they may be the names of other nodes.
func NodeNames(c *x509.Certificate) []string {
	var names []string
	for _, u := range c.URIs {
		if u.Scheme == uriScheme && u.Host == uriHost {
			if name := strings.TrimPrefix(u.Path, "/"); nodeName.MatchString(name) && u.String() == NodeURI(name) {
				names = append(names, name)
			}
		}
	}
	if len(names) > 0 {
		return names
	}
	for _, name := range c.DNSNames {
		if nodeName.MatchString(name) {
			names = append(names, name)
		}
	}
	return names
}

// InitCA makes a private authority in dir, which it creates if necessary. All nodes need
// CAFile. CAKeyFile (mode 0600) must not be on the nodes. It returns ErrExists instead of
// replacing an authority, ErrInvalid if days is out of range, or errors of the system.
func InitCA(dir string, days int) (*x509.Certificate, error) {
	if err := checkDays(days); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	for _, name := range []string{CAFile, CAKeyFile} {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s: %w", filepath.Join(dir, name), ErrExists)
		}
	}
	suffix := make([]byte, 4) // so that two authorities have different names during a rotation
	rand.Read(suffix)
	c := template(days)
	c.Subject = pkix.Name{CommonName: "quinto CA " + hex.EncodeToString(suffix)}
	c.IsCA, c.BasicConstraintsValid, c.MaxPathLenZero = true, true, true
	c.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	return sign(c, c, nil, filepath.Join(dir, CAFile), filepath.Join(dir, CAKeyFile))
}

// NodeRequest describes the certificate of a node.
type NodeRequest struct {
	// Name of the node.
	Name string
	// Addresses are the host names and IP addresses that clients use, for the public port.
	Addresses []string
	// Days is the validity of the certificate.
	Days int
	// Replace allows replacing an older certificate and key of this name.
	Replace bool
}

// IssueNode makes NAME.pem and NAME.key (mode 0600) in dir, signed by the authority there. The
// certificate is valid for both ends of a connection, but not for longer than the authority.
// Errors are ErrExists, ErrInvalid and those of the system.
func IssueNode(dir string, r NodeRequest) (*x509.Certificate, error) {
	if !nodeName.MatchString(r.Name) || r.Name == "ca" {
		return nil, fmt.Errorf("%w: node name %q: up to 63 letters, digits, '.', '_' and '-', the first a letter or digit, and not \"ca\"", ErrInvalid, r.Name)
	}
	if err := checkDays(r.Days); err != nil {
		return nil, err
	}
	ca, caKey, err := loadAuthority(dir)
	if err != nil {
		return nil, err
	}
	certFile, keyFile := filepath.Join(dir, r.Name+certExt), filepath.Join(dir, r.Name+keyExt)
	if _, err := os.Lstat(certFile); !errors.Is(err, fs.ErrNotExist) && !r.Replace {
		return nil, fmt.Errorf("%s: %w", certFile, ErrExists)
	}
	c := template(r.Days)
	c.Subject = pkix.Name{CommonName: r.Name}
	c.KeyUsage = x509.KeyUsageDigitalSignature
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	c.URIs = []*url.URL{{Scheme: uriScheme, Host: uriHost, Path: "/" + r.Name}}
	for _, a := range r.Addresses {
		if ip := net.ParseIP(a); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else if a == "" || len(a) > 253 || strings.ContainsAny(a, "/:@ \t\r\n") {
			return nil, fmt.Errorf("%w: address %q: a host name or an IP address, without a port", ErrInvalid, a)
		} else {
			c.DNSNames = append(c.DNSNames, a)
		}
	}
	if c.NotAfter.After(ca.NotAfter) {
		c.NotAfter = ca.NotAfter
	}
	return sign(c, ca, caKey, certFile, keyFile)
}

// sign makes a key and the certificate c for it, and writes both. Without caKey, c signs itself.
func sign(c, ca *x509.Certificate, caKey crypto.Signer, certFile, keyFile string) (*x509.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	if caKey == nil {
		caKey = key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, ca, key.Public(), caKey)
	if err != nil {
		return nil, err
	}
	if err := writePair(certFile, keyFile, der, key); err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

func checkDays(days int) error {
	if days < 1 || days > MaxDays {
		return fmt.Errorf("%w: %d days of validity: 1 to %d", ErrInvalid, days, MaxDays)
	}
	return nil
}

// template has no serial number, so x509.CreateCertificate draws one.
func template(days int) *x509.Certificate {
	now := time.Now().UTC().Truncate(time.Second)
	return &x509.Certificate{NotBefore: now.Add(-backdated), NotAfter: now.Add(time.Duration(days) * Day)}
}

func loadAuthority(dir string) (*x509.Certificate, crypto.Signer, error) {
	all, err := ReadCertificates(filepath.Join(dir, CAFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("%w (quinto certs init makes an authority)", err)
	}
	if err != nil {
		return nil, nil, err
	}
	path := filepath.Join(dir, CAKeyFile)
	text, err := readFile(path)
	if err != nil {
		return nil, nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, nil, fmt.Errorf("%s: %w: no PEM", path, ErrInvalid)
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w: %w", path, ErrInvalid, err)
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, nil, fmt.Errorf("%s: %w: a key that cannot sign", path, ErrInvalid)
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	for _, ca := range all { // if there are several, use the one that belongs to the key
		if ok && ca.IsCA && public.Equal(ca.PublicKey) {
			return ca, signer, nil
		}
	}
	return nil, nil, fmt.Errorf("%s: %w: it is not the key of a certificate in %s", path, ErrInvalid, CAFile)
}

// ReadCertificates reads all certificates in a PEM file. There must be at least one. Errors
// wrap ErrInvalid, or are those of the system.
func ReadCertificates(path string) ([]*x509.Certificate, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	var all []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w: %w", path, ErrInvalid, err)
		}
		all = append(all, c)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s: %w: no certificate in PEM", path, ErrInvalid)
	}
	return all, nil
}

// readFile reads a file, but not if it is larger than MaxFileBytes.
func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > MaxFileBytes || info.IsDir() {
		return nil, fmt.Errorf("%s: %w: a folder, or larger than %d bytes", path, ErrInvalid, MaxFileBytes)
	}
	return os.ReadFile(path)
}

// writePair replaces a certificate and its key. Between the two renames, a reader may see a
// pair that does not match. A Store then keeps the old pair, and looks again later.
func writePair(certFile, keyFile string, der []byte, key crypto.PrivateKey) error {
	raw, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	err = WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw}), 0o600)
	if err != nil {
		return err
	}
	return WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644)
}

// WriteFile writes and syncs a new file and renames it, so that a reader sees either the
// complete old file or the complete new one.
func WriteFile(path string, text []byte, mode os.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*") // its mode is 0600 at first
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
