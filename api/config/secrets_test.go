package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"quinto/internal/setting"
)

func TestSecretsComeFromFiles(t *testing.T) {
	const secret = "https://a:100%25hunter2@example.com/x"
	file := write(t, secret+"\r\n")
	const family = "[app:main]\nevent_listeners = a\nevent_listeners.a.use = x\n"
	names := []string{"default_bucket_hmac_secret", "mail.password", "mail.username", "multiauth.policy.id.client_secret",
		"event_listeners.a.secret", "event_listeners.a.url", "statsd_url", "some_plugin.api_key"}
	for _, row := range Settings() {
		if row.Secret {
			names = append(names, row.Name)
		}
	}
	for _, name := range names {
		for _, o := range []Options{
			{Path: write(t, family+"kinto."+name+"_file = "+file)},
			{Path: write(t, family), Environ: []string{variableOf(name) + "_FILE=" + file}},
			{Path: write(t, family+name+" = old"), Environ: []string{"KINTO_" + variableOf(name) + "_FILE=" + file}},
			{Path: write(t, family+name+"_file = /nowhere"), Environ: []string{variableOf(name) + "_FILE=" + file}},
		} {
			o.Modules = append(standard(), reading("some_plugin.*")...)
			c := mustLoad(t, o)
			if got, _ := c.Lookup(name); got != secret || len(c.Unknown) > 0 || len(c.Listeners[0].Params) > 0 {
				t.Errorf("%s %v: %q, %v, %v", name, o.Environ, got, c.Unknown, c.Listeners)
			}
			shown := c.Shown()
			if i := slices.IndexFunc(shown, func(s Shown) bool { return s.Name == name }); i < 0 || !shown[i].Hidden || shown[i].Value != "" {
				t.Errorf("%s is not hidden", name)
			}
			if err := c.Hide(fmt.Errorf("%w: %q, %[2]s", ErrInvalid, secret)); !errors.Is(err, ErrInvalid) || strings.Contains(err.Error(), "hunter2") {
				t.Error(err)
			}
			if got := c.Censor()("it is " + secret); got != "it is …" {
				t.Errorf("%s: %s", name, got)
			}
		}
	}
}

func TestBadSecretFiles(t *testing.T) {
	file := write(t, "hunter2")
	for _, c := range []struct{ ini, env, want string }{
		{"mail.password = a\nkinto.mail.password_file = " + file, "", "is given together with mail.password"},
		{"", "KINTO_MAIL_PASSWORD_FILE=" + file + " MAIL_PASSWORD=a", "is given together with MAIL_PASSWORD"},
		{"", "KINTO_MAIL_PASSWORD_FILE=" + file + " MAIL_PASSWORD_FILE=" + file, "is given together with"},
		{"mail.password_file = hunter2", "", "mail.password_file: its file cannot be read: no such file"},
		{"mail.password_file =", "", "cannot be read"},
		{"", "MAIL_PASSWORD_FILE=/nowhere", "MAIL_PASSWORD_FILE: its file cannot be read: open /nowhere"},
		{"", "AWS_SECRET_ACCESS_KEY_FILE=" + filepath.Dir(file), "is a directory"},
		{"userid_hmac_secret_file = " + write(t, " \n"), "", "is empty"},
		{"quinto.traces_url_file = " + file, "", "quinto.traces_url_file: the value cannot be used"},
	} {
		_, err := Load(Options{Path: write(t, "[app:main]\n"+c.ini), Environ: strings.Fields(c.env), Modules: standard()})
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s %s: %v", c.ini, c.env, err)
		}
	}
}

func TestOtherFilesAreNotRead(t *testing.T) {
	c := mustLoad(t, Options{Path: write(t, "[app:main]\nwebhooks.ca_file = /nowhere"), Beside: true,
		Environ: []string{"POSTGRES_PASSWORD_FILE=/nowhere", "AWS_WEB_IDENTITY_TOKEN_FILE=/nowhere", "QUINTO_GOSSIP_KEY_FILE=/nowhere"}})
	for _, name := range []string{"webhooks.ca_file", "quinto.gossip_key_file"} {
		if got, _ := c.Lookup(name); got != "/nowhere" {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestReloadReadsSecretFilesAgain(t *testing.T) {
	file := write(t, "the-first-one")
	c := mustLoad(t, Options{Modules: reading("mail.*"),
		Path:    write(t, "[app:main]\nevent_listeners = a b\nevent_listeners.a.use = x\nevent_listeners.b.use = x\nevent_listeners.a.secret_file = "+file),
		Environ: []string{"EVENT_LISTENERS_B_SECRET_FILE=" + file, "AWS_SECRET_ACCESS_KEY_FILE=" + file, "MAIL_PASSWORD_FILE=" + file}})
	c.Lookup("mail.password")
	if err := os.WriteFile(file, []byte("the-second-one"), 0o600); err != nil {
		t.Fatal(err)
	}
	wanted, err := c.Reread()
	if err != nil {
		t.Fatal(err)
	}
	next, changes, err := c.Merge(wanted, true)
	if err != nil {
		t.Fatal(err)
	}
	c.Adopt(next)
	password, _ := c.Lookup("mail.password")
	got := fmt.Sprintln(next.Listeners[0].Secret, next.Listeners[1].Secret, next.S3.SecretKey, password, changes.Restart, c.Censor()("the-first-one the-second-one"))
	if got != "the-second-one the-second-one the-second-one the-first-one [mail.password] … …\n" {
		t.Error(got)
	}
}

func TestAppDirPublishesNoSecretFile(t *testing.T) {
	file := write(t, "hunter2")
	c := mustLoad(t, Options{Modules: standard(), Environ: []string{"MAIL_PASSWORD_FILE=" + file, "QUINTO_APP_DIR=" + filepath.Dir(file)}})
	if err := c.CheckAppDir(); err == nil || !strings.Contains(err.Error(), file) {
		t.Error(err)
	}
}

// With another secret than the one that was meant, a node would give its users other ids.
func TestSecretFilesOfOtherPrograms(t *testing.T) {
	from := func(name, content string) Options {
		return Options{Path: write(t, "[app:main]\n"+name+"_file = "+write(t, content))}
	}
	for name, c := range map[string][2]string{
		"mail.password":   {"\uFEFF#secret\r\n", "#secret"},
		RecipientsSetting: {"# ann\r\nage1a\n  #age1old\nage1b\n", "age1a age1b"},
	} {
		if got, _ := mustLoad(t, from(name, c[0])).Lookup(name); strings.Join(strings.Fields(got), " ") != c[1] {
			t.Errorf("%s: %q", name, got)
		}
	}
	for _, secret := range []string{`"quoted"`, "null", `["a"]`} {
		if got, _ := mustLoad(t, from("mail.password", secret)).Lookup("mail.password"); setting.Text(got) != secret {
			t.Errorf("%s is read as %s", secret, setting.Text(got))
		}
	}
	for _, utf16 := range []string{"\xff\xfes\x00e\x00", "s\x00e\x00"} {
		if _, err := Load(from("mail.password", utf16)); err == nil || !strings.Contains(err.Error(), "UTF-16") {
			t.Errorf("%q: %v", utf16, err)
		}
	}
}
