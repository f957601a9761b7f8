package command

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"

	"quinto/cluster/certs"
)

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
