package mail

import (
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/hooks"
	"quinto/plugins/kit/mailer"
	"quinto/plugins/kit/mailer/mailtest"
)

func load(t testing.TB, settings map[string]string) *Mail {
	t.Helper()
	p, err := tryLoad(settings)
	if err != nil {
		t.Fatal(err)
	}
	return p.(*Mail)
}

// loadFor returns the plugin for a mail server. more has pairs of names and values.
func loadFor(t testing.TB, s *mailtest.Server, more ...string) *Mail {
	t.Helper()
	settings := maps.Clone(s.Settings)
	settings["mail.default_sender"] = "Kinto Ü <kinto@example.com>"
	for pair := range slices.Chunk(more, 2) {
		settings[pair[0]] = pair[1]
	}
	return load(t, settings)
}

func tryLoad(settings map[string]string) (any, error) {
	return plugins.Registered().Load(context.Background(), plugins.Settings{Name: Name, Use: Name,
		Lookup: func(name string) (string, bool) { v, ok := settings[name]; return v, ok }})
}

// state has what Enrich reads.
type state struct {
	fsm.Reader
	objects map[fsm.Path]string
}

func (s state) Get(p fsm.Path) (fsm.Object, error) {
	data, ok := s.objects[p]
	if !ok {
		return fsm.Object{}, nil
	}
	return fsm.Object{Path: p, Revision: 1, LastModified: 1, Data: []byte(data)}, nil
}

func withHooks(list string) string { return `{"kinto-emailer":{"hooks":[` + list + `]}}` }

func recordCreated() *plugins.Delivery {
	path := fsm.Path("/buckets/b/collections/c/records/r")
	return &plugins.Delivery{ID: "msg_1", Notifier: Name, Attempt: 1,
		Event: &fsm.Event{Revision: 7, Action: fsm.ActionCreate, Path: path, UserID: "basicauth:a", LastModified: 1500, Time: 1500},
		New:   &fsm.Object{Path: path, Revision: 7, LastModified: 1500, Data: []byte(`{"title":"x\r\nBcc: evil@example.com","n":[1,2.5,null]}`)}}
}

func look(t testing.TB, m *Mail, s state, d *plugins.Delivery) []mailer.Message {
	t.Helper()
	extra, err := m.Enrich(s, d)
	if err != nil {
		t.Fatal(err)
	}
	d.Extra = extra
	all, _ := extra.(mails)
	return all.messages
}

func send(t testing.TB, m *Mail, s state, d *plugins.Delivery) error {
	t.Helper()
	look(t, m, s, d)
	return m.Deliver(context.Background(), *d)
}

// A mail has the text of its template, and goes to addresses and members of groups, once to
// each. Its id stays the same. A record cannot add headers.
func TestMail(t *testing.T) {
	s := mailtest.Open(t)
	m := loadFor(t, s, "project_name", "P")
	st := state{objects: map[fsm.Path]string{
		"/buckets/b":                  withHooks(`{"template":"bucket","recipients":["x@example.com"]}`),
		"/buckets/b/collections/c":    withHooks(`{"template":"{user_id} {action}d {id}: {impacted_objects[0][new][title]} {{{settings[project_name]}}} {nothing}\n.\nend","subject":"New {impacted_objects[0][new][title]}","recipients":["Ann Ö. <ann@example.com>","/buckets/b/groups/{collection_id}-readers","/buckets/other/groups/g"]}`),
		"/buckets/b/groups/c-readers": `{"members":["ldap:bob@example.com","ann","basicauth:abc","ldap:ann@example.com\r\nRCPT TO:<evil@example.com>","bob@example.com"]}`,
		"/buckets/other/groups/g":     `{"members":["evil@example.com"]}`,
	}}
	// The hook names a group of another bucket. Such a hook cannot be written any more, and does
	// nothing.
	if got := look(t, m, st, recordCreated()); len(got) != 0 {
		t.Fatalf("an invalid hook: %+v", got)
	}
	st.objects["/buckets/b/collections/c"] = strings.Replace(st.objects["/buckets/b/collections/c"], `,"/buckets/other/groups/g"`, "", 1)
	if err := send(t, m, st, recordCreated()); err != nil {
		t.Fatal(err)
	}
	got := s.Mails()
	if len(got) != 1 {
		t.Fatalf("%d mails", len(got))
	}
	r := got[0]
	if strings.Join(r.To, " ") != "ann@example.com bob@example.com" || r.From != "kinto@example.com" {
		t.Errorf("%+v", r)
	}
	if want := "basicauth:a created r: x\r\nBcc: evil@example.com {P} {nothing}\n.\nend"; strings.ReplaceAll(strings.TrimSpace(r.Body), "\r", "") != strings.ReplaceAll(want, "\r", "") {
		t.Errorf("body %q", r.Body)
	}
	for name, want := range map[string]string{"Subject": "New x  Bcc: evil@example.com", "Message-ID": "<msg_1.0@example.com>", "Auto-Submitted": "auto-generated"} {
		if h := r.Header(name); h != want {
			t.Errorf("%s: %q", name, h)
		}
	}
	if h := r.Header("Bcc"); len(h) > 0 {
		t.Errorf("a header was injected: %q", h)
	}
	if h := r.Header("From"); !strings.Contains(h, "Ü") {
		t.Errorf("From %q", h)
	}
}

