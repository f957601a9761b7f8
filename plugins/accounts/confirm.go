package accounts

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/accounts/accountmail"
	"quinto/plugins/kit/profiles"
)

// A key proves the mailbox, and credentials prove the user. Anybody can enter somebody else's address,
// so the two can be different people. That is why one request must have both.

// errWrongKey is Kinto's answer, whatever is wrong with a key.
var errWrongKey = &plugins.Error{Status: http.StatusForbidden, Message: "Account ID and activation key do not match"}

// readKeyAlone returns who can confirm the address of an account with the key alone, as the clients of
// Kinto 19 do. By default that is only possible where no stranger can have signed up.
func readKeyAlone(s *plugins.Settings) (func(context.Context) bool, error) {
	if s.Text(confirmSetting, "") == "" && s.Local {
		return fromHere, nil
	}
	needs, err := s.Flag(confirmSetting, true)
	return func(context.Context) bool { return !needs }, err
}

// validate confirms the pending address of an account, or of a user of another policy.
func (m *mails) validate(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if digest, ok := strings.CutPrefix(r.Params["id"], accountmail.ProfilePrefix); ok && profiles.IsDigest(digest) {
		return m.validateProfile(ctx, r, digest)
	}
	name, err := accountmail.AccountName(m.mailPolicy.Required, r.Params["id"], r.View)
	if err != nil {
		return nil, err
	}
	account, err := load(name, r.View)
	p, failed := profiles.Load(userOf(name), r.View)
	l, unread := messageTo(field(account.Data, pendingField), accountmail.Validate, name, account.Data, r.View)
	if err = errors.Join(err, failed, unread); err != nil {
		return nil, err
	}
	l.Context = storedContext(m.mailPolicy, account.Data)
	out, err := m.confirm(ctx, r, &p, l, account.Data)
	if err != nil {
		return nil, err
	}
	out.Response.Body = canon.Set(confirmed(canon.Value("{}"), l.To), "id", canon.AppendString(nil, name))
	return out, r.As(p.User).Update(&account, confirmed(account.Data, l.To), account.ACL)
}

func (m *mails) validateProfile(ctx context.Context, r *plugins.RouteRequest, digest string) (*plugins.RoutePlan, error) {
	p, err := profiles.ByDigest(digest, r.View)
	if err != nil {
		return nil, err
	}
	out, err := m.confirm(ctx, r, &p, accountmail.ToProfile(&p), nil)
	if err == nil {
		out.Response.Body, err = json.Marshal(map[string]any{"id": p.User, emailField: p.Email, validatedField: true})
	}
	return out, err
}

// confirm gives p the address of a message, if the request has its key and comes from p. account
// has the data of p's account, if there is one.
func (m *mails) confirm(ctx context.Context, r *plugins.RouteRequest, p *profiles.Profile, l accountmail.Message, account canon.Value) (*plugins.RoutePlan, error) {
	if !m.mailPolicy.Fits(r.Params["key"], l, r.Now) || l.To == "" {
		return nil, errWrongKey
	}
	if err := m.checkSender(ctx, r, &l, account); err != nil {
		return nil, err
	}
	owner, err := profiles.Owner(l.To, r.View)
	if err != nil {
		return nil, err
	}
	if owner != "" && owner != p.User {
		return nil, errWrongKey
	}
	purpose := accountmail.Changed
	if p.Pending = ""; p.Email == "" {
		purpose = accountmail.Validated
	}
	ops, err := p.Save(l.To)
	notice, failed := m.mailPolicy.Notify(r.View, r.Now, p, purpose, l.Context)
	return &plugins.RoutePlan{Ops: append(ops, notice...), Response: plugins.RouteResponse{Status: http.StatusOK}}, errors.Join(err, failed)
}

// checkSender refuses a request that does not come from the user of a message.
func (m *mails) checkSender(ctx context.Context, r *plugins.RouteRequest, l *accountmail.Message, account canon.Value) error {
	// Wrong credentials are always refused: that is how a client learns that a stranger was first.
	if r.UserID == l.User || account != nil && r.Header["authorization"] == "" && m.keyAlone(ctx) {
		return nil
	}
	refusal := &plugins.Error{Status: http.StatusUnauthorized, Message: "Send the key with the password or a session of the user that the mail names."}
	if r.UserID != "" {
		refusal.Status = http.StatusForbidden
	}
	if !m.mailPolicy.Required || !profiles.Waits(account) {
		return refusal
	}
	// No policy takes the password of an account that waits.
	sent, password, _ := plugins.Credentials(r.Header["authorization"])
	if name, err := accountmail.AccountName(true, sent, r.View); err != nil {
		return err
	} else if name == l.Name {
		if right, err := m.verifier.check(ctx, name, field(account, passwordField), password); right || err != nil {
			return err
		}
	}
	refusal.Status = http.StatusUnauthorized
	refusal.Message += " If you do not know it, set a new one with this key, as in a reset."
	return refusal
}

// check reports whether a password matches a hash. The error is a *plugins.Deferred until that is
// known.
func (v *verifier) check(ctx context.Context, user, hash, password string) (bool, error) {
	p := v.pairOf(user, hash, password)
	if match, known := v.known(ctx, p); known {
		return match, nil
	}
	return false, &plugins.Deferred{Work: func(ctx context.Context) error { return v.verify(ctx, p, user, hash, password) }}
}
