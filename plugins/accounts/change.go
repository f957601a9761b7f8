package accounts

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/accounts/accountmail"
	"quinto/plugins/kit/mailer"
	"quinto/plugins/kit/profiles"
	"quinto/plugins/kit/stamp"
)

// If the server sends mails, it owns these fields of an account.
const (
	emailField     = "email"
	pendingField   = "email_pending"
	validatedField = "validated"
)

// errNeedsPassword keeps somebody who has stolen a session from taking the account.
var errNeedsPassword = &plugins.Error{Status: http.StatusForbidden,
	Message: "A session cannot delete its account, or change its password, address or permissions: send the password itself, or a sudo session."}

// change is one write of an account.
type change struct {
	*Accounts
	*plugins.Change
	name  string
	admin bool
}

// BeforeCommit implements plugins.BeforeCommit. It guards names, passwords and addresses, and sends
// the mails about them.
func (a *Accounts) BeforeCommit(ctx context.Context, asked *plugins.Change) (err error) {
	if asked.Kind != kindName {
		return nil
	}
	own := asked.Scope == plugins.Scope{} // the server's
	c := &change{Accounts: a, Change: asked, name: asked.Path.ID(), admin: own || slices.ContainsFunc(a.admins, asked.Is)}
	// Permissions on the account outlast a lock for a moment: it is written before they are removed.
	switch locked, err := stamp.Locked(userOf(c.name), c.View); {
	case err != nil:
		return err
	case locked && c.Old != nil && !c.admin:
		return &plugins.Error{Status: http.StatusForbidden, Message: "This account is locked."}
	case c.Old != nil && c.BySession && !c.admin && c.needsPassword():
		return errNeedsPassword
	case c.New == nil:
		return nil
	case c.Old == nil:
		return c.create(ctx)
	}
	switch {
	case own || !a.mailPolicy.Mails:
	case c.Scope.As != "":
		err = c.reset()
	default:
		err = c.update(ctx)
	}
	if err != nil || !c.changes(passwordField) {
		return err
	}
	byOperator := !own && c.Scope.As == "" && c.admin && c.UserID != userOf(c.name)
	return c.add(newPassword(c.Old, c.New, passwordChange{byOperator: byOperator, mails: a.mailPolicy.Mails, keepPermissions: a.anyName && c.Scope.As == ""}, c.View))
}

func (c *change) needsPassword() bool {
	return c.New == nil || c.changes(passwordField) || !bytes.Equal(c.Old.ACL, c.New.ACL) || c.mailPolicy.Mails && c.changes(emailField)
}

func (c *change) changes(name string) bool { return field(c.Old.Data, name) != field(c.New.Data, name) }

// add adds operations to the transaction.
func (c *change) add(ops []fsm.Op, err error) error {
	for _, op := range ops {
		c.Also(op)
	}
	return err
}

// keep undoes what the request did to a field.
func (c *change) keep(name string) {
	c.New.Data = canon.Delete(c.New.Data, name)
	if c.Old == nil {
		return
	}
	if old, ok := canon.Value(c.Old.Data).Get(name); ok {
		c.New.Data = canon.Set(c.New.Data, name, old)
	}
}

// takeAddress restores the fields that the server owns, and returns the address in the request. It is
// "" for null. Administrators can set "validated".
func (c *change) takeAddress() (address string, given bool, err error) {
	value, given := canon.Value(c.New.Data).Get(emailField)
	address, isText := value.String()
	if given && !isText && value.Kind() != canon.Null {
		return "", true, accountmail.Invalid("data."+emailField, "A text or null is needed")
	}
	c.keep(emailField)
	c.keep(pendingField)
	if _, set := canon.Value(c.New.Data).Get(validatedField); !set || !c.admin {
		c.keep(validatedField)
	}
	return mailer.Normal(address), given, nil
}

// keepsAddress reports whether a request names the address that the account has, or null for none,
// and no pending one. That is how people withdraw an address that they have mistyped.
func keepsAddress(d *plugins.Draft) bool {
	_, named := canon.Value(d.Sent).Get(emailField)
	return named && field(d.Sent, pendingField) == "" && mailer.Normal(field(d.Sent, emailField)) == field(d.Old, emailField)
}

// create checks a new account. Only an administrator can create one with a reserved name.
func (c *change) create(ctx context.Context) error {
	if !c.anyName && !c.admin {
		why, err := notFree(c.View, c.settings.Principals, c.name, c.Scope.Blind)
		if err != nil {
			return err
		}
		if c.Discard = why != ""; c.Discard && !c.Scope.Blind {
			return &plugins.Error{Status: http.StatusForbidden, Message: why}
		}
	}
	if c.Scope.Blind {
		taken, err := Exists(c.View, c.name)
		if err != nil {
			return err
		}
		c.Discard = c.Discard || taken
	}
	if c.mailPolicy.Mails {
		if err := c.firstAddress(ctx); err != nil {
			return err
		}
	}
	if c.admin {
		return nil
	}
	if err := c.maySignUp(ctx); err != nil {
		return err
	}
	return c.signUps.Take(ctx, c.signUps.Address(plugins.Client(ctx)), c.name)
}

