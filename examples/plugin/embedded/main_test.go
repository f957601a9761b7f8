package main

import (
	"io"
	"strings"
	"testing"

	"quinto/node"
	"quinto/plugins"
)

// The settings of a first start have the usual plugins, and ours needs no line in them.
func TestNodeHasAllPlugins(t *testing.T) {
	n, err := node.Open(t.Context(), node.Options{DataDir: t.TempDir(), Settings: map[string]string{"server.port": "0"}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	for path, want := range map[string]string{"": `"history"`, "buckets/default": `"permissions"`, "bookmarks": "{}"} {
		answer, err := n.Client(plugins.LocalAdministrator).Get(n.URL() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if err != nil || !strings.Contains(string(body), want) {
			t.Errorf("/%s: %s %s, %v", path, answer.Status, body, err)
		}
	}
}
