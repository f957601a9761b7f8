package api

import (
	"crypto/tls"
	"net"
	"testing"

	"quinto/internal/openfiles"
	"quinto/plugins/kit/fairqueue"
)

// A stream frees its slot among the connections once, also with TLS.
func TestStreamsDoNotCountAsConnections(t *testing.T) {
	for name, secure := range map[string]bool{"plain": false, "TLS": true} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		limiter := fairqueue.NewLimiter("test", 1, idleLimit)
		taken := func() int { n, _ := limiter.Counts(); return n }
		limited := limitConnections(ln, limiter, openfiles.Process().Clients, func(net.Conn) fairqueue.Client { return fairqueue.Client{} }, nil)
		client, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if secure {
			limited = tls.NewListener(limited, &tls.Config{MinVersion: tls.VersionTLS13, Certificates: make([]tls.Certificate, 1)})
		}
		c, err := limited.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if taken() != 1 {
			t.Errorf("%s: not counted", name)
		}
		stream := detach(c)
		if taken() != 0 {
			t.Errorf("%s: %d slots are taken", name, taken())
		}
		_ = client.Close()
		_ = stream.Close()
		_ = ln.Close()
		if taken() != 0 {
			t.Errorf("%s: %d slots after it is closed", name, taken())
		}
	}
}
