package cluster

import (
	"slices"
	"testing"
	"time"
)

// trioWithURLs starts three nodes with public URLs, and waits until each lists all of them.
func trioWithURLs(t *testing.T) ([]*testNode, []string) {
	nodes := trio(t, func(c *Config) { c.PublicURL = "https://" + c.Name })
	all := []string{"https://n0", "https://n1", "https://n2"}
	for _, n := range nodes {
		waitFor(t, "all URLs", func() bool { return slices.Equal(urlsOf(n), all) })
	}
	return nodes, all
}

// urlsOf returns the sorted URLs that n lists, or none if it cannot tell.
func urlsOf(n *testNode) []string {
	all, complete := n.PublicURLs()
	if !complete {
		return nil
	}
	slices.Sort(all)
	return all
}

// waitForRecord waits until the state of n has these URLs, and no others.
func waitForRecord(t *testing.T, n *testNode, want []string) {
	waitFor(t, "the URLs to be replicated", func() bool {
		v, err := n.fsm.View()
		if err != nil {
			return false
		}
		defer v.Close()
		var have []string
		err = v.Settings("url/", func(_ string, url []byte) bool { have = append(have, string(url)); return true })
		slices.Sort(have)
		return err == nil && slices.Equal(have, want)
	})
}

func TestPublicURLsSpreadAndOutliveTheirNode(t *testing.T) {
	t.Parallel()
	nodes, all := trioWithURLs(t)
	waitForRecord(t, nodes[0], all)
	nodes[2].stop(t)
	waitFor(t, "the node to count as down", func() bool { return nodes[0].monitor.Down("n2") })
	if got := urlsOf(nodes[0]); !slices.Equal(got, all) {
		t.Error(got)
	}
}

// A node that had just started listed only itself. Clients then forgot the others for an hour.
func TestRestartedNodeListsMembersThatItHasNotHeard(t *testing.T) {
	t.Parallel()
	nodes, all := trioWithURLs(t)
	waitForRecord(t, nodes[0], all)
	nodes[2].stop(t)
	nodes[0].stop(t)
	again := startNode(t, nodes[0].cfg)
	ready(t, again)
	if got := urlsOf(again); !slices.Equal(got, all) {
		t.Error(got)
	}
}

// Members may have been removed or moved while it was down, and clients would send tokens there.
func TestNodeThatHasNotCaughtUpTrustsNoRecordedURL(t *testing.T) {
	t.Parallel()
	nodes, all := trioWithURLs(t)
	waitForRecord(t, nodes[0], all)
	if err := nodes[0].store.Flush(); err != nil { // as the program does when it stops
		t.Fatal(err)
	}
	for _, n := range nodes {
		n.stop(t)
	}
	if got, complete := startNode(t, nodes[0].cfg).PublicURLs(); complete || !slices.Equal(got, all[:1]) {
		t.Error(got, complete)
	}
}

// The ids of new members are recorded before their URLs. In between a node listed only itself.
func TestNewClusterCallsNoShortListComplete(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) { c.PublicURL, c.ExchangeInterval = "https://"+c.Name, 3*time.Second })
	for _, n := range nodes {
		var got []string
		waitFor(t, "a complete list", func() bool { got = urlsOf(n); return got != nil })
		if len(got) != len(nodes) {
			t.Error(got)
		}
	}
}

// Otherwise one member without a URL would keep clients from learning the others while it is down.
func TestMemberWithoutAURLIsLeftOutWhileItIsDown(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) { c.PublicURL = map[string]string{"n0": "https://n0"}[c.Name] })
	nodes[2].stop(t)
	waitFor(t, "the node to count as down", func() bool { return nodes[1].monitor.Down("n2") })
	waitFor(t, "the list", func() bool { return slices.Equal(urlsOf(nodes[1]), []string{"https://n0"}) })
}

// Clients send their tokens to these URLs, so one that was given up must not stay.
func TestPublicURLThatIsChangedOrUnsetIsForgotten(t *testing.T) {
	t.Parallel()
	nodes, all := trioWithURLs(t)
	waitForRecord(t, nodes[0], all)
	for i, url := range map[int]string{1: "https://other", 2: ""} {
		c := nodes[i].cfg
		c.PublicURL = url
		nodes[i].stop(t)
		nodes[i] = startNode(t, c)
		ready(t, nodes...)
	}
	waitForRecord(t, nodes[0], []string{"https://n0", "https://other"})
}

// A node with an empty folder answered with an empty list, which clients took for the truth.
func TestNodeThatHasNotJoinedHasNoCompleteListOfURLs(t *testing.T) {
	t.Parallel()
	c := testConfig(t, "new")
	c.PublicURL, c.GossipAddr, c.Join = "https://new", freeAddr(t), []string{freeAddr(t)}
	if all, complete := startNode(t, c).PublicURLs(); complete {
		t.Errorf("%q is called complete", all)
	}
}