// A recipient that is refused temporarily is tried again with the same id, and the others get no
// second mail. A permanent refusal is reported after all other recipients are done.
func TestRefusals(t *testing.T) {
	s := mailtest.Open(t)
	m := loadFor(t, s)
	st := state{objects: map[fsm.Path]string{"/buckets/b/collections/c": withHooks(`{"template":"x","recipients":["ann@example.com","refused@example.com","later@example.com"]}`)}}
	m.remember("msg_1.0", []string{"ann@example.com"}) // an earlier attempt
	s.Refuse("Recipient", 451)
	for range 5 {
		if err := send(t, m, st, recordCreated()); err == nil || plugins.IsPermanent(err) {
			t.Errorf("while the server is busy: %v", err)
		}
	}
	s.Stop()
	if err := send(t, m, st, recordCreated()); err == nil || plugins.IsPermanent(err) {
		t.Errorf("without a server: %v", err)
	}
	s.Start()
	if err := send(t, m, st, recordCreated()); !plugins.IsPermanent(err) || !strings.Contains(err.Error(), "refused@example.com") {
		t.Errorf("at the end: %v", err)
	}
	got := s.Mails()
	if len(got) != 1 || !slices.Equal(got[0].To, []string{"later@example.com"}) || got[0].Header("Message-ID") != "<msg_1.0@example.com>" || len(m.served) != 0 {
		t.Errorf("served %+v, remembered %v", got, m.served)
	}
}

// If one mail of a change has to wait, those that were sent are not sent again.
func TestNoSecondCopy(t *testing.T) {
	s := mailtest.Open(t, "--smtp-max-recipients", "1")
	m, d := loadFor(t, s), recordCreated()
	look(t, m, state{objects: map[fsm.Path]string{"/buckets/b/collections/c": withHooks(`{"template":"x","recipients":["ann@example.com","bob@example.com"]}`)}}, d)
	d.Extra = mails{messages: d.Extra.(mails).messages, slow: hooks.ErrPattern}
	for range 2 {
		if err := m.Deliver(t.Context(), *d); err == nil || plugins.IsPermanent(err) {
			t.Errorf("it must be tried again: %v", err)
		}
	}
	if got := s.Mails(); len(got) != 2 {
		t.Errorf("%+v", got)
	}
}

// A server that accepts the connection and never answers costs one attempt, which ends with its
// context.
func TestSilentServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	m := load(t, map[string]string{"mail.host": "127.0.0.1", "mail.port": port, "mail.default_sender": "kinto@example.com"})
	d := recordCreated()
	look(t, m, state{objects: map[fsm.Path]string{"/buckets/b/collections/c": withHooks(`{"template":"x","recipients":["a@b.c"]}`)}}, d)
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	begun := time.Now()
	if err := m.Deliver(ctx, *d); err == nil || time.Since(begun) > 10*time.Second {
		t.Errorf("%v after %v", err, time.Since(begun))
	}
}

// The addresses in the settings get a mail that says that mails are lost.
func TestLoss(t *testing.T) {
	s := mailtest.Open(t)
	m := loadFor(t, s, "mail.lost_to", "ops@example.com")
	if err := m.Lost(context.Background(), plugins.Loss{ID: "msg_lost", After: 12, UpTo: 40, Time: 1500}); err != nil {
		t.Fatal(err)
	}
	got := s.Mails()
	if len(got) != 1 || strings.Join(got[0].To, " ") != "ops@example.com" || !strings.Contains(got[0].Body, "above 12, up to 40") || got[0].Header("Message-ID") != "<msg_lost@example.com>" {
		t.Errorf("%+v", got)
	}
	if err := m.Test(context.Background(), "test_1"); err != nil {
		t.Error(err)
	}
	if got = s.Mails(); len(got) != 2 || strings.Join(got[1].To, " ") != "ops@example.com" || got[1].Header("Subject") != "A test" {
		t.Errorf("%+v", got)
	}
	if _, err := tryLoad(map[string]string{"mail.lost_to": "nobody"}); err == nil {
		t.Error("no address was accepted")
	}
}
