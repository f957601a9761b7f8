package openfiles

import (
	"math"
	"testing"
)

// Silent connections to the cluster port once took every descriptor of a node that had 1,024.
func TestFullPortsLeaveFilesForTheStore(t *testing.T) {
	const tables = 1000 // that Pebble keeps open
	for l := Limit(256); l < 1<<21; l += 256 {
		left := int(l) - l.Clients() - l.Outbound() - l.Strangers(math.MaxInt) - l.Strangers(256) - l.Strangers(128)
		if left < min(tables, int(l)/5) {
			t.Fatalf("of %d files, %d are left", l, left)
		}
	}
}
