package node_test

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quinto/node"
	"quinto/node/nodetest"
	_ "quinto/plugins/admin"
)

// browse sends a GET as a browser does that knows the node by a host.
func browse(t *testing.T, n *node.Node, host, path string) (status int, body string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, strings.TrimSuffix(n.URL(), "/v1/")+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = host
	r.Header.Set("Accept", "text/html")
	a, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(a.Body)
	if err = cmp.Or(err, a.Body.Close()); err != nil {
		t.Fatal(err)
	}
	return a.StatusCode, string(text)
}

func TestAdminPageAndApplicationShareNoOrigin(t *testing.T) {
	app := t.TempDir()
	if err := os.WriteFile(filepath.Join(app, "index.html"), []byte("the application"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := nodetest.Start(t, nodetest.INI("[app:main]\nkinto.includes = kinto.plugins.admin\nkinto.http_scheme = https\n"+
		"kinto.http_host = app.example.com\nquinto.admin_host = admin.example.com\nquinto.app_dir = "+app)).Nodes[0]
	for host, admin := range map[string]bool{"app.example.com": false, "127.0.0.1:8888": false, "localhost": false, "admin.example.com:8443": false,
		"admin.example.com": true, "Admin.Example.com:443": true, "admin.localhost:1": true} {
		for _, path := range []string{"/v1/admin/", "/v1/%61dmin/", "/v1/admin/index.html"} {
			if status, _ := browse(t, n, host, path); (status == 200) != admin {
				t.Errorf("%s%s: %d", host, path, status)
			}
		}
		for _, path := range []string{"/", "/index.html", "/any/route"} {
			if _, body := browse(t, n, host, path); (body == "the application") == admin {
				t.Errorf("%s%s: %s", host, path, body)
			}
		}
	}
}

// A stranger's name that leads to 127.0.0.1 would give his page the origin of the server.
func TestTrialKnowsOnlyLocalNames(t *testing.T) {
	n := nodetest.Start(t, nodetest.INI("[app:main]\nquinto.accounts_on_first_use = true\n")).Nodes[0]
	for host, want := range map[string]int{"evil.example.net:8888": 421, "localhost.example.net": 421, "localhost:5173": 200, "[::1]:1": 200, "10.0.2.2": 200} {
		if status, _ := browse(t, n, host, "/v1/"); status != want {
			t.Errorf("%s: %d, want %d", host, status, want)
		}
	}
}

func TestOnlyAdministratorsSeeTheSettingsFile(t *testing.T) {
	for admins, shown := range map[string]bool{"system.Authenticated": true, "account:other": false} {
		n := nodetest.Start(t, nodetest.INI("[app:main]\nmultiauth.policies = basicauth\nquinto.admin_principals = "+admins)).Nodes[0]
		var user, nobody struct{ Config json.RawMessage }
		ask(t, n, 200, "GET", "/", "", &user)
		ask(t, n, 200, "GET", "/", "", &nobody, "Authorization", "")
		if strings.Contains(string(user.Config), "quinto.ini") != shown || string(nobody.Config) != "null" {
			t.Errorf("administrators %s: a user sees %s, nobody sees %s", admins, user.Config, nobody.Config)
		}
	}
}
