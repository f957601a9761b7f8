package config

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"quinto/internal/setting"
)

// Sessions has the settings of long sessions and of passkeys.
type Sessions struct {
	Idle, Lifetime time.Duration // without renewal, and in all
	PasskeyOrigins []string      // empty: there are no passkeys
	PasskeyDomain  string        // empty: the host of the first origin

	AdminSecondFactor bool
	// Guarded are the principals whose users need a second factor. It follows from AdminSecondFactor.
	Guarded []string
}

// Quota is what the buckets that one user has created may take together, and what any one bucket
// may take. 0: no limit.
type Quota struct{ UserBuckets, UserItems, UserBytes, BucketBytes int64 }

// RateUser is the setting of Config.UserRate.
const RateUser = "quinto.rate_user"

func rateSetting(name, initial, doc string, field func(c *Config) any) Setting {
	return Setting{Name: name, Default: initial, Doc: doc + ", as COUNT/SECONDS. 0: no limit.", field: field,
		check: func(text string) (string, bool) {
			_, ok := setting.ParseRate(text)
			return setting.RateForm, ok
		}}
}

func sessionSettings() []Setting {
	const tenYears = 10 * 365 * 24 * 3600
	return []Setting{
		{Name: "quinto.session_seconds", Default: "2592000", Min: 60, Max: tenYears, Unit: time.Second, field: func(c *Config) any { return &c.Sessions.Idle },
			Doc: "How long a [session](http-api.md#sessions) lasts if it is not renewed."},
		{Name: "quinto.session_max_seconds", Default: "31536000", Min: 60, Max: tenYears, Unit: time.Second, field: func(c *Config) any { return &c.Sessions.Lifetime },
			Doc: "How long a session or an API key can last in all."},
		{Name: "quinto.passkey_origins", check: passkeyOrigins, field: func(c *Config) any { return &c.Sessions.PasskeyOrigins },
			Doc: "Origins of the pages that use passkeys, such as `https://app.example.com`. Empty: no passkeys."},
		{Name: "quinto.passkey_domain", field: func(c *Config) any { return &c.Sessions.PasskeyDomain },
			Doc: "The domain that passkeys belong to. All origins must be in it. If you change it, no passkey works any more. Empty: the host of the first origin."},
		{Name: "quinto.admin_second_factor", Default: "false", field: func(c *Config) any { return &c.Sessions.AdminSecondFactor },
			Doc: "Users whom a setting `…_principals` names need a [passkey or a one-time code](http-api.md#a-second-factor-for-administrators). Their password alone gives them nothing."},
		{Name: "quinto.quota_user_buckets", Default: "0", Max: 1 << 50, field: func(c *Config) any { return &c.Quota.UserBuckets },
			Doc: "How many buckets one user can create. 0: no limit."},
		{Name: "quinto.quota_user_items", Default: "0", Max: 1 << 50, field: func(c *Config) any { return &c.Quota.UserItems },
			Doc: "How many records all buckets that one user has created can contain. 0: no limit."},
		{Name: "quinto.quota_user_bytes", Default: "0", Max: 1 << 50, field: func(c *Config) any { return &c.Quota.UserBytes },
			Doc: "How many bytes all buckets that one user has created can take, with permissions, tombstones and indexes. Their histories get what is left. 0: no limit."},
		{Name: "quinto.quota_bucket_bytes", Default: "0", Max: 1 << 50, field: func(c *Config) any { return &c.Quota.BucketBytes },
			Doc: "The same for each bucket, also for an administrator's. 0: no limit."},
		rateSetting(RateUser, "0", "Requests of one user", func(c *Config) any { return &c.UserRate }),
	}
}

// administrators returns the principals to which settings give rights over what belongs to others.
// What everybody may do is no such right.
func (l *loader) administrators() (all []string) {
	for name, from := range l.values {
		if strings.HasSuffix(name, "_principals") && name != "bucket_create_principals" && name != "permissions_read_principals" {
			all = append(all, setting.List(from.text)...)
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(p string) bool { return strings.HasPrefix(p, "system.") })
}

// passkeyOrigins refuses origins on which no browser offers passkeys.
func passkeyOrigins(text string) (allowed string, ok bool) {
	allowed = "origins such as https://app.example.com or http://localhost:8888, with neither a path nor an IP address"
	for _, origin := range setting.List(text) {
		u, err := url.Parse(origin)
		if err != nil || u.Hostname() == "" || origin != u.Scheme+"://"+u.Host {
			return allowed, false
		}
		local := u.Scheme == "http" && strings.HasSuffix("."+u.Hostname(), ".localhost")
		if _, err := netip.ParseAddr(u.Hostname()); err == nil || u.Scheme != "https" && !local {
			return allowed, false
		}
	}
	return allowed, true
}
