package command

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"strconv"

	"github.com/spf13/pflag"

	"quinto/cluster/certs"
)

// tlsFlags are the flags of `quinto start` that protect the connections, by the names of their
// settings.
type tlsFlags struct {
	texts    map[string]*string
	insecure bool
}

// tlsSettings has the setting and the description of each flag.
var tlsSettings = map[string]struct{ setting, doc string }{
	"cluster-tls-ca":   {"quinto.cluster_tls_ca", "accept nodes with certificates from the authorities in `FILE`"},
	"cluster-tls-cert": {"quinto.cluster_tls_cert", "certificate `FILE` that this node shows to other nodes"},
	"cluster-tls-key":  {"quinto.cluster_tls_key", "private key `FILE` of that certificate"},
	"gossip-key-file":  {"quinto.gossip_key_file", "encrypt gossip with the keys in `FILE`"},
	"http-tls-cert":    {"quinto.http_tls_cert", "serve HTTPS with the certificate in `FILE`"},
	"http-tls-key":     {"quinto.http_tls_key", "private key `FILE` of that certificate"},
}

const insecureFlag = "insecure-plaintext-cluster"

func (f *tlsFlags) add(flags *pflag.FlagSet) {
	f.texts = map[string]*string{}
	for flag, s := range tlsSettings {
		f.texts[flag] = flags.String(flag, "", s.doc)
	}
	flags.BoolVar(&f.insecure, insecureFlag, false, "allow plaintext between machines: everyone who can reach the ports can then read and change all data")
}

// settings adds the flags that were given to all.
func (f *tlsFlags) settings(given func(string) bool, all map[string]string) {
	for flag, s := range tlsSettings {
		if given(flag) {
			all[s.setting] = *f.texts[flag]
		}
	}
	if given(insecureFlag) {
		all["quinto.insecure_plaintext_cluster"] = strconv.FormatBool(f.insecure)
	}
}

// clientTrusting returns an HTTP client that trusts the system's certificate authorities and those
// in caFile, unless it is empty.
func clientTrusting(caFile string) (*http.Client, error) {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment}
	if caFile == "" {
		return &http.Client{Transport: transport}, nil
	}
	all, err := certs.ReadCertificates(caFile)
	if err != nil {
		return nil, err
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	for _, c := range all {
		pool.AddCert(c)
	}
	transport.TLSClientConfig = &tls.Config{RootCAs: pool}
	return &http.Client{Transport: transport}, nil
}
