package config

import (
	"slices"
	"strings"

	"quinto/internal/setting"
)

// The settings of which the data knows what it needs (docs/adr/0038). ForceSetting can name them.
const (
	IncludesSetting   = "includes"
	AccessSetting     = "quinto.attachments_access"
	StoreSetting      = "quinto.attachments_store"
	RecipientsSetting = "quinto.backup_recipients"
)

// ForceSetting names the settings that count although the data needs other values.
const ForceSetting = "quinto.force_settings"

// Forces reports whether ForceSetting names a setting.
func (c *Config) Forces(name string) bool { return slices.Contains(c.Forced, name) }

func needSettings() []Setting {
	names := []string{IncludesSetting, AccessSetting, StoreSetting, RecipientsSetting}
	check := func(text string) (string, bool) {
		return strings.Join(names, ", "), !slices.ContainsFunc(setting.List(text), func(name string) bool { return !slices.Contains(names, name) })
	}
	return []Setting{
		{Name: ForceSetting, check: check, field: func(c *Config) any { return &c.Forced },
			Doc: "Names of settings that you [change on purpose](../how-to/change-settings.md#settings-that-the-data-remembers), although the data needs their old values. Remove it afterwards."},
	}
}
