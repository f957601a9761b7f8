// Package accountmail has the mails that the server sends to its users: to confirm an address, to reset
// a password, to invite somebody.
//
// A request puts a Message into the log, and the Sender on the leader mails it, at least once. A
// message contains no secret: the node that sends a key and the node that checks it both compute
// it. docs/adr/0025-account-mail-and-people.md has the reasons. Its API is not stable.
package accountmail

import (
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/mailer"
	"quinto/plugins/kit/rate"
	"quinto/plugins/kit/trusted"
)

const (
	// RequiredSetting is the setting of Policy.Required.
	RequiredSetting = "account_validation"
	// Day is a day in milliseconds.
	Day = fsm.Timestamp(daySeconds * 1000)

	kinto            = RequiredSetting + "." // begins the names of Kinto's settings
	urlsSetting      = "quinto.app_urls"
	templatesSetting = "quinto.mail_templates"

	daySeconds = 24 * 3600
	// senderShare multiplies quinto.rate_mail for the mails that one user or one client asks for.
	senderShare = 10
)

// Settings declares the settings that this package reads.
var Settings = []plugins.Setting{
	{Name: urlsSetting, Doc: "the addresses of your application; `*` stands for any text. Links in [mails to users](people.md#mails) lead to the first"},
	{Name: templatesSetting, PerNode: true, Doc: "folder with your own [texts for these mails](people.md#templates)"},
	{Name: RequiredSetting, Doc: "`kinto.plugins.accounts`: with `true`, nobody can sign in before the address is confirmed"},
	{Name: kinto + strings.Join([]string{"email_sender", "email_regexp", "validation_key_cache_ttl_seconds", "reset_password_cache_ttl_seconds",
		"email_subject_template", "email_body_template", "email_confirmation_subject_template", "email_confirmation_body_template",
		"email_reset_password_subject_template", "email_reset_password_body_template"}, " "+kinto),
		Doc: "sender, texts and times of mails to users, with Kinto's names; see [People](people.md#settings)"},
	mailer.ServerSettings,
	mailer.MailboxRate,
}

// ErrNoSecret says that keys cannot be made.
var ErrNoSecret = errors.New("userid_hmac_secret is empty, but the keys in mails and invitations are made from it")

// Policy has the rules for messages. It is safe for concurrent use.
type Policy struct {
	// Mails says that the server sends mails. Otherwise no message may be posted.
	Mails bool
	// Required says that an account cannot be used before its address is confirmed.
	Required bool

	secret  []byte
	urls    []string // patterns
	home    string   // the first of them as a URL
	pattern *regexp.Regexp
	lasts   map[Purpose]fsm.Timestamp // ms
	mailbox *rate.Limit               // has the rate; the counts are in the state
	senders *rate.Limit
}

// Wanted reports whether the settings turn mails to users on.
func Wanted(s *plugins.Settings) bool {
	required, _ := s.Flag(RequiredSetting, false) // Open reports the error
	return required || len(s.List(urlsSetting)) > 0 && fromAddress(s) != ""
}

func fromAddress(s *plugins.Settings) string {
	return s.Text(kinto+"email_sender", s.Text("mail.default_sender", ""))
}

// Open reads the settings. The error names the one that is wrong.
func Open(s *plugins.Settings) (o *Policy, err error) {
	o = &Policy{Mails: Wanted(s), urls: s.List(urlsSetting)}
	if o.Required, err = s.Flag(RequiredSetting, false); err != nil {
		return nil, err
	}
	secret := s.Text("userid_hmac_secret", "")
	if secret == "" && o.Mails {
		return nil, ErrNoSecret
	}
	if o.secret, err = hkdf.Key(sha256.New, []byte(secret), nil, "account mail", sha256.Size); err != nil {
		return nil, err
	}
	for _, pattern := range o.urls {
		if !trusted.URL(pattern, []string{pattern}) {
			return nil, fmt.Errorf("%s: %q is not a URL like https://app.example.com/", urlsSetting, pattern)
		}
	}
	if len(o.urls) > 0 {
		if o.home = strings.TrimSuffix(o.urls[0], "*"); strings.ContainsAny(o.home, "*#") {
			return nil, fmt.Errorf("%s: links lead to the first URL, so it can have no #, and * only at its end", urlsSetting)
		}
	}
	// Like Python's re.match, the pattern has to match at the beginning.
	if o.pattern, err = regexp.Compile("^(?:" + s.Text(kinto+"email_regexp", anyAddress) + ")"); err != nil {
		return nil, fmt.Errorf("%semail_regexp: %w", kinto, err)
	}
	if o.mailbox, err = rate.Open(s, mailer.MailboxRate); err != nil {
		return nil, err
	}
	o.senders = o.mailbox.Times(senderShare)
	validate, err := s.Number(kinto+"validation_key_cache_ttl_seconds", 7*daySeconds, 1, 365*daySeconds)
	reset, failed := s.Number(kinto+"reset_password_cache_ttl_seconds", 3600, 1, 365*daySeconds)
	o.lasts = map[Purpose]fsm.Timestamp{Validate: fsm.Timestamp(validate * 1000), Reset: fsm.Timestamp(reset * 1000)}
	return o, errors.Join(err, failed)
}

// Invalid returns the *plugins.Error for a wrong field of a request's body.
func Invalid(field, why string) error {
	return &plugins.Error{Status: http.StatusBadRequest, Location: "body", Name: field, Message: why}
}
