package people

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/accounts/accountmail"
	"quinto/plugins/kit/mailer"
	"quinto/plugins/kit/profiles"
)

const (
	maxName     = 100 // characters
	maxKeyBytes = 4 << 10
)

var (
	errHasAccount = &plugins.Error{Status: http.StatusForbidden, Message: "You have an account: change its address, or delete it, at /accounts."}
	errBySession  = &plugins.Error{Status: http.StatusForbidden, Message: "A session cannot do this: send the user's own credentials."}
)

// public is what other users see of a person.
type public struct {
	ID   string          `json:"id"`
	Name string          `json:"name"`
	Key  json.RawMessage `json:"key,omitempty"`
}

// nameOf returns the name that a user has chosen, or the id without its prefix.
func nameOf(p *profiles.Profile) string {
	_, id, _ := strings.Cut(p.User, ":")
	return cmp.Or(p.Name, id)
}

// find answers with the one user who has exactly this id or address.
func (p *plugin) find(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	query, err := url.ParseQuery(r.Query)
	user, address := query.Get("id"), query.Get("email")
	if err != nil || (user == "") == (address == "") {
		return nil, &plugins.Error{Status: http.StatusBadRequest, Location: "querystring", Message: "Either id or email is needed"}
	}
	if err := p.searches.Take(ctx, r.UserID, r.Query); err != nil {
		return nil, err
	}
	found, err := accountmail.Evenly(ctx, r, func() ([]public, error) { return p.lookUp(r, user, address) })
	return answer(http.StatusOK, found), err
}

// lookUp returns the user with an id or an address, if the sender may know.
func (p *plugin) lookUp(r *plugins.RouteRequest, user, address string) (_ []public, err error) {
	if address != "" {
		if user, err = profiles.Owner(mailer.Normal(address), r.View); err != nil {
			return nil, err
		}
	}
	if name := strings.TrimPrefix(user, plugins.AccountPrefix); !strings.Contains(name, ":") {
		if name, err = accountmail.AccountName(p.mailPolicy.Required, name, r.View); err != nil {
			return nil, err
		}
		user = plugins.AccountPrefix + name
	}
	profile, err := profiles.ByDigest(plugins.Digest(user), r.View)
	account, failed := plugins.Account(r.View, user)
	exists := profile.User != ""
	if profile.User = user; strings.HasPrefix(user, plugins.AccountPrefix) {
		exists = account.Exists() && !(p.mailPolicy.Required && profiles.Waits(account.Data))
	}
	// An id can be an address.
	secret := (address != "" || strings.Contains(user, "@")) && !profile.Findable
	found := []public{}
	if exists && !secret || user == r.UserID {
		found = append(found, public{user, nameOf(&profile), profile.Key})
	}
	return found, errors.Join(err, failed)
}

// show answers with the sender's profile.
func (p *plugin) show(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	profile, err := profiles.Load(r.UserID, r.View)
	if err != nil {
		return nil, err
	}
	return p.profile(r, profile)
}

func (p *plugin) profile(r *plugins.RouteRequest, profile profiles.Profile, ops ...fsm.Op) (*plugins.RoutePlan, error) {
	account, err := plugins.Account(r.View, r.UserID)
	if pending, ok := canon.Value(account.Data).Get("email_pending"); ok && p.mailPolicy.Mails {
		profile.Pending, _ = pending.String()
	}
	profile.Name = nameOf(&profile)
	return answer(http.StatusOK, profile, ops...), err
}

// publish changes the fields of the sender's profile that the request has.
func (p *plugin) publish(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	data, err := readData(r, "name", "findable", "key", "email", accountmail.ContextField)
	if err != nil {
		return nil, err
	}
	profile, err := profiles.Load(r.UserID, r.View)
	if err == nil {
		err = setFields(&profile, data)
	}
	if err != nil {
		return nil, err
	}
	var mails []fsm.Op
	address := profile.Email
	if sent, ok := data["email"]; ok {
		if mails, err = p.changeAddress(ctx, r, &profile, data); err != nil {
			return nil, err
		}
		if sent.Kind() == canon.Null {
			address = ""
		}
	}
	ops, err := profile.Save(address)
	if err != nil {
		return nil, err
	}
	return p.profile(r, profile, append(ops, mails...)...)
}

