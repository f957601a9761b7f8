package accounts

import "quinto/plugins"

// Names of settings.
const (
	confirmSetting  = "quinto.confirm_needs_credentials"
	firstUseSetting = "quinto.accounts_on_first_use"
)

var (
	loginRate = plugins.Setting{Name: "quinto.rate_login", DefaultRate: "10/60",
		Doc: "Wrong passwords for one name from one address (ten times as many for an address, or for a name)"}
	signUpRate = plugins.Setting{Name: "quinto.rate_signup", DefaultRate: "5/3600", Doc: "Sign-ups from one address"}
)

// declared has the settings of the plugin and of its policy.
var declared = []plugins.Setting{
	loginRate,
	signUpRate,
	{Name: "account_cache_ttl_seconds", Doc: "`kinto.plugins.accounts`: how long a node remembers a correct password"},
	{Name: firstUseSetting, Doc: "`kinto.plugins.accounts`, only in quinto: with `true`, anybody on the node's machine can sign up, also by logging in with a new name. " +
		"It has no effect on [a node that others can reach](../explanation/security.md#two-kinds-of-first-settings)"},
	{Name: minLength, Doc: "`kinto.plugins.accounts`, only in quinto: how many characters a new password needs. The first settings have 12. " +
		"It has no effect together with `quinto.accounts_on_first_use`"},
	{Name: confirmSetting, Doc: "`kinto.plugins.accounts`, only in quinto: `false` lets the key in a mail confirm an address without the account's credentials, as in Kinto 19. " +
		"Without the setting, that only works from the node's own machine, on a node that others cannot reach: see [People](people.md#addresses-and-passwords)"},
	{Name: "quinto.hide_password_hashes", Doc: "`kinto.plugins.accounts`, only in quinto: `true` removes password hashes from answers"},
}

func exposure(s *plugins.Settings) (e plugins.Exposure) {
	if needs, _ := s.Flag(confirmSetting, true); !needs { // Provision reports the error
		e.Warnings = []string{"strangers can get an account with somebody else's address, if its owner clicks one link (" + confirmSetting + " is false)"}
	}
	return e
}
