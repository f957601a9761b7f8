package api

import (
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/api/config"
	"quinto/api/protocol"
	"quinto/plugins"
)

var (
	errUnknownHost = &edgeError{invalid(fasthttp.StatusMisdirectedRequest,
		"This server has the settings for trying it on one machine, and does not know this host name. Name it in http_host."), false}
	errAdminApart = &edgeError{&protocol.Error{Status: fasthttp.StatusNotFound, Errno: errNotFound.Errno,
		Message: "The admin page has a host of its own (quinto.admin_host). The command quinto admin prints a link to it."}, false}
)

// defaultPorts are the ports that are left out of URLs, by scheme. HAProxy and some clients write
// them into Host.
var defaultPorts = map[string]string{"http": ":80", "https": ":443"}

// locate sets the scheme and the host of a request whose path is known, and refuses a request for
// something that this host does not have.
func (s *Server) locate(ctx *fasthttp.RequestCtx, r *protocol.Request) *edgeError {
	c := &s.options.Config.HTTP
	r.Scheme, r.Host = "http", string(ctx.Request.Header.Host())
	if ctx.IsTLS() {
		r.Scheme = "https"
	}
	admin := c.IsAdminHost(r.Host)
	switch {
	case s.trial && !admin && !ctx.IsTLS() && mayBeRebound(r.Host):
		return errUnknownHost
	case c.AdminApart() && !admin && strings.HasPrefix(r.Path+"/", plugins.AdminPath):
		return errAdminApart
	}
	if c.PublicScheme != "" && (!admin || config.Hostname(r.Host) != plugins.LocalAdminHost) {
		r.Scheme = c.PublicScheme
	}
	if c.PublicHost != "" && !admin {
		r.Host = c.PublicHost
	}
	r.Host = strings.TrimSuffix(r.Host, defaultPorts[r.Scheme])
	return nil
}

// mayBeRebound reports whether a stranger can make a host lead to this machine (DNS rebinding). His
// page would then have the origin of the server.
func mayBeRebound(host string) bool {
	name := config.Hostname(host)
	if name == "" || config.IsLocalhost(name) {
		return false
	}
	_, err := netip.ParseAddr(name)
	return err != nil
}

// strictTransport tells browsers to keep to HTTPS (RFC 6797), if the node itself has TLS. That holds
// for all ports of a name, so localhost is left out.
func (s *Server) strictTransport(ctx *fasthttp.RequestCtx) {
	age := s.options.Config.HTTP.HSTS
	if s.options.TLS != nil && age > 0 && !config.IsLocalhost(config.Hostname(string(ctx.Request.Header.Host()))) {
		ctx.Response.Header.Set(fasthttp.HeaderStrictTransportSecurity, "max-age="+strconv.FormatInt(int64(age/time.Second), 10))
	}
}
