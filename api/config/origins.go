package config

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"quinto/plugins"
)

// A client chooses the Host of its request. So Host may shape the URLs in the answer to that client,
// but whatever the server trusts comes from the lists in this file.

// TLS reports whether the port itself speaks HTTPS.
func (h *HTTP) TLS() bool { return h.TLSCert != "" || len(h.ACME.Domains) > 0 }

// AdminApart reports whether the admin page has origins of its own, at which nothing else runs.
func (h *HTTP) AdminApart() bool { return h.AppDir != "" || h.AdminHost != "" }

// Origins returns the server's own origins, as browsers write them. They come from the settings
// alone: http_host, quinto.public_url, quinto.acme_domains, the address to listen on, and loopback.
// Those of an admin page that is kept apart are not among them.
func (h *HTTP) Origins() (all []string) {
	if h.PublicHost != "" {
		all = append(all, origin(h.scheme(), h.PublicHost))
	}
	if u, err := url.Parse(h.PublicURL); err == nil && u.Host != "" {
		all = append(all, origin(u.Scheme, u.Host))
	}
	for _, domain := range h.ACME.Domains { // the authority reaches the node at 443, whatever its port
		all = append(all, origin("https", domain), h.direct(domain))
	}
	if ip, err := netip.ParseAddr(h.Host); h.Host != "" && (err != nil || !ip.IsUnspecified()) {
		all = append(all, h.direct(h.Host))
	}
	all = append(all, h.direct("localhost"), h.direct("127.0.0.1"), h.direct("::1"))
	var once []string
	for _, o := range all {
		if _, host, _ := strings.Cut(o, "://"); !slices.Contains(once, o) && !h.IsAdminHost(host) {
			once = append(once, o)
		}
	}
	return once
}

// AdminOrigins returns the origins at which the admin page is trusted, the best one for a link first.
func (h *HTTP) AdminOrigins() []string {
	switch {
	case h.AdminHost != "":
		return []string{origin(h.scheme(), h.AdminHost), h.direct(plugins.LocalAdminHost)}
	case h.AdminApart():
		return []string{h.direct(plugins.LocalAdminHost)}
	}
	return h.Origins()
}

// IsAdminHost reports whether a Host names the admin page that is kept apart. The one on localhost can
// have any port, for tunnels and containers.
func (h *HTTP) IsAdminHost(host string) bool {
	return h.AdminApart() && (Hostname(host) == plugins.LocalAdminHost || h.AdminHost != "" && origin(h.scheme(), host) == origin(h.scheme(), h.AdminHost))
}

// Hostname returns HOST or HOST:PORT in lower case, without the port and without brackets.
func Hostname(host string) string { return strings.ToLower((&url.URL{Host: host}).Hostname()) }

// IsLocalhost reports whether a result of Hostname is localhost, or a name below it.
func IsLocalhost(name string) bool {
	return name == "localhost" || strings.HasSuffix(name, ".localhost")
}

// scheme returns the scheme by which clients reach the server.
func (h *HTTP) scheme() string { return cmp.Or(h.PublicScheme, h.portScheme()) }

func (h *HTTP) portScheme() string {
	if h.TLS() {
		return "https"
	}
	return "http"
}

// direct returns the origin of the port under a name, without a proxy.
func (h *HTTP) direct(name string) string {
	return origin(h.portScheme(), net.JoinHostPort(name, strconv.Itoa(cmp.Or(h.BoundPort, h.Port))))
}

func origin(scheme, host string) string {
	usual := ":80"
	if scheme == "https" {
		usual = ":443"
	}
	return scheme + "://" + strings.TrimSuffix(strings.ToLower(host), usual)
}

// adminHostChecks refuses a host for the admin page that is not its own, or has no certificate.
func (l *loader) adminHostChecks(h *HTTP) error {
	from, domains := l.value("quinto.admin_host"), h.ACME.Domains
	public, _ := url.Parse(h.PublicURL)
	switch {
	case h.AdminHost == "":
	case h.IsAdminHost(h.PublicHost) || public != nil && h.IsAdminHost(public.Host):
		return from.fail("is the host of the application, whose scripts could act as an administrator", "another host than in http_host and quinto.public_url")
	case len(domains) > 0 && !slices.Contains(domains, Hostname(h.AdminHost)):
		return from.fail("would have no certificate", "a name in quinto.acme_domains")
	}
	return nil
}
