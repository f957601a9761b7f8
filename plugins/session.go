package plugins

import (
	"time"

	"quinto/fsm"
)

// LocalAdministrator is the user of commands on the node's machine, and of whoever opens the link
// of `quinto admin`. Only somebody who can read and replace the node's files can be this user, so
// no permission is refused. No authentication policy can be called "quinto".
const LocalAdministrator = "quinto:admin"

// SecurityStamper is an Authenticator whose credentials can change. All sessions of a user then
// end.
type SecurityStamper interface {
	// SecurityStamp returns a text that changes together with the user's credentials, such as the hash
	// of a password. It is "" if there is no such user. userID is without the prefix.
	SecurityStamp(userID string, r fsm.Reader) (string, error)
}

// SessionLimiter is an Authenticator whose users can lose their access on another server, which does
// not tell this one. Their sessions and API keys are therefore shorter.
type SessionLimiter interface {
	// SessionLifetime returns how long they last at most.
	SessionLifetime() time.Duration
}

// Announcer is a RouteProvider that tells the sender of a request of new credentials, in case it was
// a thief who made them. Each method returns the operations that send the notice.
type Announcer interface {
	// NewAPIKey is about an API key.
	NewAPIKey(r *RouteRequest) ([]fsm.Op, error)
	// NewPasskey is about a passkey.
	NewPasskey(r *RouteRequest) ([]fsm.Op, error)
	// ChangedCodes is about one-time codes that were turned on or off.
	ChangedCodes(r *RouteRequest) ([]fsm.Op, error)
}
