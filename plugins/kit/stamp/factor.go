package stamp

import (
	"crypto/sha256"
	"encoding/hex"

	"quinto/fsm"
)

// SecondFactor returns the list with a user's authenticator for one-time codes, beside the sessions.
// It gives no access by itself, and a new stamp must not end it: the password alone would then be
// enough.
func SecondFactor(user string) fsm.Path {
	sum := sha256.Sum256([]byte(user))
	return fsm.Path("/sessions").Child(hex.EncodeToString(sum[:digestBytes])).Child("totp")
}

// DropSecondFactor returns the operations that empty that list. Errors come from r.
func DropSecondFactor(user string, r fsm.Reader) ([]fsm.Op, error) {
	op := fsm.Op{Type: fsm.OpDropSystemRows, Path: SecondFactor(user)}
	err := r.Scan(op.Path, fsm.ScanOptions{}, func(o *fsm.Object) bool {
		op.Members = append(op.Members, o.Path.ID())
		return true
	})
	if len(op.Members) == 0 {
		return nil, err
	}
	return []fsm.Op{op}, err
}
