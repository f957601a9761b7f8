package mailer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	gomail "github.com/wneessen/go-mail"

	"quinto/fsm"
	"quinto/plugins"
)

// AttemptTimeout limits one call of Send.
const AttemptTimeout = 20 * time.Second

// maxRefusals is how many recipients are refused on one connection before the next one is opened.
// Postfix slows down after 10 errors, and hangs up after 20.
const maxRefusals = 5

// envelopeTimeout limits sendToAll until the server has taken all recipients. Tests shorten it.
var envelopeTimeout = AttemptTimeout / 2

// Answers of a mail server (RFC 4954, 4 and 6).
const (
	unknownMechanism = 504
	loginRequired    = 530
	weakMechanism    = 534
	loginRefused     = 535
)

// Message is one mail.
type Message struct {
	ID                  string // its Message-ID without the sender's domain; the same in each attempt
	Time                fsm.Timestamp
	From, Subject, Body string
	To                  []string
}

// Send returns the recipients for which the server accepted the mail. A plugins.Permanent error
// means that it will never accept the mail for the others. After other errors, try again.
func (s *Server) Send(ctx context.Context, l *Message) (taken []string, err error) {
	if s.Debug {
		return writeFile(*l)
	}
	whole, err := l.message(l.To...)
	if err != nil {
		return nil, plugins.Permanent(err)
	}
	ctx, cancel := context.WithTimeout(ctx, AttemptTimeout)
	defer cancel() // closes the connection
	err = s.sendToAll(ctx, whole, l.Body)
	refusal, _ := errors.AsType[*gomail.SendError](err)
	switch {
	case err == nil:
		return l.To, nil
	case len(l.To) == 1 || refusal == nil || refusal.Reason != gomail.ErrSMTPRcptTo: // which includes hanging up there
		return nil, err
	}
	return s.sendToEach(ctx, l, needsUTF8(whole))
}

// writeFile is Send for mail.debug_mailer.
func writeFile(l Message) (taken []string, err error) {
	const folder = "mail"
	l.From = cmp.Or(l.From, "nobody@localhost")
	m, err := l.message(l.To...)
	if err != nil {
		return nil, plugins.Permanent(err)
	}
	m.SetAddrHeaderIgnoreInvalid(gomail.HeaderTo)
	m.SetGenHeader("To", l.To...) // without angle brackets, as tests that were written for pyramid_mailer look for it
	if err := errors.Join(os.MkdirAll(folder, 0o750), m.WriteToFile(filepath.Join(folder, plugins.Digest(l.ID)+".eml"))); err != nil {
		return nil, err
	}
	return l.To, nil
}

// sendToAll sends one mail to all its recipients, or to none. If there are enough of them to make the
// server slow down, it gives up after half of the time, which leaves the rest for sendToEach. But
// not once the text is being sent: the server may have taken the mail before it answers.
func (s *Server) sendToAll(ctx context.Context, m *gomail.Msg, body string) error {
	if len(m.GetTo()) > maxRefusals {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		envelope := time.AfterFunc(envelopeTimeout, cancel)
		defer envelope.Stop()
		m.SetBodyWriter(gomail.TypeTextPlain, func(w io.Writer) (int64, error) {
			envelope.Stop()
			n, err := io.WriteString(w, body)
			return int64(n), err
		})
	}
	c, err := s.logIn(ctx, needsUTF8(m))
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // an answer to QUIT changes nothing
	return lasting(c.Send(m))
}

// sendToEach sends a copy to each recipient, on new connections.
func (s *Server) sendToEach(ctx context.Context, l *Message, utf8 bool) (taken []string, _ error) {
	var again, never []error
	for left := l.To; len(left) > 0; {
		c, err := s.logIn(ctx, utf8)
		if err != nil {
			return taken, err
		}
		for refusals := 0; len(left) > 0 && refusals < maxRefusals; {
			to := left[0]
			left = left[1:]
			m, err := l.message(to)
			if err == nil {
				err = lasting(c.Send(m))
			}
			switch {
			case err == nil:
				taken = append(taken, to)
				continue
			case plugins.IsPermanent(err):
				never = append(never, err)
			default:
				again = append(again, err)
			}
			if refusals++; !refusesRecipient(err) { // the others would fail in the same way
				left = nil
			}
		}
		_ = c.Close() // an answer to QUIT changes nothing
	}
	return taken, cmp.Or(errors.Join(again...), errors.Join(never...))
}

// Test sends a mail from an address to the Operators, or without any to that address. Only a whole
// mail shows that the server takes the login, the sender, a recipient and the text.
func (s *Server) Test(ctx context.Context, id, from string) error {
	l := &Message{ID: id, Time: fsm.Timestamp(time.Now().UnixMilli()), From: from, To: s.Operators,
		Subject: "A test", Body: "The mail server takes mails.\n"}
	if len(l.To) == 0 {
		l.To = []string{from}
	}
	_, err := s.Send(ctx, l)
	if refusesRecipient(err) && len(s.Operators) == 0 {
		return fmt.Errorf("%w (if the sender has no mailbox, set mail.lost_to to another recipient)", err)
	}
	return err
}

