// Package integration_test follows streams and feeds of changes on whole nodes, as clients do. In a
// folder of its own, it does not make the compiler build a node once more with the tests of package live.
package integration_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	// fasthttp's clock never ends, and its cleanup only notices the end after ten seconds.
	// memberlist's Shutdown does not wait for its current probe.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}
