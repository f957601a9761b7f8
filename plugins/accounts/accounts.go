// Package accounts is Kinto's built-in plugin of the same name. It stores users with names and
// passwords as objects under /accounts (conformance row 6.3), and has the policy that
// authenticates them. If the server sends mails, it also confirms addresses and resets passwords.
//
// The API of this package is not stable.
package accounts

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/accounts/accountmail"
	"quinto/plugins/kit/rate"
)

const (
	moduleName = "kinto.plugins.accounts"
	policyName = plugins.AccountKind
	// root is the list of all accounts.
	root = plugins.Accounts

	kindName      = plugins.AccountKind
	passwordField = "password"
	maxNameBytes  = 512
)

// policyClasses are the names that Kinto's configuration files use for the policy.
var policyClasses = []string{
	moduleName + ".AccountsPolicy",
	moduleName + ".AccountsAuthenticationPolicy",
	moduleName + ".authentication.AccountsAuthenticationPolicy",
}

func init() {
	plugins.Register(plugins.Module{Name: moduleName, New: func() any { return new(Accounts) }, Settings: declared, Exposure: exposure})
	for _, class := range policyClasses {
		plugins.Register(plugins.Module{Name: class, Policy: true, New: func() any { return new(Policy) }})
	}
}

// Accounts is the list of accounts.
type Accounts struct {
	settings   plugins.Settings
	admins     []string // account_write_principals, and the administrators of all data
	hide       bool
	anyName    bool // anybody can take any free name
	mailPolicy *accountmail.Policy
	signUps    *rate.Limit
	policy     PasswordPolicy
	examples   examples
}

var (
	_ plugins.Provisioner        = (*Accounts)(nil)
	_ plugins.KindProvider       = (*Accounts)(nil)
	_ plugins.CapabilityProvider = (*Accounts)(nil)
	_ plugins.CommandProvider    = (*Accounts)(nil)
	_ plugins.BeforeCommit       = (*Accounts)(nil)
)

// Provision reads the settings.
func (a *Accounts) Provision(_ context.Context, s plugins.Settings) (err error) {
	a.settings, a.admins = s, append(s.List("account_write_principals"), s.Admins()...)
	if a.mailPolicy, err = accountmail.Open(&s); err != nil {
		return err
	}
	if a.signUps, err = rate.Open(&s, signUpRate); err != nil {
		return err
	}
	if a.policy, err = NewPasswordPolicy(&s); err != nil {
		return err
	}
	if a.anyName, err = s.AsKinto(); err == nil {
		a.hide, err = s.Flag("quinto.hide_password_hashes", false)
	}
	if err != nil {
		return err
	}
	return a.checkSettings()
}

// checkSettings applies Kinto's rules about settings that would lock everybody out or let the wrong
// policy decide.
func (a *Accounts) checkSettings() error {
	policies := a.settings.List("multiauth.policies")
	own := ""
	for _, name := range append(slices.Clone(policies), policyName, "accounts") {
		if slices.Contains(policyClasses, a.settings.Text("multiauth.policy."+name+".use", "")) {
			own = name
		}
	}
	if own == "" {
		return fmt.Errorf("Account policy missing: add one to multiauth.policies, and set multiauth.policy.NAME.use = %s", policyClasses[0]) //nolint:staticcheck // Kinto's words
	}
	first, behind := slices.Index(policies, "basicauth"), slices.Index(policies, own)
	if first >= 0 && behind > first {
		return fmt.Errorf("basicauth must not come before %s in multiauth.policies", own)
	}
	var helpless []string
	for _, principal := range a.settings.List("account_create_principals") {
		if principal != plugins.Everyone && !slices.Contains(a.admins, principal) {
			helpless = append(helpless, principal)
		}
	}
	if len(helpless) > 0 {
		return fmt.Errorf("account_create_principals has %s, which could only create their own account: add them to account_write_principals",
			strings.Join(helpless, ", "))
	}
	return nil
}

// Capabilities implements plugins.CapabilityProvider, with Kinto's texts.
func (a *Accounts) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "accounts", Body: `{"description":"Manage user accounts.",` +
		`"url":"https://kinto.readthedocs.io/en/latest/api/1.x/accounts.html","validation_enabled":` + strconv.FormatBool(a.mailPolicy.Required) + "}"}}
}

//go:embed openapi.yaml
var openAPI string

// Kinds implements plugins.KindProvider.
func (a *Accounts) Kinds() []plugins.Kind {
	kind := plugins.Kind{Name: kindName, Plural: "accounts", Permissions: []string{"read", "write"}, ValidID: validID,
		OpenAPI:   openAPI,
		NeedsData: true, Check: check, Scope: a.scope, Complete: a.complete, User: userOf, Exposure: a.examples.exposure}
	kind.KeepTombstones = !a.anyName // they tell which names were used before
	kind.Credentials = []string{passwordField, emailField, pendingField, validatedField}
	if !a.mailPolicy.Required {
		kind.ValidID = kintoID
	}
	if a.hide {
		kind.Hidden = []string{passwordField}
	}
	return []plugins.Kind{kind}
}

// validID is kintoID, but an address can also have apostrophes.
func validID(id string) bool {
	if local, domain, ok := strings.Cut(id, "@"); ok && strings.Contains(local, "'") {
		id = strings.ReplaceAll(local, "'", "-") + "@" + domain
	}
	return kintoID(id)
}

