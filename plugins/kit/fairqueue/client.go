package fairqueue

import (
	"hash/maphash"
	"net/netip"
)

// sitePrefix is how many bits of an IPv6 address identify a site. Somebody who has one of its
// addresses has all of them.
const sitePrefix = 64

// seed is random, so that nobody can find names with the same hash.
var seed = maphash.MakeSeed()

// Client identifies a client by two hashes, so that no credentials stay in memory. The zero value
// stands for nobody in particular.
type Client struct{ address, user uint64 }

// site returns what counts first: the address, or the user if there is no address.
func (c Client) site() uint64 {
	if c.address == 0 {
		return c.user
	}
	return c.address
}

// By returns the Client for a user at an address. For an IPv6 address, the first 64 bits count.
// This machine does not count as an address, and neither does text that is not one: clients
// without an address are only distinguished by user.
func By(address, user string) (c Client) {
	if ip, err := netip.ParseAddr(address); err == nil && !ip.Unmap().IsLoopback() {
		ip = ip.Unmap().WithZone("")
		if ip.Is6() {
			if site, err := ip.Prefix(sitePrefix); err == nil {
				ip = site.Addr()
			}
		}
		bytes := ip.As16()
		c.address = maphash.Bytes(seed, bytes[:])
	}
	if user != "" {
		c.user = maphash.String(seed, user)
	}
	return c
}
