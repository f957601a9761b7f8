package accounts

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/accounts/accountmail"
	"quinto/plugins/kit/mailer"
	"quinto/plugins/kit/profiles"
	"quinto/plugins/kit/rate"
	"quinto/plugins/kit/stamp"
)

// MailModule sends the mails to users, and has the endpoints for their keys. It needs no line in
// `includes`: the settings for mails turn it on.
const MailModule = accountmail.Name

// maxResetBytes limits the body of a request for a new password.
const maxResetBytes = 16 << 10

func init() {
	plugins.Register(plugins.Module{Name: MailModule, Settings: accountmail.Settings,
		Auto: accountmail.Wanted, New: func() any { return new(mails) }})
}

// mails is the plugin MailModule.
type mails struct {
	*accountmail.Sender
	mailPolicy *accountmail.Policy
	verifier   *verifier // for accounts that wait
	// keyAlone says whether the client of a request can confirm without credentials.
	keyAlone func(context.Context) bool
}

// Provision reads the settings.
func (m *mails) Provision(_ context.Context, s plugins.Settings) (err error) {
	logins, err := rate.Open(&s, loginRate)
	if err != nil {
		return err
	}
	if m.keyAlone, err = readKeyAlone(&s); err != nil {
		return err
	}
	m.verifier = newVerifier(0)
	m.verifier.guesses.limit(logins)
	if m.mailPolicy, err = accountmail.Open(&s); err == nil {
		m.Sender, err = accountmail.NewSender(m.mailPolicy, &s)
	}
	return err
}

// Routes implements plugins.RouteProvider, with the URLs of Kinto 19. No GET takes a key, because mail
// scanners open links.
func (m *mails) Routes() []plugins.Route {
	return []plugins.Route{
		{Method: http.MethodPost, Path: "/accounts/:id/validate/:key", Name: "account-validation", Plan: m.validate, OpenAPI: openAPI},
		{Method: http.MethodPost, Path: "/accounts/:id/reset-password", Name: "reset-password", Plan: m.askReset, OpenAPI: openAPI},
	}
}

// messageTo returns a message about an account with these data. Its key ends with the user's stamp.
func messageTo(address string, purpose accountmail.Purpose, name string, data canon.Value, r fsm.Reader) (accountmail.Message, error) {
	way := stamp.ConfirmLink
	if purpose == accountmail.Reset {
		way = stamp.ResetLink
	}
	noted, err := stamp.With(way, userOf(name), field(data, passwordField), r)
	return accountmail.Message{Purpose: purpose, To: address, User: userOf(name), Name: name, Stamp: noted}, err
}

// contextOf returns the placeholders in the data of a request.
func contextOf(o *accountmail.Policy, data canon.Value) (map[string]string, error) {
	given, _ := data.Get(accountmail.ContextField)
	return o.Context(given)
}

// storedContext returns the placeholders of an account, unless they are not allowed.
func storedContext(o *accountmail.Policy, data canon.Value) map[string]string {
	if values, err := contextOf(o, data); err == nil {
		return values
	}
	return nil
}

// askReset mails a key for a new password. The account can be named by its confirmed address. The work
// and the answer are the same if there is none.
func (m *mails) askReset(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	values, err := m.sentContext(r.Body)
	if err != nil {
		return nil, err
	}
	name := r.Params["id"]
	if err := m.mailPolicy.Allow(ctx, "", name); err != nil {
		return nil, err
	}
	l, err := accountmail.Evenly(ctx, r, func() (accountmail.Message, error) { return m.findReset(name, r.View) })
	if err != nil {
		return nil, err
	}
	if values != nil {
		l.Context = values
	}
	ops, err := m.mailPolicy.Post(r.View, r.Now, l)
	return &plugins.RoutePlan{Ops: ops, Response: plugins.RouteResponse{Status: http.StatusOK,
		Body: []byte(`{"message":"A temporary reset password has been sent by mail"}`)}}, err
}

// findReset returns the resetMessage for a name or a confirmed address.
func (m *mails) findReset(name string, r fsm.Reader) (accountmail.Message, error) {
	owner, err := profiles.Owner(mailer.Normal(name), r)
	name, failed := accountmail.AccountName(m.mailPolicy.Required, name, r)
	if err = errors.Join(err, failed); err != nil {
		return accountmail.Message{}, err
	}
	if own, ok := strings.CutPrefix(owner, userOf("")); ok {
		name = own
	} else if !validID(name) {
		name = ""
	}
	l, _, err := resetMessage(m.mailPolicy, name, r)
	return l, err
}

// sentContext returns the placeholders in a body, which may be empty.
func (m *mails) sentContext(body []byte) (map[string]string, error) {
	if len(body) == 0 {
		return nil, nil
	}
	value, err := canon.Canonical(body[:min(len(body), maxResetBytes)], canon.Limits{})
	if err != nil {
		return nil, accountmail.Invalid("", "JSON of at most 16 KiB is needed, or no body")
	}
	data, _ := canon.Value(value).Get("data")
	return contextOf(m.mailPolicy, data)
}

// resetMessage returns the message with the key for a new password, and the user. It has no
// recipient if there is no address that can be trusted with the account.
func resetMessage(o *accountmail.Policy, name string, r fsm.Reader) (accountmail.Message, profiles.Profile, error) {
	account, err := load(name, r)
	p, failed := profiles.Load(userOf(name), r)
	l, unknown := messageTo("", accountmail.Reset, name, account.Data, r)
	l.Context, l.Known = storedContext(o, account.Data), !profiles.Waits(account.Data)
	switch {
	case !account.Exists():
	case p.Email != "":
		l.To = p.Email
	case !o.Required || p.HadAddress:
	case profiles.Waits(account.Data): // nobody has used it yet, and its first mail may be lost
		l.To = cmp.Or(field(account.Data, pendingField), name)
	case cmp.Or(field(account.Data, emailField), name) == name: // as in Kinto, where the name is the address
		l.To = name
	}
	if p.Email == "" {
		l.To = mailer.Normal(l.To)
	}
	owner, unread := profiles.Owner(l.To, r)
	if p.Email == "" && (owner != "" || o.CheckAddress("", l.To) != nil) {
		l.To = ""
	}
	return l, p, errors.Join(err, failed, unknown, unread)
}

// resets reports whether a request sets a new password for an account and nothing else, with a key
// from a mail in place of the old one. No other request accepts the key of a reset.
func (a *Accounts) resets(r *plugins.ScopeRequest, name string) (bool, error) {
	sent, key, _ := plugins.Credentials(r.Authorization)
	data, _ := canon.Value(r.Patch).Get("data")
	if !a.mailPolicy.Mails || sent != r.ID && sent != name || canon.Value(r.Patch).Len() != 1 || data.Len() != 1 || field(data, passwordField) == "" {
		return false, nil
	}
	l, p, err := resetMessage(a.mailPolicy, name, r.View)
	if err != nil || l.To == "" {
		return false, err
	}
	if a.mailPolicy.Fits(key, l, r.Now) {
		return true, nil
	}
	// A stranger may have made the account, so the key that confirms its first address works too.
	l.Purpose = accountmail.Validate
	l.Stamp, err = stamp.Of(stamp.ConfirmLink, l.User, r.View)
	return !l.Known && p.Email == "" && a.mailPolicy.Fits(key, l, r.Now), err
}