// kintoID is Kinto's ^[a-zA-Z0-9][+.@a-zA-Z0-9_-]*$.
func kintoID(id string) bool {
	if id == "" || len(id) > maxNameBytes {
		return false
	}
	for i := 0; i < len(id); i++ {
		c := id[i]
		alnum := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		if !alnum && (i == 0 || !strings.ContainsRune("+.@_-", rune(c))) {
			return false
		}
	}
	return true
}

// check refuses a password that is not a string, with Kinto's message.
func check(data []byte) ([]byte, []plugins.FieldError) {
	password, _ := canon.Value(data).Get(passwordField)
	if text, ok := password.String(); ok && text != "" {
		return data, nil
	}
	fieldError := plugins.FieldError{Name: passwordField, Description: "Required"}
	if !canon.Falsy(password) {
		fieldError.Description = canon.Python(password) + " is not a string: {'password': ''}"
	}
	return data, []plugins.FieldError{fieldError}
}

// scope isolates the accounts of users as Kinto does: an admin reaches all accounts, another
// user only their own, and an anonymous client only the one that the request names.
func (a *Accounts) scope(r *plugins.ScopeRequest) (plugins.Scope, error) {
	name, err := accountmail.AccountName(a.mailPolicy.Required, r.ID, r.View)
	if err != nil {
		return plugins.Scope{}, err
	}
	if resets, err := a.resets(r, name); resets || err != nil {
		return plugins.Scope{ID: name, Means: name, As: userOf(name)}, err
	}
	admin := slices.ContainsFunc(a.admins, r.Is)
	if !admin && r.UserID != "" {
		_, own, _ := strings.Cut(r.UserID, ":")
		return plugins.Scope{ID: own, Means: name}, nil
	}
	if !r.Named && r.Method == http.MethodPost {
		return plugins.Scope{}, &plugins.Error{Status: http.StatusBadRequest, Location: "body", Name: "data.id", Message: "data.id in body: Required"}
	}
	if !r.Named && !admin {
		return plugins.Scope{}, &plugins.Error{Status: http.StatusUnauthorized, Errno: errnoUndefined, Title: "Cannot read accounts."}
	}
	// That a name is taken must not be told if the name is an address.
	blind := a.mailPolicy.Required && !admin && strings.Contains(r.ID, "@") && (r.Method == http.MethodPut || r.Method == http.MethodPost)
	if blind {
		name = accountmail.Fold(r.ID)
	}
	// An account that is created by an admin or an anonymous client belongs to its user.
	return plugins.Scope{All: admin, ID: name, Means: name, Principal: userOf(name), Blind: blind}, nil
}

// errnoUndefined is Kinto's errno for an error that has none of its own.
const errnoUndefined = 999

// complete refuses an account for somebody else, and replaces a password with its hash.
func (a *Accounts) complete(ctx context.Context, d *plugins.Draft) ([]byte, error) {
	refuse := func(name, why string) error {
		return &plugins.Error{Status: http.StatusBadRequest, Location: "body", Name: name, Message: why}
	}
	switch {
	case d.ID == "":
		return nil, refuse("data.id", "Accounts must have an ID.")
	case !d.Scope.All && d.ID != d.Scope.ID:
		return nil, refuse("data.id", "Username and account ID do not match.")
	}
	if a.mailPolicy.Mails && keepsAddress(d) {
		d.New = canon.Delete(d.New, pendingField)
	}
	value, _ := canon.Value(d.New).Get(passwordField)
	if d.Sent != nil {
		if _, sent := canon.Value(d.Sent).Get(passwordField); !sent {
			return d.New, nil
		}
	}
	if old, _ := canon.Value(d.Old).Get(passwordField); canon.Equal(old, value) {
		return d.New, nil // the stored hash: the client writes back what it has read
	}
	password, _ := value.String()
	if !a.anyName && hashForm.MatchString(password) { // of another account, or from before a change
		return nil, refuse("data."+passwordField, "This is the hash of a password: leave it out, or send a password")
	}
	if why := a.policy.Check(password); why != "" {
		return nil, refuse("data."+passwordField, why)
	}
	hash, err := a.hash(ctx, wanted{d.ID, password})
	if err != nil {
		return nil, err
	}
	return canon.Set(d.New, passwordField, canon.AppendString(nil, hash)), nil
}

// wanted identifies a hash among what a request remembers. Two accounts in one batch get
// different hashes, even for the same password.
type wanted struct{ id, password string }

// hash returns the hash that this request uses for an account. If there is none yet, the error
// is a *plugins.Deferred that makes it outside the decision.
func (a *Accounts) hash(ctx context.Context, w wanted) (string, error) {
	if hash, made := plugins.Recall(ctx, w); made {
		if text, ok := hash.(string); ok {
			return text, nil
		}
	}
	return "", &plugins.Deferred{Work: func(ctx context.Context) error {
		var hash string
		var failed error
		err := inTurn(ctx, w.id, false, func() { hash, failed = hashPassword(w.password) })
		if err = errors.Join(err, failed); err == nil {
			plugins.Remember(ctx, w, hash)
		}
		return err
	}}
}
