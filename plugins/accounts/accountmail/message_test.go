package accountmail

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/mailer"
)

// open takes pairs of names and values.
func open(settings ...string) (*Sender, error) {
	all := map[string]string{"userid_hmac_secret": "s3cr3t", "mail.default_sender": "Tasks <a@app.example>", urlsSetting: "https://app.example/*", RequiredSetting: "true"}
	for i := 0; i < len(settings); i += 2 {
		all[settings[i]] = settings[i+1]
	}
	s := &plugins.Settings{Lookup: func(name string) (string, bool) { text, ok := all[name]; return text, ok }}
	o, err := Open(s)
	if err != nil {
		return nil, err
	}
	return NewSender(o, s)
}

func mustOpen(t *testing.T, settings ...string) *Sender {
	t.Helper()
	p, err := open(settings...)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

var example = Message{Purpose: Reset, To: "bob@example.com", User: "account:bob", Name: "bob", Stamp: "b", Known: true, Until: 1_800_000_000_000}

// Keys are in mailboxes and messages are in logs, so a later release must understand both.
func TestFormats(t *testing.T) {
	if key := mustOpen(t).policy.Key(&example); key != "abvutuqawab74rkqm275o5xder4pyru4wgxotamm" {
		t.Errorf("key %s", key)
	}
	const want = `{"purpose":"reset","to":"bob@example.com","user":"account:bob","name":"bob","stamp":"b","known":true,"until":1800000000000}`
	if data, err := example.encode(); err != nil || !canon.Equal(data, canon.Value(want)) {
		t.Errorf("message %s, %v", data, err)
	}
}

func TestKeyFitsOneMessage(t *testing.T) {
	o := mustOpen(t).policy
	key := o.Key(&example)
	if !o.Fits(key, example, example.Until-1) || o.Fits(key, example, example.Until) {
		t.Error("the key must work until its end")
	}
	for _, wrong := range []string{"", "b" + key[1:], key[:39], key + "\n", mustOpen(t, "userid_hmac_secret", "other").policy.Key(&example)} {
		if o.Fits(wrong, example, 0) {
			t.Errorf("%q fits", wrong)
		}
	}
	for i := range 5 {
		l := example
		*[]*string{(*string)(&l.Purpose), &l.To, &l.User, &l.Name, &l.Stamp}[i] += "x"
		if o.Fits(key, l, 0) {
			t.Errorf("it fits %+v", l)
		}
	}
}

func TestNoPhishing(t *testing.T) {
	p := mustOpen(t, kinto+"email_regexp", ".*")
	for _, given := range []string{`1`, `{"a":1}`, `{"a":"https://evil"}`, `{"a":"a\nb"}`, `{"a":"\u2028"}`, `{"a":"` + strings.Repeat("x", 101) + `"}`,
		`{"form-url":1}`, `{"form-url":"https://app.example.evil.com/"}`, `{"form-url":"https://app.example@evil.com/"}`,
		`{"form-url":"https://app.example/?to=//evil.com"}`, `{"form-url":"https://app.example/<evil.com>"}`} {
		if _, err := p.policy.Context(canon.Value(given)); err == nil {
			t.Errorf("%s is allowed", given)
		}
	}
	for _, address := range []string{"", "a@b.c, d@e.f", "Click evil <a@b.c>", "a@b.c\r\nBcc: d@e.f", "\u212aim@b.c", "eve%evil.com@b.c", "evil.com!eve@b.c", `"a b"@b.c`} {
		if p.policy.CheckAddress("", address) == nil {
			t.Errorf("%q is allowed", address)
		}
	}
	values, err := p.policy.Context(canon.Value(`{"name":"www.evil.com {key}","url":"x","form-url":"https://app.example/join?to=x#y"}`))
	l := Message{Purpose: Invite, User: "account:evil.com", Name: "1", Context: values}
	want := "www. evil. com {key}|evil. com|https://app.example/join#quinto=invite:1:" + p.policy.Key(&l)
	if got := mailer.Format("{name}|{id}|{url}", p.values(&l), maxTextBytes); got != want || err != nil {
		t.Errorf("%s, %v", got, err)
	}
}

// The link has no query and no fragment of form-url, so these must not be what matches the pattern.
func TestKeysOnlyGoToTrustedPages(t *testing.T) {
	p := mustOpen(t, urlsSetting, "https://app.example/ https://app.example/*/reset.html https://app.example/old#/reset/*")
	for page, want := range map[string]bool{"en/reset.html": true, "old#/reset/": true, "eve.html?/reset.html": false, "eve.html#/reset.html": false} {
		if _, err := p.policy.Context(canon.Value(`{"form-url":"https://app.example/` + page + `"}`)); (err == nil) != want {
			t.Errorf("%s: %v", page, err)
		}
	}
}

func TestSettings(t *testing.T) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "reset.txt"), []byte("Own\r\n\r\n{url}"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := mustOpen(t, templatesSetting, folder, kinto+"email_reset_password_body_template", "{reset-password}")
	if p.templates[Reset] != (template{"Own", "{reset-password}"}) || !strings.Contains(p.templates[Invite].body, "{url}") || p.project != "Tasks" {
		t.Errorf("%+v", p)
	}
	for _, wrong := range [][]string{{"userid_hmac_secret", ""}, {"mail.default_sender", ""}, {urlsSetting, ""}, {urlsSetting, "app.example"},
		{urlsSetting, "https://*.example/"}, {templatesSetting, folder + "/none"}, {kinto + "email_regexp", "("}} {
		if _, err := open(wrong...); err == nil || !strings.Contains(err.Error(), wrong[0]) {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

func TestOnlyTheSenderGetsMessages(t *testing.T) {
	e := &fsm.Event{Action: fsm.ActionCreate, Path: outbox.Child(slot(1))}
	if new(plugins.Filter).Match(e) || !mustOpen(t).Match(e) {
		t.Error("a listener without a filter gets the message, or the sender does not")
	}
}

// rows is a state with only what Post reads.
type rows struct {
	fsm.Reader
	all map[fsm.Path]fsm.Object
}

func (r rows) Get(at fsm.Path) (fsm.Object, error) { return r.all[at], nil }

func (r rows) Scan(list fsm.Path, opt fsm.ScanOptions, f func(*fsm.Object) bool) error {
	for at, o := range r.all {
		if at.List() == list && o.LastModified < opt.End.LastModified && !f(&o) {
			break
		}
	}
	return nil
}

func TestCountOfAMailbox(t *testing.T) {
	o, r := mustOpen(t).policy, rows{all: map[fsm.Path]fsm.Object{}}
	const minute = 60_000
	for i, step := range []struct {
		at          fsm.Timestamp
		known, sent bool
	}{{0, false, true}, {0, false, true}, {0, false, true}, {0, false, false}, {0, true, true}, {19, false, false}, {20, false, true}, {20, false, false}} {
		l, now := example, Day+step.at*minute
		l.Known = step.known
		ops, wait, err := o.count(r, now, &l)
		if err != nil || (wait <= 0) != step.sent {
			t.Fatalf("message %d waits %v, %v", i, wait, err)
		}
		r.all[ops[0].Path] = fsm.Object{Path: ops[0].Path, Revision: 1, LastModified: now, Data: ops[0].Data}
	}
	for at := range r.all {
		early, _ := o.sweep(r, Day+59*minute, at.List())
		late, _ := o.sweep(r, Day+81*minute, at.List())
		if len(early) > 0 || len(late) == 0 {
			t.Errorf("swept early: %v, late: %v", early, late)
		}
	}
}
