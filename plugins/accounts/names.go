package accounts

import (
	"errors"

	"quinto/fsm"
	"quinto/plugins/kit/reserved"
)

// Account names are principals: a new account gets everything that its name was granted, by the
// settings or by users who shared something with a deleted account of that name. So strangers
// cannot take these names, unless the settings allow it.

// Exists reports whether there is an account with this name. Errors come from r.
func Exists(r fsm.Reader, name string) (bool, error) {
	o, err := r.Get(root.Child(name))
	return err == nil && o.Exists(), err
}

// userOf returns the user id of an account.
func userOf(name string) string { return policyName + ":" + name }

// notFree says why strangers cannot have a name, or returns "" if they can. address says that the
// name is an address, which its user will have to confirm. Nobody can choose another address, so it is
// free again once an erasure has removed its rights.
func notFree(r fsm.Reader, privileged []string, name string, address bool) (string, error) {
	account := reserved.Name{Kind: kindName, Path: root.Child(name), Principal: userOf(name)}
	if why := account.InSettings(privileged); why != "" {
		return why + " Use quinto create-user.", nil
	}
	why, err := account.Deleted(r, "")
	if why == "" || !address || err != nil {
		return why, err
	}
	tombstone, err := r.Get(account.Path)
	erased, failed := reserved.Erased(account.Principal, tombstone.Revision, r)
	if erased {
		why = ""
	}
	return why, errors.Join(err, failed)
}
