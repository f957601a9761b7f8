package stamp

import (
	"bytes"
	"errors"
	"slices"

	"quinto/fsm"
	"quinto/plugins"
)

// Locks has a row for each user whose access an operator has ended, by the Digest of the user. The rows
// outlive the account and an erasure: otherwise those would undo a lock.
var Locks = plugins.NewTable[Lock](plugins.TableOptions{Path: "/people/all/locks", Export: true})

// Lock is a row of Locks.
type Lock struct {
	User      string        `json:"user,omitempty"` // only while the user is locked out
	Locked    bool          `json:"locked"`
	NotBefore fsm.Timestamp `json:"not_before"` // ms; it rises each time
}

func rowOf(user string) fsm.Path { return Locks.List().Child(plugins.Digest(user)) }

func read(user string, r fsm.Reader) (Lock, error) {
	l, _, err := Locks.Get(r, rowOf(user))
	return l, err
}

// peek is read for each request: it costs one look into a map while Locks is empty. A write then does
// not depend on the result, unless it compares the list.
func peek(user string, r fsm.Reader) (Lock, error) {
	if l, err := r.List(Locks.List()); err != nil || l.Count == 0 {
		return Lock{}, err
	}
	return read(user, r)
}

// Locked reports whether a user is locked out.
func Locked(user string, r fsm.Reader) (bool, error) {
	l, err := peek(user, r)
	return l.Locked, err
}

// All returns the users who are locked out, the latest first.
func All(r fsm.Reader) (all []Lock, err error) {
	err = Locks.Scan(r, Locks.List(), func(_ fsm.Path, l Lock) bool {
		if l.Locked {
			all = append(all, l)
		}
		return true
	})
	slices.Reverse(all)
	return all, err
}

// End returns the operations that give a user a new stamp, and leave only the user in the
// permissions of the account. With lock, the user cannot sign in until Unlock. Without it, a lock
// stays as it is.
func End(user string, lock bool, now fsm.Timestamp, r fsm.Reader) ([]fsm.Op, error) {
	l, err := read(user, r)
	account, failed := plugins.Account(r, user)
	if err = errors.Join(err, failed); err != nil {
		return nil, err
	}
	l.Locked, l.NotBefore = l.Locked || lock, max(now, l.NotBefore+1)
	ops, err := l.store(user)
	if acl := OnlyOwner(user); account.Exists() && !bytes.Equal(account.ACL, acl) {
		ops = append(ops, fsm.Op{Type: fsm.OpPut, Path: account.Path, Data: account.Data, ACL: acl})
	}
	return ops, err
}

// Unlock returns the operations that let a user sign in again; none: the user is not locked out. What
// the lock has ended stays ended, and so does a token that another server has issued meanwhile.
func Unlock(user string, now fsm.Timestamp, r fsm.Reader) ([]fsm.Op, error) {
	l, err := read(user, r)
	if err != nil || !l.Locked {
		return nil, err
	}
	return Lock{NotBefore: max(now, l.NotBefore+1)}.store(user)
}

func (l Lock) store(user string) ([]fsm.Op, error) {
	if l.Locked {
		l.User = user
	}
	op, err := Locks.Put(rowOf(user), l)
	return []fsm.Op{op}, err
}

// OnlyOwner returns the permissions of an account that only its user may read and write.
func OnlyOwner(user string) fsm.ACL { return fsm.NewACL(map[string][]string{"write": {user}}) }
