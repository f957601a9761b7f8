package stamp

import (
	"quinto/fsm"
	"quinto/plugins"
)

// SecondFactors has the authenticators for one-time codes. One gives no access by itself, and neither a
// lock nor a new stamp must end it: the password alone would then be enough, and a reset by mail would
// get around it.
var SecondFactors = plugins.NewTable[SecondFactor](plugins.TableOptions{Path: "/sessions/{user}/totp"})

// SecondFactor is a row of SecondFactors.
type SecondFactor struct {
	Secret   []byte        `json:"secret"`          // sealed
	Stamp    string        `json:"stamp,omitempty"` // while it is pending; as for a session
	Created  fsm.Timestamp `json:"created"`
	Step     int64         `json:"step"`     // of the last code that was accepted, counted since 1970
	Recovery []string      `json:"recovery"` // hashes of the unused recovery codes
	Failures int           `json:"failures"` // wrong codes in a row
	Failed   fsm.Timestamp `json:"failed"`   // the last of them
}

// DropSecondFactor returns the operations that turn a user's one-time codes off. Errors come from r.
func DropSecondFactor(user string, r fsm.Reader) ([]fsm.Op, error) {
	return SecondFactors.Clear(r, SecondFactors.Of(user))
}
