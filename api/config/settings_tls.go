package config

import (
	"fmt"
	"net"
	"regexp"
	"slices"

	"quinto/internal/setting"
)

// Transport says how the traffic between nodes is protected.
type Transport struct {
	// CA is a PEM file with the certificate authorities of the nodes. Cert and Key are those of
	// this node. Either all three are set, or none. With them, the cluster port uses mutual TLS
	// 1.3.
	CA, Cert, Key string
	// GossipKeys is a file with keys that encrypt gossip. Empty: plaintext.
	GossipKeys string
	// Label keeps the gossip of several clusters apart.
	Label string
	// InsecurePlaintext allows cluster and gossip addresses outside this machine without
	// certificates and keys.
	InsecurePlaintext bool
}

// ACME says where the public port gets its certificates from.
type ACME struct {
	Domains   []string // empty: it gets none
	Email     string   // for the authority; can be empty
	Directory string   // URL of the authority
	CA        string   // PEM file to trust for that URL; empty: the system's authorities
}

var domainName = regexp.MustCompile(`^([a-z0-9][a-z0-9-]*\.)*[a-z][a-z0-9-]*$`)

func domainNames(text string) (string, bool) {
	return "names in lower case, such as data.example.com; no wildcards", !slices.ContainsFunc(setting.List(text), func(name string) bool { return !domainName.MatchString(name) })
}

const insecureWarning = "--insecure-plaintext-cluster: anybody who can reach the cluster or gossip port can read and change all data"

func tlsSettings() []Setting {
	return []Setting{
		{Name: "quinto.cluster_tls_ca", Doc: "PEM file with the certificate authorities of the nodes (`quinto certs init`). Together with `…_cert` and `…_key`, it turns on mutual TLS 1.3 on the cluster port.",
			field: func(c *Config) any { return &c.Cluster.Transport.CA }},
		{Name: "quinto.cluster_tls_cert", Doc: "PEM file with this node's certificate, which must contain its name (`quinto certs node`).",
			field: func(c *Config) any { return &c.Cluster.Transport.Cert }},
		{Name: "quinto.cluster_tls_key", Doc: "PEM file with the private key for this certificate.",
			field: func(c *Config) any { return &c.Cluster.Transport.Key }},
		{Name: "quinto.gossip_key_file", Doc: "File with the keys that encrypt gossip (`quinto certs gossip-key`), the same on all nodes.",
			field: func(c *Config) any { return &c.Cluster.Transport.GossipKeys }},
		{Name: "quinto.cluster_label", Doc: "Keeps clusters apart that could find each other by mistake. The same on all nodes of a cluster.",
			check: func(text string) (string, bool) {
				return "up to 63 letters, digits, `.`, `_` and `-`, the first a letter or digit", text == "" || nodeName.MatchString(text)
			}, field: func(c *Config) any { return &c.Cluster.Transport.Label }},
		{Name: "quinto.insecure_plaintext_cluster", Default: "false", Doc: "Allow cluster and gossip addresses outside this machine without certificates and keys. Everybody who can reach these ports can then read and change all data.",
			field: func(c *Config) any { return &c.Cluster.Transport.InsecurePlaintext }},
		{Name: "quinto.http_tls_cert", Doc: "PEM file with the certificate of the public port, followed by intermediate certificates. Together with `…_key`, it turns on HTTPS (TLS 1.2 or newer).",
			field: func(c *Config) any { return &c.HTTP.TLSCert }},
		{Name: "quinto.http_tls_key", Doc: "PEM file with the private key for this certificate.",
			field: func(c *Config) any { return &c.HTTP.TLSKey }},
		{Name: "quinto.acme_domains", check: domainNames, field: func(c *Config) any { return &c.HTTP.ACME.Domains },
			Doc: "Names for which a single node [gets and renews certificates](../how-to/automatic-https.md). It turns on HTTPS, and accepts the terms of the authority."},
		{Name: "quinto.acme_email", field: func(c *Config) any { return &c.HTTP.ACME.Email }, Doc: "Your address, for the authority."},
		{Name: "quinto.acme_directory", check: urlWith("https"), field: func(c *Config) any { return &c.HTTP.ACME.Directory },
			Doc: "URL of the authority's ACME directory. Empty: Let's Encrypt."},
		{Name: "quinto.acme_ca", field: func(c *Config) any { return &c.HTTP.ACME.CA }, Doc: "PEM file with the certificates to trust for that URL, if the authority is your own."},
	}
}

// peerAddress checks that other nodes can connect to an address.
func peerAddress(text string) (string, bool) {
	const allowed = "HOST:PORT, the host as other nodes reach it"
	if text == "" {
		return allowed, true
	}
	host, port, err := net.SplitHostPort(text)
	ip := net.ParseIP(host)
	return allowed, err == nil && port != "" && host != "" && (ip == nil || !ip.IsUnspecified())
}

func loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && (host == "localhost" || ip != nil && ip.IsLoopback())
}

// transportChecks checks the rules about the protection of the traffic between nodes (design D14):
// traffic that leaves the machine is encrypted and authenticated, unless the operator allows
// plaintext.
func (l *loader) transportChecks(c *Config) error {
	w := c.Cluster.Transport
	for _, group := range []map[string]string{
		{"quinto.cluster_tls_ca": w.CA, "quinto.cluster_tls_cert": w.Cert, "quinto.cluster_tls_key": w.Key},
		{"quinto.http_tls_cert": c.HTTP.TLSCert, "quinto.http_tls_key": c.HTTP.TLSKey},
	} {
		if err := l.together(group); err != nil {
			return err
		}
	}
	protected := w.InsecurePlaintext || w.CA != "" && w.GossipKeys != ""
	check := func(name, address string) error {
		if allowed, ok := peerAddress(address); !ok {
			return l.value(name).fail(fmt.Sprintf("%q cannot be used", address), allowed)
		}
		if address == "" || protected || loopback(address) {
			return nil
		}
		return l.value(name).fail(fmt.Sprintf("%q is outside this machine, and the traffic would be plaintext", address), "127.0.0.1, ::1 or localhost; "+
			"elsewhere quinto.cluster_tls_ca, …_cert, …_key and quinto.gossip_key_file are needed: quinto certs makes them")
	}
	if err := check("quinto.cluster", c.Cluster.Address); err != nil {
		return err
	}
	if err := check("quinto.gossip", c.Cluster.Gossip); err != nil {
		return err
	}
	for _, address := range c.Cluster.Join {
		if err := check("quinto.join", address); err != nil {
			return err
		}
	}
	if c.Cluster.Address != "" && w.CA == "" && c.Auth.UserIDSecret == "" {
		return l.value("quinto.cluster").fail("nodes without certificates know each other by userid_hmac_secret, which is empty", "any address, with the same secret on all nodes")
	}
	return nil
}

// together refuses a group of settings if only some of them are set.
func (l *loader) together(group map[string]string) error {
	var given, missing string
	for name, text := range group {
		if text == "" {
			missing = max(missing, name)
		} else {
			given = max(given, name)
		}
	}
	if given == "" || missing == "" {
		return nil
	}
	return l.value(given).fail("is given without "+missing, "all that belong together, or none")
}
