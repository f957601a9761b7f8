package config

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"quinto/internal/setting"
	"quinto/plugins"
)

// assign parses raw for a row, and stores the result in c. The error says what is wrong and what
// is allowed, but not where.
func (s Setting) assign(c *Config, raw string) *SettingError {
	text := strings.TrimSpace(setting.Text(raw))
	if s.check != nil {
		if allowed, ok := s.check(text); !ok {
			return &SettingError{Problem: s.quote(text) + " cannot be used", Allowed: allowed}
		}
	}
	switch place := s.field(c).(type) {
	case *string:
		*place = text
	case *[]string:
		*place = setting.List(raw)
	case *[]netip.Prefix:
		*place, _ = networks(raw) // check has read it
	case *plugins.Rate:
		rate, _ := setting.ParseRate(text) // check has read it
		*place = plugins.Rate(rate)
	case named:
		place.into[place.key] = text
	case grant:
		if list := setting.List(raw); len(list) > 0 {
			place.into[place.key] = list
		}
	case *bool:
		return s.assignBool(place, text)
	case *int:
		return s.assignNumber(text, func(n int64) { *place = int(n) })
	case *int64:
		return s.assignNumber(text, func(n int64) { *place = n })
	case *time.Duration:
		return s.assignNumber(text, func(n int64) { *place = time.Duration(n) * s.Unit })
	}
	return nil
}

// assignBool accepts Pyramid's words for true. Kinto treats every other text as false. Here only
// their opposites mean false, so that `readonly = ture` is an error.
func (s Setting) assignBool(place *bool, text string) *SettingError {
	value, ok := setting.Flag(text)
	if !ok {
		return &SettingError{Problem: s.quote(text) + " is neither true nor false", Allowed: setting.FlagWords}
	}
	*place = value
	return nil
}

func (s Setting) assignNumber(text string, store func(int64)) *SettingError {
	allowed := fmt.Sprintf("%d to %d", s.Min, s.Max)
	if s.Optional {
		allowed += ", or empty"
	}
	if text == "" && s.Optional {
		store(0)
		return nil
	}
	number, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return &SettingError{Problem: s.quote(text) + " is not a whole number", Allowed: allowed}
	}
	if number < s.Min || number > s.Max {
		return &SettingError{Problem: text + " is out of bounds", Allowed: allowed}
	}
	store(number)
	return nil
}

func (s Setting) quote(text string) string {
	if s.Secret {
		return "the value"
	}
	return strconv.Quote(text)
}
