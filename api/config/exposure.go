package config

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"quinto/internal/setting"
	"quinto/plugins"
)

// FirstUseSetting is the setting for trying quinto out: anybody on the node's machine can sign up,
// also by logging in with a new name. It has no effect on a node that others can reach.
const FirstUseSetting = "quinto.accounts_on_first_use"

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
	policies, included := c.policyExposure(), c.pluginExposure()
	lines, signIn := policies.Warnings, policies.SignIn || included.SignIn
	open := []string{everyone}
	if signIn {
		open = append(open, authenticated)
	}
	stores := signIn && (policies.Storage || included.Storage)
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
	return slices.Concat(lines, included.Warnings, c.openDoors())
}

// policyExposure says how a stranger becomes a user.
func (c *Config) policyExposure() (e plugins.Exposure) {
	if slices.Contains(c.Granted("account", "create"), everyone) {
		e.SignIn, e.Warnings = true, []string{"strangers can sign up (account_create_principals has " + everyone + ")"}
	}
	for _, p := range c.Auth.Policies {
		if p.Use == BasicAuthPolicy {
			e.SignIn, e.Warnings = true, append(e.Warnings, "strangers can sign in with any name and password (the policy "+p.Name+")")
		}
		c.addExposure(&e, p.Name, c.from.opts.policy(p.Use))
	}
	return e
}

// pluginExposure says what the plugins in includes allow.
func (c *Config) pluginExposure() (e plugins.Exposure) {
	for _, name := range c.Includes {
		c.addExposure(&e, name, c.from.opts.plugin(name))
	}
	return e
}

// addExposure adds what a module allows under a name. m can be nil.
func (c *Config) addExposure(sum *plugins.Exposure, name string, m *plugins.Module) {
	if m == nil || m.Exposure == nil {
		return
	}
	e := m.Exposure(&plugins.Settings{Name: name, Use: m.Name, Lookup: c.Lookup})
	sum.Warnings = append(sum.Warnings, e.Warnings...)
	sum.SignIn, sum.Storage = sum.SignIn || e.SignIn, sum.Storage || e.Storage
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
		_, builtIn := c.Principals[strings.TrimSuffix(name, "_principals")]
		return !strings.HasSuffix(name, "_principals") || name == "account_create_principals" || name == "permissions_read_principals" ||
			!builtIn && !strings.HasPrefix(name, "quinto.") && !c.Declared(name)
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
	secure := c.HTTP.TLS() || c.HTTP.PublicScheme == "https" || strings.HasPrefix(c.HTTP.PublicURL, "https:")
	for _, door := range []struct {
		open bool
		what string
	}{
		{c.AsKinto, "strangers can take a free name that has rights, also an administrator's (quinto.accounts_as_kinto)"},
		{c.HasAttachments() && c.Attachments.Public(), "strangers can download each file whose location they know (quinto.attachments_access is public)"},
		{c.MetricsAddress != "" && !loopback(c.MetricsAddress), "strangers can read the metrics if they reach " + c.MetricsAddress + " (quinto.metrics_address)"},
		{!secure, "strangers on the network can read passwords and tokens, unless a proxy adds HTTPS (http_scheme is not https)"},
	} {
		if door.open {
			lines = append(lines, door.what)
		}
	}
	return lines
}
