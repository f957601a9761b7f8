package api

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"quinto/plugins/kit/fairqueue"
)

// client returns the address that a request comes from. If the connection is from a proxy in
// quinto.trusted_proxies, the address is in X-Forwarded-For. Each proxy appends the address of its
// own client, so the last address that is not a trusted proxy counts. The addresses before it are
// not looked at, because the client may have made them up.
func (s *Server) client(peer netip.Addr, forwarded string) string {
	from := peer.Unmap().WithZone("")
	for rest := forwarded; rest != "" && s.trusts(from); {
		before := max(strings.LastIndexByte(rest, ','), 0)
		next, ok := forwardedAddress(strings.Trim(rest[before:], ", \t"))
		if !ok {
			break
		}
		from, rest = next, rest[:before]
	}
	return from.String()
}

// peer returns the address of the other side of a connection, or the zero value if it has none.
func peer(c net.Conn) netip.Addr {
	if addr, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		return addr.AddrPort().Addr()
	}
	return netip.Addr{}
}

// sender returns who sends a request, for sharing resources. The Authorization header stands for
// the user, although nobody has checked it yet.
func (s *Server) sender(ctx *fasthttp.RequestCtx) fairqueue.Client {
	forwarded := string(bytes.Join(ctx.Request.Header.PeekAll(fasthttp.HeaderXForwardedFor), []byte(",")))
	return fairqueue.By(s.client(peer(ctx.Conn()), forwarded), string(ctx.Request.Header.Peek(fasthttp.HeaderAuthorization)))
}

// connectionOwner returns who has opened a connection. The connections of a trusted proxy belong to
// nobody in particular, because they carry the requests of many clients.
func (s *Server) connectionOwner(c net.Conn) fairqueue.Client {
	from := peer(c).Unmap().WithZone("")
	if s.trusts(from) {
		return fairqueue.Client{}
	}
	return fairqueue.By(from.String(), "")
}

func (s *Server) trusts(ip netip.Addr) bool {
	return slices.ContainsFunc(s.options.Config.HTTP.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// forwardedAddress reads an address from X-Forwarded-For. Some proxies add the port.
func forwardedAddress(text string) (netip.Addr, bool) {
	ip, err := netip.ParseAddr(strings.Trim(text, "[]"))
	if err != nil {
		withPort, err := netip.ParseAddrPort(text)
		return withPort.Addr().Unmap().WithZone(""), err == nil
	}
	return ip.Unmap().WithZone(""), true
}
