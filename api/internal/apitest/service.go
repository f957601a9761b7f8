// Package apitest has a resource.Service on a state in memory, and a client for it. The tests of the
// packages below api use it to send whole requests, without HTTP and without a cluster.
package apitest

import (
	"maps"
	"testing"

	"quinto/api/auth"
	"quinto/api/config"
	"quinto/api/resource"
	"quinto/plugins"
)

// Config returns these settings, with the policy basicauth.
func Config(t testing.TB, flags map[string]string) *config.Config {
	t.Helper()
	all := map[string]string{"userid_hmac_secret": "s3cr3t", "multiauth.policies": "basicauth",
		"multiauth.policy.basicauth.use": config.BasicAuthPolicy}
	maps.Copy(all, flags)
	c, err := config.Load(config.Options{Flags: all})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// NewService returns a Service with these settings and hooks.
func NewService(t testing.TB, n resource.Node, flags map[string]string, hooks ...plugins.BeforeCommit) *resource.Service {
	t.Helper()
	c := Config(t, flags)
	return NewServiceOf(t, n, resource.Options{Config: c, Hooks: hooks})
}

// NewServiceOf returns a Service with the authenticators that its settings name.
func NewServiceOf(t testing.TB, n resource.Node, o resource.Options) *resource.Service {
	t.Helper()
	if o.Config == nil {
		o.Config = Config(t, nil)
	}
	for _, p := range o.Config.Auth.Policies {
		o.Authenticators = append(o.Authenticators, auth.NewBasic(p.Name, o.Config.Auth.UserIDSecret))
	}
	o.Version = "test"
	s, err := resource.New(n, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}