// setFields sets what a user can publish without a mail.
func setFields(p *profiles.Profile, data map[string]canon.Value) error {
	if v, ok := data["name"]; ok {
		p.Name, ok = v.String()
		if !ok && v.Kind() != canon.Null || utf8.RuneCountInString(p.Name) > maxName || strings.ContainsFunc(p.Name, unicode.IsControl) {
			return accountmail.Invalid("data.name", fmt.Sprintf("One line of up to %d characters is needed", maxName))
		}
	}
	if v, ok := data["findable"]; ok {
		if p.Findable, ok = v.Bool(); !ok {
			return accountmail.Invalid("data.findable", "true or false is needed")
		}
	}
	key := data["key"]
	_, private := key.Get("d") // RFC 7518, 6.2.2 and 6.3.2
	_, symmetric := key.Get("k")
	switch {
	case key.Kind() == canon.Missing:
	case key.Kind() == canon.Null:
		p.Key = nil
	case key.Kind() != canon.Object || len(key) > maxKeyBytes || private || symmetric || tooDeep(key):
		return accountmail.Invalid("data.key", fmt.Sprintf("A public JSON Web Key of up to %d bytes is needed", maxKeyBytes))
	default:
		p.Key = json.RawMessage(key)
	}
	return nil
}

// tooDeep reports whether a value is nested more deeply than any key.
func tooDeep(key canon.Value) bool {
	_, err := canon.Canonical(key, canon.Limits{Depth: 4})
	return err != nil
}

// needsCredentials refuses sessions, and users who have to use their account instead.
func needsCredentials(r *plugins.RouteRequest) error {
	switch {
	case strings.HasPrefix(r.UserID, plugins.AccountPrefix):
		return errHasAccount
	case r.BySession:
		return errBySession
	}
	return nil
}

// changeAddress sets the pending address of a user without an account, and returns the mails.
func (p *plugin) changeAddress(ctx context.Context, r *plugins.RouteRequest, profile *profiles.Profile, data map[string]canon.Value) ([]fsm.Op, error) {
	if err := needsCredentials(r); err != nil {
		return nil, err
	}
	if profile.Pending = addressIn(data); profile.Pending == profile.Email && profile.Email != "" {
		profile.Pending = ""
		return nil, nil
	}
	notice, err := p.mailPolicy.Notify(r.View, r.Now, profile, accountmail.Address, nil)
	if err != nil || data["email"].Kind() == canon.Null {
		return notice, err
	}
	l := accountmail.ToProfile(profile)
	if err := p.prepare(ctx, r, &l, data); err != nil {
		return nil, err
	}
	ops, err := p.mailPolicy.AskToConfirm(r.View, r.Now, l)
	return append(notice, ops...), err
}

// addressIn returns the address in the data of a request, or "".
func addressIn(data map[string]canon.Value) string {
	text, _ := data["email"].String()
	return mailer.Normal(text)
}

// prepare checks that the sender may have a message sent, and adds the placeholders in data.
func (p *plugin) prepare(ctx context.Context, r *plugins.RouteRequest, l *accountmail.Message, data map[string]canon.Value) (err error) {
	if err := p.mailPolicy.CheckAddress("data.email", l.To); err != nil {
		return err
	}
	if l.Context, err = p.mailPolicy.Context(data[accountmail.ContextField]); err != nil {
		return err
	}
	return p.mailPolicy.AllowTo(ctx, r.UserID, l.To)
}

// erase deletes the data of a user without an account.
func erase(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if err := needsCredentials(r); err != nil {
		return nil, err
	}
	done, err := r.As(r.UserID).Erase()
	status := http.StatusOK
	if !done {
		status = http.StatusAccepted
	}
	return answer(status, map[string]any{"principal": r.UserID, "deleted": done}), err
}
