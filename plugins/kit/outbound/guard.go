package outbound

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"syscall"
)

// ErrNotPublic: a connection to an address that is not public was refused.
var ErrNotPublic = errors.New("the address is not public")

// reserved are networks that are private or not used on the internet, in addition to those that
// netip knows (IANA's special-purpose registries).
var reserved = prefixes("0.0.0.0/8 100.64.0.0/10 192.0.0.0/24 192.0.2.0/24 192.88.99.0/24 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 240.0.0.0/4 " +
	"::/96 64:ff9b::/96 64:ff9b:1::/48 100::/64 2001::/23 2001:db8::/32 2002::/16 3fff::/20 5f00::/16 fec0::/10")

func prefixes(text string) (all []netip.Prefix) {
	for p := range strings.FieldsSeq(text) {
		all = append(all, netip.MustParsePrefix(p))
	}
	return all
}

// Guard only allows connections to public addresses. It checks the address that is really
// dialled, so it also works if a name resolves to another address the second time.
type Guard struct {
	allowed []netip.Prefix
}

// NewGuard returns a guard that also allows the networks in allow, such as "10.1.0.0/16" or
// "10.1.2.3". It returns an error if one is not a network.
func NewGuard(allow []string) (*Guard, error) {
	g := &Guard{}
	for _, text := range allow {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			address, failed := netip.ParseAddr(text)
			if failed != nil {
				return nil, fmt.Errorf("%q is no network, as in 10.1.0.0/16", text)
			}
			p = netip.PrefixFrom(address, address.BitLen())
		}
		g.allowed = append(g.allowed, p.Masked())
	}
	return g, nil
}

// Check returns ErrNotPublic for an address that must not be called.
func (g *Guard) Check(a netip.Addr) error {
	a = a.Unmap().WithZone("")
	for _, p := range g.allowed {
		if p.Contains(a) {
			return nil
		}
	}
	public := a.IsGlobalUnicast() && !a.IsPrivate()
	for _, p := range reserved {
		public = public && !p.Contains(a)
	}
	if !public {
		return ErrNotPublic
	}
	return nil
}

// control is the ControlContext of a net.Dialer.
func (g *Guard) control(_ context.Context, _, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return ErrNotPublic
	}
	return g.Check(to.Addr())
}
