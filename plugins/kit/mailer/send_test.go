package mailer

import (
	"cmp"
	"maps"
	"net"
	"net/textproto"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"quinto/plugins"
	"quinto/plugins/kit/mailer/mailtest"
)

// open returns a Server for settings, and for pairs of names and values that replace some.
func open(settings map[string]string, changes ...string) (Server, error) {
	settings = maps.Clone(settings)
	for pair := range slices.Chunk(changes, 2) {
		settings[pair[0]] = pair[1]
	}
	return NewServer(&plugins.Settings{Lookup: func(name string) (string, bool) { v, ok := settings[name]; return v, ok }})
}

func mustOpen(t *testing.T, settings map[string]string, changes ...string) *Server {
	t.Helper()
	s, err := open(settings, changes...)
	if err != nil {
		t.Fatal(err)
	}
	return &s
}

func to(recipients ...string) *Message {
	return &Message{ID: "msg_1", From: "App <app@example.com>", Subject: "Hello", Body: "Hello\n", To: recipients}
}

// script is a server that answers as a test says, which Mailpit cannot. It refuses each command that
// RFC 5321, 4.1.1, does not allow.
type script struct {
	settings map[string]string
	mu       sync.Mutex
	heard    []string
}

var allowed = regexp.MustCompile(`^(EHLO ([\w-]+(\.[\w-]+)+|\[[\d.]+\])|(MAIL FROM|RCPT TO):<[^<> ]+@[^<> ]+>( SMTPUTF8)?|AUTH .+|DATA|RSET|QUIT)$`)

// newScript starts a server. answers has the answers to the commands that begin with its keys.
func newScript(t *testing.T, answers map[string]string) *script {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	host, port, _ := net.SplitHostPort(l.Addr().String())
	s := &script{settings: map[string]string{"mail.host": host, "mail.port": port}}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go s.serve(textproto.NewConn(conn), answers)
		}
	}()
	return s
}

func (s *script) serve(c *textproto.Conn, answers map[string]string) {
	defer c.Close()
	refusals := 0
	for answer := "220 ready"; c.PrintfLine("%s", answer) == nil; {
		if answer == "354 go on" {
			_, _ = c.ReadDotBytes()
			if answer = cmp.Or(answers["."], "250 taken"); answer == "250 scanned" {
				time.Sleep(2 * envelopeTimeout)
			}
			continue
		}
		line, err := c.ReadLine()
		if err != nil {
			return
		}
		s.mu.Lock()
		s.heard = append(s.heard, line)
		s.mu.Unlock()
		challenged := strings.HasPrefix(answer, "334")
		answer = cmp.Or(map[string]string{"DATA": "354 go on", "QUIT": "221 bye"}[line], "250 ok")
		for command, given := range answers {
			if strings.HasPrefix(line, command) {
				answer = given
			}
		}
		if challenged {
			answer = "235 welcome"
		} else if !allowed.MatchString(line) {
			answer = "501 syntax error"
		}
		if strings.HasPrefix(answer, "550") {
			if refusals++; refusals > 20 { // as Postfix does
				_ = c.PrintfLine("421 too many errors")
				return
			}
		}
	}
}

func (s *script) dialogue() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.heard, "\n")
}

func TestEnvelopeHasBracketsAndGreetingHasAName(t *testing.T) {
	for name, want := range map[string]string{"": "[127.0.0.1]", "app.example.com": "app.example.com"} {
		s := newScript(t, map[string]string{"EHLO": "250-test\r\n250 SMTPUTF8"})
		if _, err := mustOpen(t, s.settings, "mail.local_hostname", name).Send(t.Context(), to("O'Neil <o'neil@Bücher.example>")); err != nil {
			t.Error(err)
		}
		if want = "EHLO " + want + "\nMAIL FROM:<app@example.com>\nRCPT TO:<o'neil@xn--bcher-kva.example>\nDATA\nQUIT"; s.dialogue() != want {
			t.Errorf("%s\nwant\n%s", s.dialogue(), want)
		}
	}
	for _, name := range []string{"localhost", "a.b c", "[a]"} {
		if _, err := open(map[string]string{"mail.local_hostname": name}); err == nil {
			t.Errorf("%q is allowed", name)
		}
	}
}

func TestLoginWithMechanismsThatTheServerCannotCheck(t *testing.T) {
	for _, answers := range []map[string]string{
		{"AUTH CRAM-MD5": "535 no", "AUTH PLAIN": "235 welcome"},
		{"AUTH CRAM-MD5": "334 PDEyM0B0ZXN0Pg==", "AUTH PLAIN": "535 no"},
	} {
		answers["EHLO"] = "250-test\r\n250 AUTH CRAM-MD5 PLAIN"
		s := newScript(t, answers)
		if _, err := mustOpen(t, s.settings, "mail.username", "app", "mail.password", "x").Send(t.Context(), to("ann@example.com")); err != nil {
			t.Errorf("%v\n%s", err, s.dialogue())
		}
	}
}

