package plugins

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"quinto/internal/setting"
)

const (
	// LocalAdminHost is the name of the admin page on the node's own machine, if the page is kept
	// apart from an application. Browsers resolve it to loopback (RFC 6761, 6.3). 127.0.0.1 would not
	// do: a proxy can send that as the Host of the application's visitors.
	LocalAdminHost = "admin.localhost"
	// AdminsSetting is the name of the setting with the administrators.
	AdminsSetting = "quinto.admin_principals"
	// AsKintoSetting is the name of the setting that ends the rules which Kinto does not have.
	AsKintoSetting = "quinto.accounts_as_kinto"
)

// Setting declares a setting of [app:main] that a Module reads, or a group of them. The server
// warns of names that nobody declares.
type Setting struct {
	// Name is written without "kinto.". For a group, it has names separated by spaces, in which *
	// stands for any text, as in "quotas.*". The server cannot warn of a misspelled name that
	// matches, so the plugin must then refuse it: see Settings.Names.
	Name string
	// Doc describes it for the reference of settings, in Markdown. Empty: it is not listed there.
	Doc string
	// PerNode means that nodes may differ in it. Otherwise they report a difference.
	PerNode bool
	// DefaultRate, such as "10/60", makes the setting a rate limit for Settings.Rate. Name must then
	// be one name. The server checks the value, and a reload can change it.
	DefaultRate string
}

// Exposure is what strangers can do because a Module is on.
type Exposure struct {
	// Warnings have a sentence for each thing, with the setting that allows it.
	Warnings []string
	// SignIn means that strangers can become users, and so get what all users may do.
	SignIn bool
	// Storage means that every user can store data.
	Storage bool
}

// Rate is how often something may happen: Count times in the time Per. The zero value has no limit.
type Rate struct {
	Count int
	Per   time.Duration
}

// Text returns a setting of [app:main], or otherwise if it is not set.
func (s *Settings) Text(name, otherwise string) string {
	text, ok := s.Lookup(name)
	if !ok {
		return otherwise
	}
	return strings.TrimSpace(setting.Text(text))
}

// List returns a setting as a list. The entries are separated by white space.
func (s *Settings) List(name string) []string {
	text, _ := s.Lookup(name)
	return setting.List(text)
}

// Admins returns the principals that may do everything with all data.
func (s *Settings) Admins() []string {
	return append(s.List(AdminsSetting), LocalAdministrator)
}

// Flag returns a setting that is true or false, or otherwise if it is not set. The error names
// the setting.
func (s *Settings) Flag(name string, otherwise bool) (bool, error) {
	text := s.Text(name, "")
	if text == "" {
		return otherwise, nil
	}
	value, ok := setting.Flag(text)
	if !ok {
		return false, fmt.Errorf("%s: %q is neither true nor false (allowed: %s)", name, text, setting.FlagWords)
	}
	return value, nil
}

// Number returns a setting that is a whole number from least to most, or otherwise if it is not
// set. The error names the setting.
func (s *Settings) Number(name string, otherwise, least, most int64) (int64, error) {
	text := s.Text(name, "")
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%s: %q cannot be used (allowed: %d to %d)", name, text, least, most)
	}
	return n, nil
}

// Rate returns a setting of the form COUNT/SECONDS, or its DefaultRate if it is not set. The error
// names the setting.
func (s *Settings) Rate(of Setting) (Rate, error) {
	text := s.Text(of.Name, of.DefaultRate)
	r, ok := setting.ParseRate(text)
	if !ok {
		return Rate{}, fmt.Errorf("%s: %q cannot be used (allowed: %s)", of.Name, text, setting.RateForm)
	}
	return Rate(r), nil
}

// AsKinto reports whether quinto.accounts_as_kinto ends the rules for users that Kinto does not have.
// The error names the setting.
func (s *Settings) AsKinto() (bool, error) { return s.Flag(AsKintoSetting, false) }
