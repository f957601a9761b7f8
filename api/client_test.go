package api

import (
	"net/netip"
	"testing"

	"quinto/api/config"
)

func TestClientBehindProxies(t *testing.T) {
	s := &Server{options: Options{Config: &config.Config{}}}
	for _, network := range []string{"127.0.0.0/8", "10.0.0.0/8", "2001:db8:1::/48"} {
		s.options.Config.HTTP.TrustedProxies = append(s.options.Config.HTTP.TrustedProxies, netip.MustParsePrefix(network))
	}
	for name, c := range map[string]struct{ peer, forwarded, want string }{
		"no proxy":                     {"192.0.2.1", "", "192.0.2.1"},
		"a client that poses as one":   {"192.0.2.1", "198.51.100.7", "192.0.2.1"},
		"one proxy":                    {"127.0.0.1", "192.0.2.1", "192.0.2.1"},
		"what the client sent himself": {"127.0.0.1", "198.51.100.7, 192.0.2.1", "192.0.2.1"},
		"two proxies":                  {"127.0.0.1", "198.51.100.7, 192.0.2.1, 10.1.2.3", "192.0.2.1"},
		"two lines":                    {"127.0.0.1", "198.51.100.7,192.0.2.1,\t10.1.2.3", "192.0.2.1"},
		"only proxies":                 {"127.0.0.1", "10.1.2.3", "10.1.2.3"},
		"the proxy says nothing":       {"10.1.2.3", "", "10.1.2.3"},
		"nonsense":                     {"10.1.2.3", "192.0.2.1, unknown", "10.1.2.3"},
		"nonsense before an address":   {"10.1.2.3", "unknown, 192.0.2.1", "192.0.2.1"},
		"an empty element":             {"10.1.2.3", "192.0.2.1,", "10.1.2.3"},
		"commas":                       {"10.1.2.3", ",,,", "10.1.2.3"},
		"with a port":                  {"127.0.0.1", "192.0.2.1:4711", "192.0.2.1"},
		"IPv6":                         {"2001:db8:1::5", "[2001:db8:2::7]:4711, 2001:db8:1::6", "2001:db8:2::7"},
		"IPv6 in brackets":             {"::1", "[2001:db8:2::7]", "::1"},
		"IPv4 as IPv6":                 {"::ffff:127.0.0.1", "::ffff:192.0.2.1", "192.0.2.1"},
		"zone":                         {"fe80::1%eth0", "", "fe80::1"},
	} {
		if got := s.client(netip.MustParseAddr(c.peer), c.forwarded); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
