package config

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestExposure(t *testing.T) {
	const https = "KINTO_HTTP_SCHEME=https KINTO_HTTP_HOST=data.example.com "
	const signUp = https + "KINTO_ACCOUNT_CREATE_PRINCIPALS=system.Everyone "
	for name, c := range map[string]struct {
		trial   bool
		environ string
		want    []string // a part of each line
	}{
		"a trial":                {true, "", nil},
		"a trial on a local URL": {true, "QUINTO_PUBLIC_URL=http://[::1]:1/v1 KINTO_HTTP_HOST=localhost:1 KINTO_RECORD_READ_PRINCIPALS=system.Everyone", nil},
		"a trial behind a proxy": {true, https, nil},
		"a server":               {false, https, nil},
		"without HTTPS":          {false, "QUINTO_PUBLIC_URL=http://a.example.com/v1", []string{"read passwords"}},
		"sign-up":                {false, signUp, []string{"can sign up", "1000 MB of data", "2000 MB of files"}},
		"sign-up without limits": {true, signUp + "QUINTO_QUOTA_USER_BYTES=0 QUINTO_ATTACHMENTS_ACCESS=public",
			[]string{"can sign up", "can create buckets", "any amount of data", "of files", "download each file"}},
		"rights of all users":   {false, https + "KINTO_RECORD_READ_PRINCIPALS=system.Authenticated", nil},
		"rights of everybody":   {false, https + "KINTO_RECORD_READ_PRINCIPALS=system.Everyone", []string{"can read every record"}},
		"any name and password": {false, https + "MULTIAUTH_POLICIES=basicauth KINTO_INCLUDES= QUINTO_CLUSTER_STATUS_PRINCIPALS=system.Authenticated", []string{"any name", "special rights"}},
		"plugins":               {false, https + "KINTO_INCLUDES=kinto.plugins.flush QUINTO_METRICS_ADDRESS=0.0.0.0:9", []string{"delete all data", "metrics"}},
		"public metrics":        {false, https + "KINTO_INCLUDES=kinto.plugins.prometheus", []string{"reach /__metrics__"}},
		"OpenID": {false, https + "MULTIAUTH_POLICIES=id MULTIAUTH_POLICY_ID_USE=kinto.plugins.openid.OpenIDConnectPolicy MULTIAUTH_POLICY_ID_ISSUER=https://id.example",
			[]string{"at https://id.example can sign in (the policy id)", "of data", "of files"}},
		"a key alone confirms": {false, https + "QUINTO_CONFIRM_NEEDS_CREDENTIALS=false", []string{"clicks one link"}},
		"names as in Kinto":    {false, https + "QUINTO_ACCOUNTS_AS_KINTO=true", []string{"administrator's"}},
	} {
		path := filepath.Join(t.TempDir(), "quinto.ini")
		if err := WriteDefault(path, c.trial); err != nil {
			t.Fatal(err)
		}
		got := mustLoad(t, Options{Path: path, Modules: standard(), Environ: strings.Fields(c.environ)}).Exposure()
		right := len(got) == len(c.want)
		for i := 0; right && i < len(got); i++ {
			right = strings.Contains(got[i], c.want[i])
		}
		if !right {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// The chart and the Compose file have settings of their own, which must be as safe as those of
// `quinto init`.
func TestDeploymentsBeginWithSafeSettings(t *testing.T) {
	path := filepath.Join(t.TempDir(), "quinto.ini")
	if err := WriteInit(path, InitOptions{Host: "0.0.0.0"}); err != nil {
		t.Fatal(err)
	}
	safe := mustLoad(t, Options{Path: path, Modules: standard()})
	for file, equals := range map[string]string{"compose/quinto.ini": " = ", "helm/values.yaml": ": "} {
		text, err := os.ReadFile("../../deploy/" + file)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range safe.Names {
			value, _ := safe.Lookup(name)
			other := strings.HasSuffix(name, "_secret") || strings.Contains("use includes quinto.data_dir", name)
			if line := name + equals + value + "\n"; !other && !strings.Contains(string(text), line) {
				t.Errorf("%s lacks %s", file, line)
			}
		}
	}
}

func TestNodesCompareTheirRights(t *testing.T) {
	fingerprints := func(environ ...string) map[string][]byte {
		return mustLoad(t, Options{Environ: environ, Modules: standard()}).Fingerprints([]byte("key"))
	}
	for variable, compared := range map[string]bool{"QUINTO_ADMIN_PRINCIPALS=account:bob": true, "QUINTO_CLUSTER_PRINCIPALS=account:bob": true,
		"QUINTO_ADMIN_SECOND_FACTOR=true": true, "QUINTO_QUOTA_USER_BYTES=1": true, "QUINTO_ATTACHMENTS_ACCESS=record": true, "QUINTO_NAME=n2": false} {
		if differ := !maps.EqualFunc(fingerprints(), fingerprints(variable), bytes.Equal); differ != compared {
			t.Errorf("%s: the nodes see a difference: %v", variable, differ)
		}
	}
}
