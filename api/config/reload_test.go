package config

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestReloadableAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/how-to/change-settings.md")
	if err != nil {
		t.Fatal(err)
	}
	for pattern := range strings.FieldsSeq(reloadable) {
		exists := slices.ContainsFunc(Settings(), func(s Setting) bool { match, _ := path.Match(pattern, s.Name); return match })
		if !exists || !strings.Contains(string(page), "`"+pattern+"`") {
			t.Errorf("%s is no setting, or the page lacks it", pattern)
		}
	}
}

func TestReloadKeepsFlagsAndOldSecrets(t *testing.T) {
	ini := filepath.Join(t.TempDir(), "quinto.ini")
	os.WriteFile(ini, []byte("[app:main]\nevent_listeners.a.secret = the-first-one\n"), 0o600)
	c, err := Load(Options{Path: ini, Modules: standard(), Flags: map[string]string{LogLevelKey: "debug"}})
	if err != nil {
		t.Fatal(err)
	}
	os.WriteFile(ini, []byte("[app:main]\nevent_listeners.a.secret = the-second-one\nquinto.log_level = error\nquinto.rate_login = 1/2\n"), 0o600)
	wanted, err := c.Reread()
	if err != nil {
		t.Fatal(err)
	}
	next, _, err := c.Merge(wanted, true)
	if err != nil {
		t.Fatal(err)
	}
	c.Adopt(next)
	login, _ := c.Lookup("quinto.rate_login")
	if got := c.Censor()("the-first-one the-second-one ") + c.Current().LogLevel + " " + login; got != "… … debug 1/2" {
		t.Error(got)
	}
}

// After a reload the error is in the log, and Censor does not know a new secret yet.
func TestBrokenLineIsNamedByItsNumber(t *testing.T) {
	for _, line := range []string{"userid_hmac_secret hunter2", "hunter2", "= hunter2", "[hunter2", "a = `hunter2"} {
		_, err := Load(Options{Path: write(t, "[app:main]\n# "+line+"\n"+line+"\n")})
		if err == nil || strings.Contains(err.Error(), "hunter2") || line[0] != 'a' && !strings.Contains(err.Error(), "line 3") {
			t.Errorf("%s: %v", line, err)
		}
	}
}
