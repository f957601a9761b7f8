package openid

import (
	"context"
	"crypto/sha256"
	"errors"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// obtained has the digests of the tokens that logins here have got for a user. While nothing else proves
// which application a token was issued to, it is only accepted with its row, as in Kinto 26.6. The
// provider still decides how long a token lasts.
var obtained = plugins.NewTable[obtainedToken](plugins.TableOptions{Path: "/openid/{user}/tokens", Credentials: true, Cache: true})

type obtainedToken struct {
	// Vouched says that the provider proved the token to be ours at its login. It needs its row only
	// while that proof is out of reach, and it is revoked once introspection says that it is not active.
	Vouched bool `json:"vouched,omitempty"`
}

// maxObtained limits the rows of one user. Above it, his oldest token loses its row.
const maxObtained = 50

func (p *provider) obtainedAt(user string, key tokenKey) fsm.Path {
	// A row must not vouch for a token after the policy has got another client.
	return obtained.Of(p.prefix() + ":" + user).Child(plugins.Digest(string(key[:]) + p.issuer + " " + p.clientID))
}

// rowFor returns the operation that stores the row for the access token in an answer of the provider;
// nil: it needs none. An error means that the provider did not say whose the token is.
func (p *provider) rowFor(ctx context.Context, answer []byte) (*fsm.Op, error) {
	object, _ := canon.Canonical(answer, canon.Limits{})
	value, _ := canon.Value(object).Get("access_token")
	token, _ := value.String()
	if p.audience != "" || p.trustsAll() || !isToken(token) {
		return nil, nil
	}
	v, err := p.whose(ctx, token)
	switch {
	case errors.Is(err, errRefused): // it will be refused again, and the page may only want the ID token
		return nil, nil
	case err != nil:
		return nil, err
	}
	row, err := obtained.Put(p.obtainedAt(v.user, sha256.Sum256([]byte(token))), obtainedToken{Vouched: v.doubt == nil})
	return &row, err
}

// keep returns the operations that store a row of obtained, and delete the user's oldest.
func keep(r fsm.Reader, row fsm.Op) ([]fsm.Op, error) {
	list := row.Path.List()
	var others []string
	err := obtained.Scan(r, list, func(at fsm.Path, _ obtainedToken) bool {
		if at != row.Path {
			others = append(others, at.ID())
		}
		return true
	})
	ops := []fsm.Op{row}
	if surplus := len(others) + 1 - maxObtained; surplus > 0 {
		ops = append(ops, obtained.DeleteIn(list, others[:surplus]...))
	}
	return ops, err
}