// firstAddress asks a new user to confirm the address.
func (c *change) firstAddress(ctx context.Context) error {
	address, _, err := c.takeAddress()
	if err != nil {
		return err
	}
	validated, _ := canon.Value(c.New.Data).Get(validatedField)
	if c.mailPolicy.Required && string(validated) != "true" {
		if strings.Contains(c.name, "@") { // others will take the name for the user's address
			if address != "" && !strings.EqualFold(address, c.name) {
				return accountmail.Invalid("data."+emailField, "The name is an address, so both must be the same")
			}
			address = c.name
		}
		// Whoever signs up with somebody else's address must not keep a way in.
		c.New.Data, c.New.ACL = canon.Set(c.New.Data, validatedField, canon.Value("false")), onlyOwner(c.name)
		return c.askToConfirm(ctx, address)
	}
	if name := mailer.Normal(c.name); address != "" || c.mailPolicy.CheckAddress("", name) == nil {
		return c.askToConfirm(ctx, cmp.Or(address, name))
	}
	return nil
}

func onlyOwner(name string) fsm.ACL { return stamp.OnlyOwner(userOf(name)) }

// askToConfirm makes an address the pending one, and mails a key to it.
func (c *change) askToConfirm(ctx context.Context, address string) error {
	if err := c.mailPolicy.CheckAddress("data."+emailField, address); err != nil {
		return err
	}
	c.New.Data = canon.Set(c.New.Data, pendingField, canon.AppendString(nil, address))
	l, err := c.confirmation(address)
	if err != nil {
		return err
	}
	if l.Context, err = contextOf(c.mailPolicy, c.New.Data); err == nil && !c.admin {
		err = c.mailPolicy.AllowTo(ctx, c.UserID, address)
	}
	if err != nil {
		return err
	}
	return c.add(c.mailPolicy.AskToConfirm(c.View, c.Now, l))
}

// confirmation returns the message for a pending address. If the name is taken by an account that
// waits for the same address, it has the key of that account: a stranger may have been first.
func (c *change) confirmation(address string) (accountmail.Message, error) {
	if !c.Discard {
		return messageTo(address, accountmail.Validate, c.name, c.New.Data, c.View)
	}
	first, err := load(c.name, c.View)
	purpose := accountmail.Exists
	if profiles.Waits(first.Data) && field(first.Data, pendingField) == address {
		purpose = accountmail.Validate
	}
	l, failed := messageTo(address, purpose, c.name, first.Data, c.View)
	return l, errors.Join(err, failed)
}

// notify sends a notice to the confirmed address.
func (c *change) notify(p *profiles.Profile, purpose accountmail.Purpose) error {
	return c.add(c.mailPolicy.Notify(c.View, c.Now, p, purpose, storedContext(c.mailPolicy, c.Old.Data)))
}

// update handles a new password and a new address.
func (c *change) update(ctx context.Context) error {
	p, err := profiles.Load(userOf(c.name), c.View)
	if err != nil {
		return err
	}
	withdrawn := field(c.New.Data, pendingField) == "" && !profiles.Waits(c.Old.Data)
	address, given, err := c.takeAddress()
	changed := address != mailer.Normal(field(c.Old.Data, emailField))
	if withdrawn {
		c.New.Data = canon.Delete(c.New.Data, pendingField)
	}
	if err == nil && c.changes(passwordField) {
		err = c.notify(&p, accountmail.Changed)
	}
	// An address from the time before the server sent mails is not confirmed yet.
	old := p.Email == "" && !c.BySession && field(c.Old.Data, pendingField) == "" && c.mailPolicy.CheckAddress("", address) == nil
	switch {
	case err != nil || !given || !changed && !old:
		return err
	case address != "" || c.mailPolicy.Required:
		if err := c.askToConfirm(ctx, address); err != nil {
			return err
		}
		return c.notify(&p, accountmail.Address)
	}
	c.New.Data = canon.Delete(canon.Delete(c.New.Data, emailField), pendingField)
	if err := c.notify(&p, accountmail.Address); err != nil {
		return err
	}
	return c.add(p.Save(""))
}

// reset completes a new password that was set with a key. The key proves the address.
func (c *change) reset() error {
	l, p, err := resetMessage(c.mailPolicy, c.name, c.View)
	if err != nil {
		return err
	}
	if !l.Known && p.Email == "" { // nobody has used the account, and a stranger may have written its data
		password, _ := canon.Value(c.New.Data).Get(passwordField)
		c.New.Data = canon.Set(canon.Value("{}"), passwordField, password)
	}
	c.New.Data = confirmed(c.New.Data, l.To)
	if err := c.add(p.Save(l.To)); err != nil {
		return err
	}
	return c.notify(&p, accountmail.Changed)
}

// confirmed returns the data of an account with a confirmed address.
func confirmed(data canon.Value, address string) canon.Value {
	data = canon.Set(canon.Delete(data, pendingField), emailField, canon.AppendString(nil, address))
	return canon.Set(data, validatedField, canon.Value("true"))
}
