package main

import (
	"context"
	"encoding/base64"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"quinto/api/config"
	"quinto/node"
	"quinto/plugins"
)

var iniBlock = regexp.MustCompile("(?ms)^```ini\n(.*?)^```$")

// Each INI block of the documentation starts a node as it is written, with a secret in the place
// of …, and names no setting that has no effect.
func TestSettingsOfThePages(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	var blocks [][]string
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		blocks = append(blocks, iniBlock.FindAllStringSubmatch(string(text), -1)...)
	}
	if len(blocks) < 20 {
		t.Errorf("%d blocks", len(blocks))
	}
	t.Chdir(t.TempDir()) // for folders that they name
	key := base64.StdEncoding.EncodeToString(make([]byte, 32))
	elsewhere := strings.NewReplacer("whsec_…", "whsec_"+key, "age1…", "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p",
		"…", key, "/srv/app", t.TempDir(), "10.0.0.1:9888", "127.0.0.1:0",
		"/usr/local/bin/index", "/bin/true", "example.shout", "quinto.exec", ".path = /tmp/shout", ".command = /bin/true") // what the reader has, and this machine has not
	known := plugins.Registered()
	for _, b := range blocks {
		text := elsewhere.Replace(b[1])
		if strings.Contains(text, "= example.") {
			continue // a module from the page: TestBinaryWithOwnPlugin starts a binary that has it
		}
		name, _, _ := strings.Cut(strings.TrimSpace(b[1]), "\n")
		t.Run(name, func(t *testing.T) {
			ini := filepath.Join(t.TempDir(), "quinto.ini")
			head := "[server:main]\nhost = 127.0.0.1\n[app:main]\nkinto.userid_hmac_secret = x\nkinto.storage_backend = kinto.core.storage.memory\n"
			if !strings.Contains(text, "multiauth.policies") {
				head += "kinto.multiauth.policies = basicauth\n"
			}
			if err := os.WriteFile(ini, []byte(head+text), 0o600); err != nil {
				t.Fatal(err)
			}
			c, err := config.Load(config.Options{Path: ini, Flags: map[string]string{config.PortKey: "0"}, Modules: known.Modules()})
			if err != nil {
				t.Fatal(err)
			}
			if len(c.Unknown)+len(c.NoEffect) > 0 {
				t.Errorf("unknown %v, without effect %v", c.Unknown, c.NoEffect)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			n, err := node.Setup{Config: c}.Open(ctx)
			if err != nil {
				t.Fatal(err)
			}
			defer n.Close()
			if err := n.WaitReady(ctx); err != nil {
				t.Error(err)
			}
		})
	}
}
