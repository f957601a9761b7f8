package auth

import "quinto/fsm"

// Grant lets an API key reach an object and everything below it. It gives no permission: the key's
// user needs that too. It is stored, so its names never change.
type Grant struct {
	URI   fsm.Path `json:"uri"`
	Right string   `json:"right"` // "read", or "write", which includes it
}
