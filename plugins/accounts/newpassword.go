package accounts

import (
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/accounts/accountmail"
	"quinto/plugins/kit/profiles"
)

// passwordChange says how an account gets a new password.
type passwordChange struct {
	byOperator      bool // an administrator or create-user, for somebody else
	mails           bool // the server owns the addresses in the data
	keepPermissions bool // as in Kinto
}

// newPassword completes each change of a password: by the user, a reset, an administrator and
// create-user. All that has noted the user's stamp ends by itself. This removes the rest of what a
// thief of the old password can have left: credentials in the tables of plugins, permissions on the
// account, and an address that waits. An operator cannot tell whose the confirmed address is, so that
// goes too. It edits now, and returns more operations.
func newPassword(old, now *fsm.Object, how passwordChange, r fsm.Reader) ([]fsm.Op, error) {
	name := now.Path.ID()
	if !how.keepPermissions {
		now.ACL = onlyOwner(name)
	}
	if how.mails && !profiles.Waits(now.Data) && field(now.Data, pendingField) == field(old.Data, pendingField) {
		now.Data = canon.Delete(now.Data, pendingField)
	}
	ops, err := plugins.DeleteCredentials(r, userOf(name))
	if err != nil || !how.byOperator {
		return ops, err
	}
	p, err := profiles.Load(userOf(name), r)
	switch {
	case err != nil:
		return nil, err
	case p.Email != "":
		now.Data = canon.Delete(now.Data, emailField)
	case field(old.Data, emailField) != "" && field(now.Data, emailField) == "": // from before the server sent mails
		p.HadAddress = true
	default:
		return ops, nil
	}
	profile, err := p.Save("")
	return append(ops, profile...), err
}

var _ plugins.Announcer = (*mails)(nil)

// NewAPIKey implements plugins.Announcer.
func (m *mails) NewAPIKey(r *plugins.RouteRequest) ([]fsm.Op, error) {
	return m.announce(r, accountmail.APIKey)
}

// NewPasskey implements plugins.Announcer.
func (m *mails) NewPasskey(r *plugins.RouteRequest) ([]fsm.Op, error) {
	return m.announce(r, accountmail.Passkey)
}

// ChangedCodes implements plugins.Announcer.
func (m *mails) ChangedCodes(r *plugins.RouteRequest) ([]fsm.Op, error) {
	return m.announce(r, accountmail.Codes)
}

func (m *mails) announce(r *plugins.RouteRequest, purpose accountmail.Purpose) ([]fsm.Op, error) {
	p, err := profiles.Load(r.UserID, r.View)
	if err != nil {
		return nil, err
	}
	return m.mailPolicy.Notify(r.View, r.Now, &p, purpose, nil)
}
