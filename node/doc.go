// Package node runs a quinto node in a Go program:
//
//	n, err := node.Open(ctx, node.Options{DataDir: "data"})
//	if err != nil {
//		return err
//	}
//	defer n.Close()
//
// The node serves Kinto's API at [Node.URL]. The program itself uses [Node.Client] and [Node.View].
// Import plugins/standard for accounts, the admin page and the other plugins. Package node/nodetest
// starts clusters in tests.
//
// [Open], [Options], and the methods Name, URL, Client, View, WaitReady, Done, Err and Close of
// [Node] are stable. All else is for the command line and the simulation, and can change in any
// release: [Setup], which opens all parts and connects them, and [Conn], through which commands talk
// to a running node (docs/adr/0010-admin-channel.md).
package node