// logIn returns a client that can send. Servers offer mechanisms that they cannot check, so after a
// refusal it tries the next one. The error is that of the first.
func (s *Server) logIn(ctx context.Context, utf8 bool) (_ *gomail.Client, first error) {
	for _, mechanism := range s.mechanisms() {
		options := []gomail.Option{mechanism}
		if !utf8 { // with SMTPUTF8, servers on the way that lack it may return the mail
			options = append(options, gomail.WithoutSMTPUTF8())
		}
		c, err := s.connect(ctx, options)
		if err == nil {
			return c, nil
		}
		first = cmp.Or(first, err)
		if !slices.Contains([]int{unknownMechanism, weakMechanism, loginRefused}, Code(first)) {
			break
		}
	}
	return nil, first
}

// mechanisms returns the ways to log in, the best first. PLAIN and LOGIN work with hashed passwords,
// but show the password to the network.
func (s *Server) mechanisms() []gomail.Option {
	switch {
	case s.user == "" && s.password == "":
		return []gomail.Option{gomail.WithSMTPAuth(gomail.SMTPAuthNoAuth)}
	case s.starttls || s.implicit || slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, s.host):
		return []gomail.Option{gomail.WithOpportunisticSMTPAuth(gomail.SMTPAuthPlain, gomail.SMTPAuthLogin),
			gomail.WithSMTPAuth(gomail.SMTPAuthLogin), gomail.WithSMTPAuth(gomail.SMTPAuthCramMD5)}
	}
	return []gomail.Option{gomail.WithSMTPAuth(gomail.SMTPAuthAutoDiscover), gomail.WithSMTPAuth(gomail.SMTPAuthCramMD5)}
}

// connect opens a connection that ends with ctx. It dials itself, because the client does not watch
// ctx afterwards, and because the greeting may need the local address.
func (s *Server) connect(ctx context.Context, options []gomail.Option) (*gomail.Client, error) {
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(s.host, s.port))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() }) // interrupts reads and writes
	conn, policy := raw, gomail.NoTLS
	if s.implicit {
		conn = tls.Client(raw, s.tls)
	} else if s.starttls {
		policy = gomail.TLSMandatory
	}
	c, err := gomail.NewClient(s.host, append(options,
		gomail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) { return conn, nil }),
		gomail.WithHELO(cmp.Or(s.hello, literal(raw.LocalAddr()))), gomail.WithTLSPolicy(policy), gomail.WithTLSConfig(s.tls),
		gomail.WithUsername(s.user), gomail.WithPassword(s.password), gomail.WithTimeout(AttemptTimeout),
		gomail.WithoutNoop(), gomail.WithoutRset())...) // a failed RSET would hide that the mail was taken
	if err == nil {
		err = c.DialWithContext(ctx)
	}
	if errors.Is(err, gomail.ErrNoSupportedAuthDiscovered) && policy == gomail.NoTLS && !s.implicit {
		err = fmt.Errorf("%w: the password is only sent with mail.tls or mail.ssl", err)
	}
	return c, err
}

// literal returns a TCP address as an address literal (RFC 5321, 4.1.3).
func literal(a net.Addr) string {
	ip := a.(*net.TCPAddr).IP
	if ip.To4() == nil {
		return "[IPv6:" + ip.String() + "]"
	}
	return "[" + ip.String() + "]"
}

// Code returns the server's answer in an error of Send, such as 450, or 0 if there was none.
func Code(err error) int {
	if refusal, ok := errors.AsType[*gomail.SendError](err); ok {
		return refusal.ErrorCode()
	}
	if answer, ok := errors.AsType[*textproto.Error](err); ok {
		return answer.Code
	}
	return 0
}

func refusesRecipient(err error) bool {
	refusal, ok := errors.AsType[*gomail.SendError](err)
	return ok && refusal.Reason == gomail.ErrSMTPRcptTo && refusal.ErrorCode() != 0
}

// lasting marks a permanent refusal with plugins.Permanent. A missing login is an exception, because
// the operator can fix it.
func lasting(err error) error {
	if code := Code(err); code >= 500 && code != loginRequired {
		return plugins.Permanent(err)
	}
	return err
}

// needsUTF8 reports whether an address of a mail is not ASCII (RFC 6531).
func needsUTF8(m *gomail.Msg) bool {
	for _, a := range slices.Concat(m.GetFrom(), m.GetTo()) {
		if !IsASCII(a.Address) {
			return true
		}
	}
	return false
}

// message returns the mail for some of its recipients, in the form in which it is sent.
func (l *Message) message(to ...string) (*gomail.Msg, error) {
	if l.From == "" {
		return nil, errors.New("no sender: set mail.default_sender")
	}
	from, err := ParseAddress(l.From)
	if err != nil {
		return nil, err
	}
	m := gomail.NewMsg(gomail.WithNoDefaultUserAgent())
	m.FromMailAddress(from)
	for _, r := range to {
		a, err := ParseAddress(r)
		if err != nil {
			return nil, err
		}
		m.AddToMailAddress(a)
	}
	m.Subject(l.Subject)
	m.SetMessageIDWithValue(l.ID + "@" + from.Address[strings.LastIndexByte(from.Address, '@')+1:])
	m.SetDateWithValue(time.UnixMilli(int64(l.Time)).UTC())
	m.SetGenHeader("Auto-Submitted", "auto-generated")
	m.SetBodyString(gomail.TypeTextPlain, l.Body)
	return m, nil
}
