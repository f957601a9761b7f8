package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestShownHasSourcesAndNoSecrets(t *testing.T) {
	path := filepath.Join(t.TempDir(), "quinto.ini")
	if err := os.WriteFile(path, []byte(`[app:main]
kinto.paginate_by = 7
kinto.userid_hmac_secret = hush-of-users
kinto.userid_hmac_secert = hush-mistyped
kinto.storage_url = postgresql://kinto:hush/1@db/kinto
kinto.cache_url = host=db password=hush
kinto.project_docs = https://docs.example/a?key=hush
kinto.event_listeners = chat
kinto.event_listeners.chat.use = quinto.webhook
kinto.event_listeners.chat.url = https://chat.example/services/hush
kinto.event_listeners.chat.secret = hush-the-new hush-the-old
kinto.event_listeners.chat.command = send --as hush
`), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load(Options{Path: path, Modules: reading("mail.*"), Flags: map[string]string{"quinto.name": "n1"},
		Environ: []string{"KINTO_BACKOFF=3", "MAIL_PASSWORD=hush-of-mail", "OTHER=hush"}})
	if err != nil {
		t.Fatal(err)
	}
	c.Lookup("mail.password")
	all := c.Shown()
	for i := range all {
		all[i].Doc = ""
		if strings.Contains(fmt.Sprint(all[i]), "hush") {
			t.Errorf("a secret is shown: %+v", all[i])
		}
	}
	for _, want := range []Shown{
		{Name: "paginate_by", Value: "7", Source: "file", Shared: true},
		{Name: "backoff", Value: "3", Source: "environment", Shared: true},
		{Name: "batch_max_requests", Value: "25", Source: "default", Shared: true},
		{Name: "quinto.name", Value: "n1", Source: "command line"},
		{Name: "userid_hmac_secret", Hidden: true, Source: "file", Shared: true},
		{Name: "userid_hmac_secert", Hidden: true, Source: "file", Ignored: true},
		{Name: "mail.password", Hidden: true, Source: "environment", Shared: true},
		{Name: "event_listeners.chat.use", Value: "quinto.webhook", Source: "file", Shared: true},
		{Name: "event_listeners.chat.url", Value: "https://chat.example/…", Source: "file", Shared: true},
	} {
		if !slices.Contains(all, want) {
			t.Errorf("missing: %+v", want)
		}
	}
	got := c.Censor()(`Post "https://chat.example/services/hush": hush-the-old, hush-of-mail at redis://:hush@db`)
	if want := `Post "https://chat.example/…": …, … at redis://…`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
