package accounts

import (
	"errors"
	"fmt"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/accounts/accountmail"
	"quinto/plugins/kit/stamp"
)

// checkSpelling refuses a name under which another account signs in. A second account would hide the
// first one, and leave it the old password.
func checkSpelling(s *plugins.Settings, r fsm.Reader, name string) error {
	addresses, err := s.Flag(accountmail.RequiredSetting, false)
	meant, failed := accountmail.AccountName(addresses, name, r)
	if err = errors.Join(err, failed); err != nil || meant == name {
		return err
	}
	exists, err := Exists(r, meant)
	if exists {
		err = fmt.Errorf("%s is another spelling of the account %s: use that name", name, meant)
	}
	return err
}

// upsert returns the operations with which `create-user` creates or replaces an account. As in Kinto,
// all data of an existing account except the password is lost. So are its one-time codes. Errors come
// from r.
func upsert(r fsm.Reader, name, hash string) ([]fsm.Op, error) {
	old, err := r.Get(root.Child(name))
	if err != nil {
		return nil, err
	}
	now := fsm.Object{Path: root.Child(name), Data: canon.Set(canon.Value("{}"), passwordField, canon.AppendString(nil, hash))}
	ops, err := newPassword(&old, &now, passwordChange{byOperator: true}, r)
	codes, failed := stamp.DropSecondFactor(userOf(name), r)
	return append(append(ops, codes...), fsm.Op{Type: fsm.OpPut, Path: now.Path, Data: now.Data, ACL: now.ACL}), errors.Join(err, failed)
}
