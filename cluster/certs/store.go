package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	pollInterval  = 5 * time.Second // between two checks of the files
	freshFor      = time.Second     // a handshake checks the files only if the last check is older
	warnAgain     = Day             // between two warnings about the same certificate
	warnBefore    = 30 * Day        // when the warnings begin, or at a third of the validity if that is later
	warnShare     = 3
	othersMayRead = 0o004
)

// Files are the paths of the credentials.
type Files struct {
	// CA is a PEM bundle of authorities for the certificate of the other side. Empty: the other
	// side needs no certificate.
	CA string
	// Cert is the certificate in PEM, followed by intermediate certificates, if there are any.
	Cert string
	// Key is the private key in PEM.
	Key string
}

// Options configure a Store.
type Options struct {
	// Name is the node that the certificate must belong to; empty: any node.
	Name string
	// What is the name of the credentials in the log.
	What string
	// Log gets changes, refused files, and warnings about expiry.
	Log *slog.Logger
	// Poll is the time between two checks of the files; 0: five seconds.
	Poll time.Duration
	// Now is the clock; nil: time.Now.
	Now func() time.Time
}

// Material is one version of the credentials. It must not be changed.
type Material struct {
	// Certificate is what this side sends.
	Certificate *tls.Certificate
	// Leaf is its first certificate.
	Leaf *x509.Certificate
	// Authorities are those for the other side; nil without Files.CA.
	Authorities *x509.CertPool
}

// Store has the credentials, and reads them again when their files change. Any goroutine may
// call its methods.
type Store struct {
	files Files
	opts  Options

	now     atomic.Pointer[Material]
	looked  atomic.Int64 // unix nanoseconds
	mu      sync.Mutex   // one reload at a time
	seen    []fileState
	bad     []fileState // files that could not be used at the last check
	warned  time.Time
	changed []func()

	closed chan struct{}
	once   sync.Once
	wg     sync.WaitGroup
}

// fileState tells one version of a file from another.
type fileState struct {
	size  int64
	mtime time.Time
	info  os.FileInfo
}

func (s fileState) same(o fileState) bool {
	return (s.info == nil) == (o.info == nil) && s.size == o.size && s.mtime.Equal(o.mtime) && (s.info == nil || os.SameFile(s.info, o.info))
}

// Open reads the files, and checks them for changes until Close. They must be complete, belong
// together, and be valid now. Errors wrap ErrInvalid, or are those of the system.
func Open(files Files, o Options) (*Store, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Poll == 0 {
		o.Poll = pollInterval
	}
	s := &Store{files: files, opts: o, closed: make(chan struct{})}
	s.seen = s.fileStates()
	m, err := s.load()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.What, err)
	}
	s.now.Store(m)
	s.looked.Store(o.Now().UnixNano())
	if public(s.seen[2].info) {
		o.Log.Warn("everybody on this machine may read the private key", "what", o.What, "file", files.Key)
	}
	s.mu.Lock()
	s.warn()
	s.mu.Unlock()
	s.wg.Go(s.poll)
	return s, nil
}

// Close stops watching the files. The credentials stay usable.
func (s *Store) Close() error {
	s.once.Do(func() {
		s.mu.Lock() // so that look starts nothing afterwards
		defer s.mu.Unlock()
		close(s.closed)
	})
	s.wg.Wait()
	return nil
}

// OnChange registers f, which the Store calls in a goroutine after each change of the
// credentials. Call it before others use the Store.
func (s *Store) OnChange(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed = append(s.changed, f)
}

// Current returns the credentials for a handshake. It checks the files if the last check is too
// old.
func (s *Store) Current() *Material {
	if s.opts.Now().UnixNano()-s.looked.Load() > int64(freshFor) {
		s.look()
	}
	return s.now.Load()
}

// Expires returns when the certificate expires.
func (s *Store) Expires() time.Time { return s.now.Load().Leaf.NotAfter }

func (s *Store) poll() {
	tick := time.NewTicker(s.opts.Poll)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.look()
		case <-s.closed:
			return
		}
	}
}

// look reads the files again if they have changed. If the new files cannot be used, it keeps
// the old credentials, and logs one warning for each change.
func (s *Store) look() {
	if !s.mu.TryLock() { // another goroutine is doing it
		return
	}
	defer s.mu.Unlock()
	s.looked.Store(s.opts.Now().UnixNano())
	if stamps := s.fileStates(); !slices.EqualFunc(stamps, s.seen, fileState.same) {
		m, err := s.load()
		switch {
		case err != nil && !slices.EqualFunc(stamps, s.bad, fileState.same):
			s.bad = stamps // files are replaced one after another, so the next check decides
		case err != nil:
			s.seen = stamps
			s.opts.Log.Warn("new certificate files cannot be used; the old ones stay in force", "what", s.opts.What, "error", err)
		default:
			s.use(m, stamps)
		}
	}
	s.warn()
}

