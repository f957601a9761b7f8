package auth

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"strings"
	"sync"

	"quinto/fsm"
	"quinto/plugins"
)

// Basic is Kinto's BasicAuthAuthenticationPolicy. Everybody who sends a user name is a user. The
// user id is an HMAC of the name and the password.
type Basic struct {
	name string
	macs sync.Pool // of hash.Hash: reusing one takes half as long as making it
}

var _ plugins.Authenticator = (*Basic)(nil)

// NewBasic returns a policy with this name. secret is the key of the HMAC (userid_hmac_secret).
func NewBasic(name, secret string) *Basic {
	return &Basic{name: strings.ToLower(name), macs: sync.Pool{New: func() any { return hmac.New(sha256.New, []byte(secret)) }}}
}

// Name implements plugins.Authenticator.
func (b *Basic) Name() string { return b.name }

// Security implements plugins.Authenticator.
func (b *Basic) Security() string { return `{"type":"basic"}` }

// Challenge implements plugins.Authenticator.
func (b *Basic) Challenge() string { return `Basic realm="Realm"` }

// Authenticate implements plugins.Authenticator.
func (b *Basic) Authenticate(_ context.Context, authorization string, _ fsm.Reader) (string, bool, error) {
	user, password, ok := plugins.Credentials(authorization)
	if !ok || user == "" {
		return "", false, nil
	}
	mac := b.macs.Get().(hash.Hash) // the pool has nothing else
	defer b.macs.Put(mac)
	mac.Reset()
	mac.Write([]byte(user + ":" + password))
	var sum [sha256.Size]byte
	return hex.EncodeToString(mac.Sum(sum[:0])), true, nil
}
