package accountmail

import (
	"strings"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/mailer"
)

const (
	maxAddressBytes = 254 // RFC 5321, 4.5.3.1.3
	// anyAddress is the default of email_regexp: anything with a dot in its domain.
	anyAddress = `.+@[a-z0-9-]+(\.[a-z0-9-]+)+$`
)

// CheckAddress returns a *plugins.Error about a field of the body, unless a text is one plain
// address that the settings allow. Its domain must be as mailer.Normal returns it.
func (o *Policy) CheckAddress(field, text string) error {
	if !o.Mails {
		return Invalid(field, "This server sends no mails")
	}
	// Only ASCII: other letters can have the same lower case as those of somebody else's address.
	// With %, ! and encoded words (=?), some servers pass a mail on to another domain than the pattern
	// has allowed.
	if len(text) <= maxAddressBytes && mailer.IsASCII(text) && !strings.ContainsAny(text, "%!") && !strings.Contains(text, "=?") && o.pattern.MatchString(text) {
		if parsed, err := mailer.ParseAddress(text); err == nil && parsed.Address == text {
			return nil
		}
	}
	return Invalid(field, "An e-mail address that this server accepts is needed")
}

// Fold returns the one spelling of an address as the name of a new account. Other names stay as they
// are.
func Fold(name string) string {
	if !strings.Contains(name, "@") {
		return name
	}
	return strings.ToLower(mailer.Normal(name))
}

// AccountName returns the name of the account that a client means by a text. If addresses are names,
// as with Policy.Required, their spelling does not count, except for an older account with exactly
// this name. Errors come from r.
func AccountName(addresses bool, text string, r fsm.Reader) (string, error) {
	if !addresses {
		return text, nil
	}
	folded := Fold(text)
	if folded == text {
		return text, nil
	}
	if account, err := plugins.Account(r, plugins.AccountPrefix+text); err != nil || account.Exists() {
		return text, err
	}
	return folded, nil
}
