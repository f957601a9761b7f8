package config

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"quinto/internal/setting"
)

// FirstUseSetting is the setting for trying quinto out: anybody on the node's machine can sign up,
// also by logging in with a new name. It has no effect on a node that others can reach.
const FirstUseSetting = "quinto.accounts_on_first_use"

// ConfirmSetting says whether the key in a mail needs the credentials of its account to confirm an
// address.
const ConfirmSetting = "quinto.confirm_needs_credentials"

const (
	everyone      = "system.Everyone"
	authenticated = "system.Authenticated"
)

// Reachable returns the setting which shows that other machines can reach the node, or "" if there
// is none. A proxy that the settings do not mention cannot be known here.
func (c *Config) Reachable() string {
	remote := func(host string) bool {
		name := Hostname(host)
		return host != "" && !IsLocalhost(name) && !loopback(net.JoinHostPort(name, "0"))
	}
	public, err := url.Parse(c.HTTP.PublicURL)
	switch {
	case !loopback(net.JoinHostPort(c.HTTP.Host, "0")):
		return "host"
	case remote(c.HTTP.PublicHost):
		return "http_host"
	case remote(c.HTTP.AdminHost):
		return "quinto.admin_host"
	case err == nil && remote(public.Host):
		return "quinto.public_url"
	case len(c.HTTP.ACME.Domains) > 0:
		return "quinto.acme_domains"
	}
	return ""
}

// Trial reports whether FirstUseSetting is on and has an effect.
func (c *Config) Trial() bool { return c.flag(FirstUseSetting) && c.Reachable() == "" }

// flag reports whether a plugin's setting is true. The plugin refuses a wrong value.
func (c *Config) flag(name string) bool {
	text, _ := c.Lookup(name)
	on, _ := setting.Flag(text)
	return on
}

// Exposure says what strangers can do because of the settings: a sentence for each thing, with the
// setting that allows it. It is empty if others cannot reach the node. What users have shared with
// everybody is in the data, and is not listed.
func (c *Config) Exposure() []string {
	if c.Reachable() == "" {
		return nil
	}
	lines := c.waysIn()
	open := []string{everyone}
	if len(lines) > 0 {
		open = append(open, authenticated)
	}
	stores := len(lines) > 0 && slices.Contains(c.Includes, "kinto.plugins.default_bucket")
	for _, name := range c.principalNames() {
		for _, principal := range open {
			if slices.Contains(c.principalsOf(name), principal) {
				lines = append(lines, fmt.Sprintf("strangers %s (%s has %s)", allowedBy(name), name, principal))
				stores = stores || strings.Contains(name, "_create_") || strings.Contains(name, "_write_")
				break
			}
		}
	}
	if stores {
		lines = append(lines, "each stranger can store "+amount(c.Quota.UserBytes)+" of data (quinto.quota_user_bytes)")
	}
	if stores && c.HasAttachments() {
		lines = append(lines, "each stranger can store "+amount(c.Attachments.UserBytes)+" of files (quinto.attachments_user_bytes)")
	}
	return append(lines, c.openDoors()...)
}

// waysIn lists how a stranger becomes a user.
func (c *Config) waysIn() (lines []string) {
	if slices.Contains(c.Granted("account", "create"), everyone) {
		lines = append(lines, "strangers can sign up (account_create_principals has "+everyone+")")
	}
	for _, p := range c.Auth.Policies {
		issuer, _ := c.Lookup("multiauth.policy." + p.Name + ".issuer")
		switch {
		case p.Use == BasicAuthPolicy:
			lines = append(lines, "strangers can sign in with any name and password (the policy "+p.Name+")")
		case issuer != "":
			lines = append(lines, "everybody with an account at "+issuer+" can sign in (the policy "+p.Name+")")
		}
	}
	return lines
}

// principalNames returns the sorted names of the settings that give rights, except for signing up and
// for the list of one's own permissions.
func (c *Config) principalNames() []string {
	names := slices.Clone(c.Names)
	for key := range c.Principals {
		names = append(names, key+"_principals")
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return !strings.HasSuffix(name, "_principals") || name == "account_create_principals" || name == "permissions_read_principals"
	})
}

func (c *Config) principalsOf(name string) []string {
	text, _ := c.Lookup(name)
	return append(setting.List(text), c.Principals[strings.TrimSuffix(name, "_principals")]...)
}

// allowedBy puts a setting such as bucket_create_principals into words.
func allowedBy(name string) string {
	switch resource, permission, _ := strings.Cut(strings.TrimSuffix(name, "_principals"), "_"); permission {
	case "create":
		return "can create " + resource + "s"
	case "read", "write":
		return "can " + permission + " every " + resource
	}
	return "have special rights"
}

func amount(bytes int64) string {
	if bytes == 0 {
		return "any amount"
	}
	return fmt.Sprintf("%g MB", float64(bytes)/1e6)
}

// openDoors lists what needs no user at all.
func (c *Config) openDoors() (lines []string) {
	has := func(plugin string) bool { return slices.Contains(c.Includes, "kinto.plugins."+plugin) }
	secure := c.HTTP.TLSCert != "" || len(c.HTTP.ACME.Domains) > 0 || c.HTTP.PublicScheme == "https" || strings.HasPrefix(c.HTTP.PublicURL, "https:")
	confirm, _ := c.Lookup(ConfirmSetting)
	for _, door := range []struct {
		open bool
		what string
	}{
		{has("flush"), "strangers can delete all data (includes has kinto.plugins.flush)"},
		{c.flag("quinto.accounts_as_kinto"), "strangers can take a free name that has rights, also an administrator's (quinto.accounts_as_kinto)"},
		{setting.Text(confirm) != "" && !c.flag(ConfirmSetting), "strangers can get an account with somebody else's address, if its owner clicks one link (" + ConfirmSetting + " is false)"},
		{c.HasAttachments() && c.Attachments.Public(), "strangers can download each file whose location they know (quinto.attachments_access is public)"},
		{c.MetricsAddress != "" && !loopback(c.MetricsAddress) || c.MetricsAddress == "" && has("prometheus"),
			"strangers can read the metrics if they reach " + cmp.Or(c.MetricsAddress, "/__metrics__") + " (quinto.metrics_address)"},
		{!secure, "strangers on the network can read passwords and tokens, unless a proxy adds HTTPS (http_scheme is not https)"},
	} {
		if door.open {
			lines = append(lines, door.what)
		}
	}
	return lines
}