func TestWhichRefusalsLast(t *testing.T) {
	for _, c := range []struct {
		command, answer, taken string
		lasts                  bool
	}{
		{"EHLO", "421 later", "", false}, {"MAIL", "530 log in", "", false}, {"MAIL", "553 not yours", "", true},
		{"RCPT TO:<a", "450 later", "b@x.y", false}, {"RCPT TO:<a", "550 unknown", "b@x.y", true}, {"RCPT TO:<b", "452 too many", "a@x.y", false},
		{"DATA", "554 no", "", true}, {".", "451 later", "", false}, {".", "554 spam", "", true},
	} {
		s := newScript(t, map[string]string{c.command: c.answer})
		taken, err := mustOpen(t, s.settings).Send(t.Context(), to("a@x.y", "b@x.y"))
		if err == nil || plugins.IsPermanent(err) != c.lasts || strings.Join(taken, " ") != c.taken || !strings.Contains(err.Error(), c.answer[:3]) {
			t.Errorf("%+v: %v, %v", c, taken, err)
		}
	}
	s := newScript(t, map[string]string{"RCPT TO:<a": "550 unknown", "RCPT TO:<b": "450 later", "QUIT": "421 closing"})
	if taken, err := mustOpen(t, s.settings).Send(t.Context(), to("a@x.y", "b@x.y", "c@x.y")); len(taken) != 1 || plugins.IsPermanent(err) || Code(err) != 450 {
		t.Errorf("one recipient must be tried again: %v, %v", taken, err)
	}
}

func TestASlowAnswerToTheTextIsAwaited(t *testing.T) {
	defer func(was time.Duration) { envelopeTimeout = was }(envelopeTimeout)
	envelopeTimeout = time.Second
	s := newScript(t, map[string]string{".": "250 scanned"})
	taken, err := mustOpen(t, s.settings).Send(t.Context(), to(slices.Repeat([]string{"a@x.y"}, maxRefusals+1)...))
	if len(taken) != maxRefusals+1 || err != nil || strings.Count(s.dialogue(), "DATA") != 1 {
		t.Errorf("%v, %v:\n%s", taken, err, s.dialogue())
	}
}

func TestManyRefusalsDoNotHoldBackAGoodRecipient(t *testing.T) {
	s := newScript(t, map[string]string{"RCPT TO:<gone": "550 unknown"})
	taken, err := mustOpen(t, s.settings).Send(t.Context(), to(append(slices.Repeat([]string{"gone@x.y"}, 45), "b@x.y")...))
	if len(taken) != 1 || !plugins.IsPermanent(err) {
		t.Errorf("%v, %v", taken, err)
	}
}

// TLS from the start or with STARTTLS, a certificate that is verified, and a password.
func TestTLSAndLogin(t *testing.T) {
	t.Parallel()
	implicit := mailtest.Open(t, "--smtp-require-starttls=false", "--smtp-require-tls")
	implicit.Settings["mail.ssl"] = "true"
	for _, s := range []*mailtest.Server{mailtest.Open(t), implicit} {
		if _, err := mustOpen(t, s.Settings).Send(t.Context(), to("ann@example.com")); err != nil || len(s.Mails()) != 1 {
			t.Errorf("%v: %v", s.Settings, err)
		}
		for _, wrong := range [][]string{{"mail.password", "geheimnis"}, {"mail.cafile", ""}, {"mail.username", "", "mail.password", ""}} {
			_, err := mustOpen(t, s.Settings, wrong...).Send(t.Context(), to("ann@example.com"))
			if err == nil || plugins.IsPermanent(err) || strings.Contains(err.Error(), "geheim") {
				t.Errorf("%q: %v", wrong, err)
			}
		}
	}
}

func TestTestPassesOnlyIfAMailIsTaken(t *testing.T) {
	t.Parallel()
	s := mailtest.Open(t)
	test := func(from string, changes ...string) error {
		return mustOpen(t, s.Settings, changes...).Test(t.Context(), "test_1", from)
	}
	if err := cmp.Or(test("app@example.com"), test("refused@example.com", "mail.lost_to", "ops@example.com")); err != nil {
		t.Fatal(err)
	}
	s.Await("app@example.com", "takes mails")
	s.Await("ops@example.com", "takes mails")
	if test("") == nil || test("refused@example.com") == nil || test("app@example.com", "mail.lost_to", "ops@example.com refused@example.com") == nil {
		t.Error("it passes without a sender, or with a refused recipient")
	}
	for _, what := range []string{"Sender", "Recipient", "Authentication"} {
		if s.Refuse(what, 550); test("app@example.com") == nil {
			t.Errorf("it passes although the server refuses: %s", what)
		}
	}
}
