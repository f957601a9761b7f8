// Package mailer fills in templates and sends mails to the SMTP server of the settings mail.*.
//
// The API of this package is stable.
package mailer

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"

	"quinto/plugins"
)

var (
	// ServerSettings declares what NewServer reads, for a plugins.Module.
	ServerSettings = plugins.Setting{
		Name: "mail.host mail.port mail.username mail.password mail.tls mail.ssl mail.cafile mail.certfile mail.keyfile " +
			"mail.default_sender mail.local_hostname mail.lost_to mail.debug_mailer " + strings.Join(unsupported, " "),
		Doc: "`kinto_emailer` and mails to users: the SMTP server, with pyramid_mailer's names, of which the last three are refused; see [Mail](plugins.md#mail)"}
	// MailboxRate declares the rate limit that all who send mails obey.
	MailboxRate = plugins.Setting{Name: "quinto.rate_mail", DefaultRate: "3/3600", Doc: "Mails of one kind to one mailbox"}
)

// unsupported are the settings of pyramid_mailer that stop the start.
var unsupported = []string{"mail.queue_path", "mail.sendmail_app", "mail.sendmail_template"}

// Server is the mail server, from the settings of pyramid_mailer.
type Server struct {
	// Operators are the addresses in mail.lost_to.
	Operators []string
	// Debug means that no mail is sent: each becomes a file in the folder "mail" of the working directory.
	Debug bool

	host, port, user, password string
	hello                      string // the name in EHLO; empty: the address of the connection
	starttls, implicit         bool
	tls                        *tls.Config
}

// helloName matches a full domain name or an address literal (RFC 5321, 4.1.1.1).
var helloName = regexp.MustCompile(`^(?:[a-zA-Z0-9-]+(?:\.[a-zA-Z0-9-]+)+|\[(?:[0-9.]+|IPv6:[0-9a-fA-F:.]+)\])$`)

// NewServer reads the settings. Errors never contain the password.
func NewServer(s *plugins.Settings) (out Server, err error) {
	for _, name := range unsupported {
		if s.Text(name, "") != "" {
			return out, fmt.Errorf("%s is not supported: mail is sent to mail.host, and unsent mail is kept in the log of the cluster", name)
		}
	}
	port, err := s.Number("mail.port", 25, 1, 65535)
	if err != nil {
		return out, err
	}
	out = Server{host: s.Text("mail.host", "localhost"), port: strconv.FormatInt(port, 10),
		user: s.Text("mail.username", ""), password: s.Text("mail.password", ""), Operators: s.List("mail.lost_to")}
	for _, text := range out.Operators {
		if _, err := ParseAddress(text); err != nil {
			return out, fmt.Errorf("mail.lost_to: %q is not an address", text)
		}
	}
	if out.hello = s.Text("mail.local_hostname", ownName()); out.hello != "" && !helloName.MatchString(out.hello) {
		return out, fmt.Errorf("mail.local_hostname: %q is not a name like app.example.com, or an address like [192.0.2.1]", out.hello)
	}
	if out.Debug, err = s.Flag("mail.debug_mailer", false); err != nil {
		return out, err
	}
	if out.starttls, err = s.Flag("mail.tls", false); err != nil {
		return out, err
	}
	if out.implicit, err = s.Flag("mail.ssl", false); err != nil {
		return out, err
	}
	out.tls, err = readTLS(s, out.host)
	return out, err
}

// ownName returns the name of this machine, or "" if strict servers would refuse it.
func ownName() string {
	name, err := os.Hostname()
	if err != nil || !helloName.MatchString(name) || strings.HasPrefix(name, "localhost.") {
		return ""
	}
	return name
}

func readTLS(s *plugins.Settings, host string) (*tls.Config, error) {
	config := &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}
	if file := s.Text("mail.cafile", ""); file != "" {
		pem, err := os.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("mail.cafile: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("mail.cafile: %s has no certificate", file)
		}
	}
	if cert, key := s.Text("mail.certfile", ""), s.Text("mail.keyfile", ""); cert+key != "" {
		pair, err := tls.LoadX509KeyPair(cert, key)
		if err != nil {
			return nil, fmt.Errorf("mail.certfile, mail.keyfile: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