// use puts credentials in force. The caller holds s.mu.
func (s *Store) use(m *Material, stamps []fileState) {
	s.seen = stamps
	s.now.Store(m)
	s.warned = time.Time{}
	s.opts.Log.Info("certificates read again", "what", s.opts.What, "serial", m.Leaf.SerialNumber.Text(16), "until", m.Leaf.NotAfter.Format(time.RFC3339))
	s.notify()
}

// Prepare reads and checks files, which may be others than before. use puts them in force, and the
// Store watches them from then on. Errors are those of Open.
func (s *Store) Prepare(files Files) (use func(), err error) {
	trial := &Store{files: files, opts: s.opts}
	stamps := trial.fileStates()
	m, err := trial.load()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.opts.What, err)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.files = files
		old := s.now.Load()
		if !slices.EqualFunc(old.Certificate.Certificate, m.Certificate.Certificate, bytes.Equal) || !old.Authorities.Equal(m.Authorities) {
			s.use(m, stamps)
		}
	}, nil
}

// notify reports a change in new goroutines, so that the current handshake does not wait. The
// caller holds s.mu.
func (s *Store) notify() {
	select {
	case <-s.closed:
		return
	default:
	}
	for _, f := range s.changed {
		s.wg.Go(f)
	}
}

func (s *Store) fileStates() []fileState {
	all := make([]fileState, 3)
	for i, path := range []string{s.files.CA, s.files.Cert, s.files.Key} {
		all[i] = fileStateOf(path)
	}
	return all
}

// load reads and checks all files.
func (s *Store) load() (*Material, error) {
	certText, err := readFile(s.files.Cert)
	if err != nil {
		return nil, err
	}
	keyText, err := readFile(s.files.Key)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certText, keyText)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w: %w", s.files.Cert, s.files.Key, ErrInvalid, err)
	}
	m := &Material{Certificate: &pair, Leaf: pair.Leaf}
	if now := s.opts.Now(); now.After(m.Leaf.NotAfter) || now.Before(m.Leaf.NotBefore) {
		return nil, fmt.Errorf("%s: %w: valid from %s until %s", s.files.Cert, ErrInvalid,
			m.Leaf.NotBefore.Format(time.RFC3339), m.Leaf.NotAfter.Format(time.RFC3339))
	}
	if names := NodeNames(m.Leaf); s.opts.Name != "" && !slices.Contains(names, s.opts.Name) {
		return nil, fmt.Errorf("%s: %w: it belongs to %q, but this node is %q", s.files.Cert, ErrInvalid, names, s.opts.Name)
	}
	if s.files.CA == "" {
		return m, nil
	}
	all, err := ReadCertificates(s.files.CA)
	if err != nil {
		return nil, err
	}
	m.Authorities = x509.NewCertPool()
	for _, ca := range all {
		m.Authorities.AddCert(ca)
	}
	chain := make([]*x509.Certificate, 0, len(pair.Certificate))
	for _, der := range pair.Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("%s: %w: %w", s.files.Cert, ErrInvalid, err)
		}
		chain = append(chain, c)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if err := Verify(chain, m.Authorities, usage, s.opts.Now()); err != nil {
			return nil, fmt.Errorf("%s: %w: %w", s.files.Cert, ErrInvalid, err)
		}
	}
	return m, nil
}

// Verify checks a chain, the leaf first, against authorities, for a usage at a time. The caller
// must check the names. It returns an error if the chain is not valid.
func Verify(chain []*x509.Certificate, authorities *x509.CertPool, usage x509.ExtKeyUsage, now time.Time) error {
	if len(chain) == 0 {
		return errors.New("no certificate")
	}
	o := x509.VerifyOptions{Roots: authorities, Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(o)
	return err
}

// warn logs once a day that the certificate expires soon, or has expired. The caller holds
// s.mu.
func (s *Store) warn() {
	leaf, now := s.now.Load().Leaf, s.opts.Now()
	left := leaf.NotAfter.Sub(now)
	if left > min(warnBefore, leaf.NotAfter.Sub(leaf.NotBefore)/warnShare) || now.Sub(s.warned) < warnAgain {
		return
	}
	s.warned = now
	if left <= 0 {
		s.opts.Log.Error("the certificate has expired", "what", s.opts.What, "file", s.files.Cert, "until", leaf.NotAfter.Format(time.RFC3339))
		return
	}
	s.opts.Log.Warn("the certificate expires soon", "what", s.opts.What, "file", s.files.Cert,
		"until", leaf.NotAfter.Format(time.RFC3339), "days", int(left/Day))
}

// ServerConfig returns the TLS configuration of a public port: TLS 1.2 or newer, always with
// the current certificate.
func (s *Store) ServerConfig() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.Current().Certificate, nil },
	}
}

// public reports whether everybody may read a file. On Windows its mode does not tell.
func public(info os.FileInfo) bool {
	return info != nil && info.Mode().Perm()&othersMayRead != 0 && runtime.GOOS != "windows"
}
