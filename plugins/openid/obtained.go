package openid

import (
	"context"
	"crypto/sha256"
	"errors"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// obtained has the digests of the tokens that logins here have got for a user, if nothing else proves
// which application they were issued to. Such a token is only accepted with its row, as in Kinto
// 26.6. The provider still decides how long it lasts.
var obtained = plugins.NewTable[struct{}](plugins.TableOptions{Path: "/openid/{user}/tokens", Credentials: true, Cache: true})

// maxObtained limits the rows of one user. Above it, his oldest token is refused.
const maxObtained = 50

func (p *provider) obtainedAt(user string, key tokenKey) fsm.Path {
	// A row must not vouch for a token after the policy has got another client.
	return obtained.Of(p.prefix() + ":" + user).Child(plugins.Digest(string(key[:]) + p.issuer + " " + p.clientID))
}

// rowFor returns the row that the access token in an answer of the provider needs; "": none. An
// error means that the provider did not say whose the token is.
func (p *provider) rowFor(ctx context.Context, answer []byte) (fsm.Path, error) {
	object, _ := canon.Canonical(answer, canon.Limits{})
	value, _ := canon.Value(object).Get("access_token")
	token, _ := value.String()
	if p.audience != "" || p.trustsAll() || !isToken(token) {
		return "", nil
	}
	v, err := p.whose(ctx, token)
	switch {
	case errors.Is(err, errRefused): // it will be refused again, and the page may only want the ID token
		return "", nil
	case err != nil || v.doubt == nil:
		return "", err
	case errors.Is(v.doubt, errOutage): // with a row, introspection could never revoke it
		return "", v.doubt
	}
	return p.obtainedAt(v.user, sha256.Sum256([]byte(token))), nil
}

// keep returns the operations that store a row of obtained, and delete the user's oldest.
func keep(r fsm.Reader, row fsm.Path) ([]fsm.Op, error) {
	list := row.List()
	var others []string
	err := obtained.Scan(r, list, func(at fsm.Path, _ struct{}) bool {
		if at != row {
			others = append(others, at.ID())
		}
		return true
	})
	ops := []fsm.Op{obtained.PutEmpty(row)}
	if surplus := len(others) + 1 - maxObtained; surplus > 0 {
		ops = append(ops, obtained.DeleteIn(list, others[:surplus]...))
	}
	return ops, err
}
