package plugins

import (
	"strings"

	"quinto/fsm"
)

// What the server knows of plugins by name. Kinto's protocol or its settings fix each of these, so they
// hold for any plugin that takes such a place: docs/adr/0047-what-the-core-knows-of-plugins.md.
const (
	// AccountKind is the kind of accounts, and the name of their policy.
	AccountKind = "account"
	// AccountPrefix begins the ids of their users. Such an id is a principal, whose rights must not
	// pass to a later account of the same name.
	AccountPrefix = AccountKind + ":"
	// Accounts is their list.
	Accounts = fsm.Path("/accounts")

	// AdminModule is the admin page in `includes`. As in Kinto, it switches /permissions on.
	AdminModule = "kinto.plugins.admin"
	// AdminPath is where it is, below the version prefix.
	AdminPath = "/admin/"

	// OpenIDPath begins the URLs of logins, whose parameters must stay out of the log of requests.
	OpenIDPath = "/openid/"

	// PrometheusModule serves /metrics, also on the port quinto.metrics_address.
	PrometheusModule = "kinto.plugins.prometheus"
)

// AccountOf returns the path of a user's account, which need not exist. ok is false for the users of
// other policies.
func AccountOf(user string) (account fsm.Path, ok bool) {
	name, ok := strings.CutPrefix(user, AccountPrefix)
	return Accounts.Child(name), ok
}

// Account returns a user's account or its tombstone. The object is zero if there is neither, as for the
// users of other policies. Errors come from r.
func Account(r fsm.Reader, user string) (fsm.Object, error) {
	at, ok := AccountOf(user)
	if !ok || at.List() != Accounts || !at.IsObject() {
		return fsm.Object{}, nil
	}
	return r.Get(at)
}
