package node_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"quinto/api/config"
	"quinto/node"
)

// Any node shows the settings and the log of all nodes, and says which one does not answer.
func TestSettingsAndLogOfAllNodes(t *testing.T) {
	nodes := operated(t, 3, io.Discard)
	ask(t, nodes[0], 201, "PUT", "/accounts/op", `{"data": {"password": "secret"}}`, nil, "Authorization", "")
	get := func(path string, silent int) (all node.Inspection) {
		until(t, "the nodes answer", func() bool {
			all = node.Inspection{}
			ask(t, nodes[0], 200, "GET", path, "", &all, "Quinto-Consistency", "stale")
			return len(slices.DeleteFunc(slices.Clone(all.Nodes), func(one node.Inspected) bool { return one.Error != "" })) == 3-silent
		})
		return all
	}
	ask(t, nodes[0], 400, "GET", "/__log__?level=loud", "", nil)
	ask(t, nodes[0], 400, "GET", "/__log__?_since=1", "", nil)
	folders := map[string]bool{}
	for _, one := range get("/__settings__", 0).Nodes {
		by := map[string]config.Shown{}
		for _, s := range one.Settings {
			by[s.Name] = s
		}
		folders[by["quinto.data_dir"].Value] = true
		if secret := by["userid_hmac_secret"]; !secret.Hidden || secret.Value != "" || len(one.Differ) > 0 {
			t.Errorf("%s: %+v, different: %v", one.Name, secret, one.Differ)
		}
	}
	if len(folders) != 3 {
		t.Errorf("data folders: %v", folders)
	}
	ask(t, nodes[1], 404, "POST", "/__cluster__/members/nobody/remove", "", nil)
	log := get("/__log__?level=warn", 0)
	for _, one := range log.Nodes {
		if text := fmt.Sprint(one.Lines); strings.Contains(text, "on=nobody") != (one.Name == nodes[1].Name()) {
			t.Errorf("%s: %s", one.Name, text)
		}
	}
	if err := nodes[2].Close(); err != nil {
		t.Fatal(err)
	}
	if later := get("/__log__?_since="+log.Next, 1); len(later.Nodes) != 3 || strings.Contains(fmt.Sprint(later), "on=nobody") {
		t.Errorf("later: %v", later)
	}
}
