package openid

import (
	"errors"
	"fmt"
	"strings"

	"quinto/fsm/canon"
)

// maxUserIDBytes limits the length of the value of userid_field.
const maxUserIDBytes = 512

// read sets the profile and the user's id from the provider's answer.
func (v *verified) read(profile []byte, s *settings) error {
	if len(profile) > maxProfileBytes {
		return fmt.Errorf("the profile has more than %d bytes", maxProfileBytes)
	}
	value, err := canon.Canonical(profile, canon.Limits{})
	if err != nil {
		return fmt.Errorf("the profile is not JSON: %w", err)
	}
	field, _ := canon.Value(value).Get(s.userIDField)
	user, ok := field.String()
	switch {
	case !ok || user == "" || len(user) > maxUserIDBytes || strings.ContainsFunc(user, func(r rune) bool { return r < ' ' || r == 0x7f }):
		return fmt.Errorf("%w: the profile has no usable %s", errRefused, s.userIDField)
	case s.userIDField == "email" && !s.anyEmail:
		if err := checkVerified(value, s.asKinto); err != nil {
			return err
		}
	}
	v.user, v.profile = user, value
	return nil
}

// errUnsaid is no errRefused, so that the operator gets a warning.
var errUnsaid = errors.New("the profile has no email_verified, so its user may have typed any address: use another userid_field, or set trust_unverified_email")

// checkVerified returns nil if a profile says that its e-mail address was verified (OpenID Connect
// Core 1.0, 5.1). Some providers use a string for that. With lenient, it may also say nothing.
func checkVerified(profile canon.Value, lenient bool) error {
	says, _ := profile.Get("email_verified")
	switch strings.ToLower(string(says)) {
	case "true", `"true"`:
		return nil
	case "false", `"false"`:
		return fmt.Errorf("%w: its provider has not verified the e-mail address", errRefused)
	}
	if lenient {
		return nil
	}
	return errUnsaid
}
