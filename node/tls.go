package node

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"quinto/api/config"
	"quinto/cluster/certs"
	"quinto/internal/logging"
	"quinto/node/acme"
	"quinto/plugins"
)

// tlsKeys has the certificates and keys of a node. If one is nil, that traffic is plaintext.
type tlsKeys struct {
	cluster, public *certs.Store
	gate            *certs.Gate // limits the handshakes on the public port
	gossip          *certs.KeyStore
	acme            *acme.Manager // instead of public
}

// acmeFolder is in the data folder.
const acmeFolder = "acme"

// openTLS reads the files in the settings, and starts to watch them for changes. After an
// error, nothing is left open.
func openTLS(c *config.Config, name string, public net.Addr, log *slog.Logger) (w tlsKeys, err error) {
	log = logging.Named(log, "certs")
	defer func() {
		if err != nil {
			err = errors.Join(err, w.close())
			w = tlsKeys{}
		}
	}()
	if c.Cluster.Transport.CA != "" {
		w.cluster, err = certs.Open(clusterFiles(c), certs.Options{Name: name, What: "cluster port", Log: log})
		if err != nil {
			return w, err
		}
	}
	if c.HTTP.TLSCert != "" {
		w.public, err = certs.Open(publicFiles(c), certs.Options{What: "public port", Log: log})
		if err != nil {
			return w, err
		}
	}
	if tcp, ok := public.(*net.TCPAddr); ok && len(c.HTTP.ACME.Domains) > 0 {
		w.acme, err = acme.Open(acme.Options{ACME: c.HTTP.ACME, Dir: filepath.Join(c.Cluster.DataDir, acmeFolder), Public: tcp, Log: log})
		if err != nil {
			return w, err
		}
	}
	if path := c.Cluster.Transport.GossipKeys; path != "" {
		w.gossip, err = certs.OpenKeys(path, 0, log)
	}
	return w, err
}

func clusterFiles(c *config.Config) certs.Files {
	return certs.Files{CA: c.Cluster.Transport.CA, Cert: c.Cluster.Transport.Cert, Key: c.Cluster.Transport.Key}
}

func publicFiles(c *config.Config) certs.Files {
	return certs.Files{Cert: c.HTTP.TLSCert, Key: c.HTTP.TLSKey}
}

// prepare reads the certificates that c names, and returns the functions that put them in force.
func (w tlsKeys) prepare(c *config.Config) (switches []func(), err error) {
	for s, files := range map[*certs.Store]certs.Files{w.cluster: clusterFiles(c), w.public: publicFiles(c)} {
		if s == nil {
			continue
		}
		use, err := s.Prepare(files)
		if err != nil {
			return nil, err
		}
		switches = append(switches, use)
	}
	return switches, nil
}

func (w tlsKeys) close() error {
	if w.acme != nil {
		w.acme.Close()
	}
	var errs []error
	for _, s := range []*certs.Store{w.cluster, w.public} {
		if s != nil {
			errs = append(errs, s.Close())
		}
	}
	if w.gossip != nil {
		errs = append(errs, w.gossip.Close())
	}
	return errors.Join(errs...)
}

// clusterSecret returns the secret with which nodes without certificates recognise each other.
// It is derived from the secret that all nodes already share in their settings, so that several
// nodes on one machine need no other setting.
func clusterSecret(userIDSecret string) []byte {
	mac := hmac.New(sha256.New, []byte(userIDSecret))
	mac.Write([]byte("quinto cluster port"))
	return mac.Sum(nil)
}

// gated returns the public port with limited handshakes. Call it after serverTLS.
func (w *tlsKeys) gated(ln net.Listener) net.Listener {
	if w.gate == nil {
		return ln
	}
	return w.gate.Listener(ln)
}

// serverTLS returns the TLS configuration of the public port. nil: plain HTTP.
func (w *tlsKeys) serverTLS() *tls.Config {
	if w.public == nil && w.acme == nil {
		return nil
	}
	w.gate = certs.NewGate()
	if w.acme != nil {
		return w.gate.Config(w.acme.ServerConfig())
	}
	return w.gate.Config(w.public.ServerConfig())
}

// expires returns when the first certificate ends. The zero time means that there is none.
func (w tlsKeys) expires() (first time.Time) {
	for _, s := range []*certs.Store{w.cluster, w.public} {
		if s != nil && (first.IsZero() || s.Expires().Before(first)) {
			first = s.Expires()
		}
	}
	return first
}

func (w tlsKeys) metrics() (all []plugins.Metric) {
	expiry := func(port string, at time.Time) {
		all = append(all, gauge("tls.certificate_expiry_seconds", "When the port's certificate ends, in seconds since 1970; 0: it has none yet.",
			float64(max(0, at.Unix())), plugins.Label{Name: "port", Value: port}))
	}
	if w.cluster != nil {
		expiry("cluster", w.cluster.Expires())
	}
	if w.public != nil {
		expiry("public", w.public.Expires())
	}
	if w.acme != nil {
		expiry("public", w.acme.Expires())
	}
	if w.gossip != nil {
		for i, key := range w.gossip.Keys() {
			sum := sha256.Sum256(key)
			all = append(all, gauge("gossip.key", "1 for the key that encrypts gossip, 0 for others that are accepted.",
				truth(i == 0), plugins.Label{Name: "fingerprint", Value: hex.EncodeToString(sum[:4])}))
		}
	}
	return all
}

// advertised returns the address of the public port for other nodes. If the port listens on all
// addresses, it has the host of the cluster port, which others can reach.
func advertised(public net.Addr, cluster string) string {
	tcp, ok := public.(*net.TCPAddr)
	host, _, err := net.SplitHostPort(cluster)
	if !ok || !tcp.IP.IsUnspecified() || err != nil {
		return reachable(public)
	}
	return net.JoinHostPort(host, strconv.Itoa(tcp.Port))
}

// reachable returns an address with which other programs on this machine can connect to addr.
func reachable(addr net.Addr) string {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok || !tcp.IP.IsUnspecified() {
		return addr.String()
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(tcp.Port))
}
