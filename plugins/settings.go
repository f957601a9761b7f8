package plugins

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"quinto/internal/config"
)

// LocalAdminHost is the name of the admin page on the node's own machine, if the page is kept apart.
const LocalAdminHost = config.LocalAdminHost

// Rate is how often something may happen: Count times in the time Per. The zero value has no limit.
type Rate = config.Rate

// Text returns a setting of [app:main], or otherwise if it is not set.
func (s *Settings) Text(name, otherwise string) string {
	text, ok := s.Lookup(name)
	if !ok {
		return otherwise
	}
	return strings.TrimSpace(config.Text(text))
}

// List returns a setting as a list. The entries are separated by white space.
func (s *Settings) List(name string) []string {
	text, _ := s.Lookup(name)
	return config.List(text)
}

// Admins returns the principals that may do everything with all data.
func (s *Settings) Admins() []string {
	return append(s.List(config.AdminsSetting), LocalAdministrator)
}

// Flag returns a setting that is true or false, or otherwise if it is not set. The error names
// the setting.
func (s *Settings) Flag(name string, otherwise bool) (bool, error) {
	text := s.Text(name, "")
	if text == "" {
		return otherwise, nil
	}
	value, ok := config.Flag(text)
	if !ok {
		return false, fmt.Errorf("%s: %q is neither true nor false (allowed: %s)", name, text, config.FlagWords)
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

// Rate returns a setting of the form COUNT/SECONDS. If it is not set, a rate of the server has its
// documented default, and any other has no limit. The error names the setting.
func (s *Settings) Rate(name string) (Rate, error) {
	text := s.Text(name, cmp.Or(config.DefaultRate(name), "0"))
	r, ok := config.ParseRate(text)
	if !ok {
		return r, fmt.Errorf("%s: %q cannot be used (allowed: %s)", name, text, config.RateForm)
	}
	return r, nil
}

// AsKinto reports whether quinto.accounts_as_kinto ends the rules for users that Kinto does not have.
// The error names the setting.
func (s *Settings) AsKinto() (bool, error) { return s.Flag(config.AsKintoSetting, false) }
