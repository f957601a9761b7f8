// Package mailer fills in templates and sends mails to the SMTP server of the settings mail.*.
package mailer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/textproto"
	"os"
	"strconv"
	"strings"
	"time"

	gomail "github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"quinto/fsm"
	"quinto/plugins"
)

// Message is one mail.
type Message struct {
	ID                  string // its Message-ID without the sender's domain; the same in each attempt
	Time                fsm.Timestamp
	From, Subject, Body string
	To                  []string // recipients of this attempt
	All                 []string // recipients in its header
}

// Server is the mail server, from the settings of pyramid_mailer.
type Server struct {
	host, port, user, password string
	starttls, implicit         bool
	tls                        *tls.Config
}

// AttemptTimeout limits one connection to the SMTP server.
const AttemptTimeout = 20 * time.Second

// NewServer reads the settings. Errors never contain the password.
func NewServer(s *plugins.Settings) (out Server, err error) {
	for _, name := range []string{"mail.debug_mailer", "mail.queue_path", "mail.sendmail_app", "mail.sendmail_template"} {
		if value := s.Text(name, ""); value != "" && !(name == "mail.debug_mailer" && strings.EqualFold(value, "false")) {
			return out, fmt.Errorf("%s is not supported: mail is sent to mail.host, and unsent mail is kept in the log of the cluster", name)
		}
	}
	port, err := s.Number("mail.port", 25, 1, 65535)
	if err != nil {
		return out, err
	}
	out = Server{host: s.Text("mail.host", "localhost"), port: strconv.FormatInt(port, 10), user: s.Text("mail.username", ""), password: s.Text("mail.password", "")}
	if out.starttls, err = s.Flag("mail.tls", false); err != nil {
		return out, err
	}
	if out.implicit, err = s.Flag("mail.ssl", false); err != nil {
		return out, err
	}
	out.tls = &tls.Config{ServerName: out.host, MinVersion: tls.VersionTLS12}
	if file := s.Text("mail.cafile", ""); file != "" {
		pem, err := os.ReadFile(file)
		if err != nil {
			return out, fmt.Errorf("mail.cafile: %w", err)
		}
		out.tls.RootCAs = x509.NewCertPool()
		if !out.tls.RootCAs.AppendCertsFromPEM(pem) {
			return out, fmt.Errorf("mail.cafile: %s has no certificate", file)
		}
	}
	if cert, key := s.Text("mail.certfile", ""), s.Text("mail.keyfile", ""); cert+key != "" {
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			return out, fmt.Errorf("mail.certfile, mail.keyfile: %w", err)
		}
		out.tls.Certificates = []tls.Certificate{pair}
	}
	return out, nil
}

// Send returns the recipients for which the server accepted the mail. A plugins.Permanent error
// means that it will never accept the mail for the others. After other errors, try again.
func (s *Server) Send(ctx context.Context, l *Message) (taken []string, err error) {
	message, from, to, err := l.message()
	if err != nil {
		return nil, plugins.Permanent(err)
	}
	c, end, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	if err := c.Mail(from.Address); err != nil {
		return nil, lasting(err)
	}
	var refused []error
	for i, r := range to {
		if err := c.Rcpt(r.Address); err != nil {
			refused = append(refused, lasting(fmt.Errorf("%s: %w", r.Address, err)))
			continue
		}
		taken = append(taken, l.To[i])
	}
	if len(taken) > 0 {
		if err := data(c, message); err != nil {
			return nil, lasting(err)
		}
	}
	_ = c.Quit() // the mail is already accepted
	for _, err := range refused {
		if !plugins.IsPermanent(err) {
			return taken, err
		}
	}
	return taken, errors.Join(refused...)
}

// Test connects to the server, including TLS and authentication, and sends nothing.
func (s *Server) Test(ctx context.Context) error {
	c, end, err := s.open(ctx)
	if err != nil {
		return err
	}
	defer end()
	return c.Quit()
}

// open connects and greets the server. end closes the connection.
func (s *Server) open(ctx context.Context) (c *smtp.Client, end func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, AttemptTimeout)
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", net.JoinHostPort(s.host, s.port))
	if err != nil {
		cancel()
		return nil, nil, err
	}
	open := conn
	stop := context.AfterFunc(ctx, func() { _ = open.Close() }) // interrupts reads and writes
	end = func() {
		stop()
		cancel()
		_ = open.Close()
	}
	if s.implicit {
		conn = tls.Client(conn, s.tls)
	}
	if c, err = s.greet(conn); err != nil {
		end()
		return nil, nil, err
	}
	return c, end, nil
}

// greet starts the conversation, with TLS and authentication according to the settings.
func (s *Server) greet(conn net.Conn) (*smtp.Client, error) {
	c, err := smtp.NewClient(conn, s.host)
	if err != nil {
		return nil, err
	}
	if s.starttls && !s.implicit {
		if ok, _ := c.Extension("STARTTLS"); !ok {
			return nil, errors.New("the server does not support STARTTLS")
		}
		if err := c.StartTLS(s.tls); err != nil {
			return nil, err
		}
	}
	if s.user == "" && s.password == "" {
		return c, nil
	}
	_, offered := c.Extension("AUTH")
	var auth smtp.Auth
	switch {
	case strings.Contains(offered, "CRAM-MD5"):
		auth = smtp.CRAMMD5Auth(s.user, s.password)
	case strings.Contains(offered, "PLAIN"):
		auth = smtp.PlainAuth("", s.user, s.password, s.host, false) // refuses without TLS, except for localhost
	case strings.Contains(offered, "LOGIN"):
		auth = smtp.LoginAuth(s.user, s.password, s.host, false)
	default:
		return nil, errors.New("the server offers none of the supported kinds of authentication: CRAM-MD5, PLAIN, LOGIN")
	}
	if err := c.Auth(auth); err != nil {
		return nil, fmt.Errorf("authentication: %w", err)
	}
	return c, nil
}

func data(c *smtp.Client, message *gomail.Msg) error {
	w, err := c.Data()
	if err != nil {
		return err
	}
	if _, err := message.WriteTo(w); err != nil {
		return err
	}
	return w.Close() // waits for the answer
}

// lasting marks a permanent refusal with plugins.Permanent. Missing authentication is an
// exception, because the operator can fix it.
func lasting(err error) error {
	var answer *textproto.Error
	if errors.As(err, &answer) && answer.Code >= 500 && answer.Code != 530 {
		return plugins.Permanent(err)
	}
	return err
}

// message returns the mail in the form in which it is sent.
func (l *Message) message() (m *gomail.Msg, from *mail.Address, to []*mail.Address, err error) {
	if l.From == "" {
		return nil, nil, nil, errors.New("no sender: set one in the hook or in mail.default_sender")
	}
	if from, err = ParseAddress(l.From); err != nil {
		return nil, nil, nil, err
	}
	m = gomail.NewMsg(gomail.WithNoDefaultUserAgent())
	m.FromMailAddress(from)
	for _, r := range l.All {
		a, err := ParseAddress(r)
		if err != nil {
			return nil, nil, nil, err
		}
		m.AddToMailAddress(a)
	}
	for _, r := range l.To {
		a, err := ParseAddress(r)
		if err != nil {
			return nil, nil, nil, err
		}
		to = append(to, a)
	}
	m.Subject(l.Subject)
	m.SetMessageIDWithValue(l.ID + "@" + from.Address[strings.LastIndexByte(from.Address, '@')+1:])
	m.SetDateWithValue(time.UnixMilli(int64(l.Time)).UTC())
	m.SetGenHeader("Auto-Submitted", "auto-generated")
	m.SetBodyString(gomail.TypeTextPlain, l.Body)
	return m, from, to, nil
}
