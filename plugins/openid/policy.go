package openid

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

// Limits for verifying tokens.
const (
	// maxTokenBytes limits the length of a token.
	maxTokenBytes = 16 << 10
	// maxCalls limits how many tokens a policy verifies at the same time. Above it, requests get
	// a 503.
	maxCalls = 64
	// verifyTimeout limits all calls for one token together.
	verifyTimeout = 10 * time.Second
	// maxVerified and maxVerifiedBytes limit the remembered tokens and profiles.
	maxVerified      = 10_000
	maxVerifiedBytes = 32 << 20
	// warnPause is the shortest time between two warnings that a provider does not answer.
	warnPause = 10 * time.Second
)

// errBusy is answered with 503.
var errBusy = &fsm.Overload{Limit: "tokens that are being verified"}

// tokenForm is the b64token of RFC 6750, 2.1. Nothing else is a valid token.
var tokenForm = regexp.MustCompile(`^[A-Za-z0-9._~+/-]+=*$`)

// Policy authenticates users by the access token of an OpenID provider (conformance row 6.4). A
// token that is invalid, or cannot be verified now, is not an error: the next policy is asked.
// This node remembers a valid token for a time after its verification, however often it is used.
type Policy struct {
	provider *provider
	log      *slog.Logger
	flights  singleflight.Group
	calls    atomic.Int64
	warned   atomic.Int64 // Unix ms

	mu   sync.Mutex
	good *recent[tokenKey, *verified]
}

type tokenKey [sha256.Size]byte

// memoKey is the key under which a request remembers what a policy found out about a token.
type memoKey struct {
	policy *Policy
	token  tokenKey
}

// profileKey is the key under which a request remembers the profile of a user.
type profileKey struct{ user string }

var (
	_ plugins.Authenticator  = (*Policy)(nil)
	_ plugins.Provisioner    = (*Policy)(nil)
	_ plugins.SessionLimiter = (*Policy)(nil)
)

// Provision reads the parameters of the policy.
func (p *Policy) Provision(_ context.Context, s plugins.Settings) error {
	c, err := readSettings(&s, s.Name)
	if err != nil {
		return err
	}
	if c.audience == "" && c.trustsAll() {
		s.Log.Warn("without an audience, and with trusted_client_ids = *, a token of any other application signs in; "+
			"see docs/how-to/openid.md", "setting", "multiauth.policy."+c.name+".audience")
	}
	p.provider, p.log = newProvider(c), s.Log
	p.good = newRecent[tokenKey, *verified](maxVerified, maxVerifiedBytes)
	return nil
}

// Close cancels calls in progress.
func (p *Policy) Close() error {
	if p.provider != nil {
		p.provider.close()
	}
	return nil
}

// Name implements plugins.Authenticator: user ids begin with the policy's name.
func (p *Policy) Name() string { return p.provider.prefix() }

// SessionLifetime implements plugins.SessionLimiter.
func (p *Policy) SessionLifetime() time.Duration {
	return time.Duration(p.provider.maxSeconds) * time.Second
}

// Challenge implements plugins.Authenticator.
func (p *Policy) Challenge() string {
	return p.provider.headerType + ` realm="` + p.provider.realm + `"`
}

// Security implements plugins.Authenticator. The provider is asked where users log in;
// while it does not answer, nothing is told.
func (p *Policy) Security() string {
	ctx, cancel := context.WithTimeout(p.provider.base, callTimeout)
	defer cancel()
	m, err := p.provider.discover(ctx)
	if err != nil {
		return ""
	}
	b, err := json.Marshal(map[string]string{"type": "oauth2", "authorizationUrl": m.Authorization})
	if err != nil {
		return ""
	}
	return string(b)
}

// Authenticate implements plugins.Authenticator. For an unknown token it returns a
// *plugins.Deferred that verifies it.
func (p *Policy) Authenticate(ctx context.Context, authorization string, r fsm.Reader) (string, bool, error) {
	scheme, token, found := strings.Cut(authorization, " ")
	if !found || !strings.EqualFold(scheme, p.provider.headerType) || !isToken(token) {
		return "", false, nil
	}
	key := tokenKey(sha256.Sum256([]byte(token)))
	v, known, err := p.known(ctx, key, r)
	if err != nil {
		return "", false, err
	}
	if !known {
		return "", false, &plugins.Deferred{Work: func(ctx context.Context) error { return p.verify(ctx, key, token) }}
	}
	if v == nil {
		return "", false, nil
	}
	if v.doubt != nil {
		if _, found, err := obtained.Get(r, p.provider.obtainedAt(v.user, key)); !found {
			p.forget(key)
			p.report(v.doubt)
			return "", false, err
		}
	}
	plugins.Remember(ctx, profileKey{p.Name() + ":" + v.user}, v.profile)
	return v.user, true, nil
}

func isToken(text string) bool { return len(text) <= maxTokenBytes && tokenForm.MatchString(text) }

// known returns what was found out about a token: nil if the token is invalid. ok is false if it
// must be verified.
func (p *Policy) known(ctx context.Context, key tokenKey, r fsm.Reader) (v *verified, ok bool, err error) {
	found, fresh := plugins.Recall(ctx, memoKey{p, key})
	if v, _ = found.(*verified); !fresh {
		v = p.cached(key)
	}
	if v == nil {
		return nil, fresh, nil
	}
	ended, err := stamp.NotBefore(stamp.Token, p.Name()+":"+v.user, r)
	switch {
	case err != nil:
		return nil, false, err
	case !v.issued.IsZero() && v.issued.Unix() < int64(ended)/1000: // iat has whole seconds
		return nil, true, nil
	}
	// After an operator has ended the user's access, the provider is asked again.
	return v, fresh || v.asked.UnixMilli() > int64(ended), nil
}

// cached returns what this node remembers of a token; nil: nothing.
func (p *Policy) cached(key tokenKey) *verified {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.provider.clock()
	v, ok := p.good.get(key, now)
	if !ok || !v.expires.IsZero() && !now.Before(v.expires) {
		return nil // if it has expired, it is verified once more, and refused
	}
	return v
}

// forget makes the next request with a token ask the provider again.
func (p *Policy) forget(key tokenKey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.good.remove(key)
}

// verify finds out whose a token is, with one call for all requests that need it at the same
// time. Only the request remembers a refused token, or that the provider did not answer. The
// user is not authenticated then, and there is no server error. The error is errBusy or that of
// ctx.
func (p *Policy) verify(ctx context.Context, key tokenKey, token string) error {
	flight := p.flights.DoChan(string(key[:]), func() (any, error) {
		defer p.calls.Add(-1)
		if p.calls.Add(1) > maxCalls {
			return nil, errBusy
		}
		ctx, cancel := context.WithTimeout(p.provider.base, verifyTimeout)
		defer cancel()
		v, err := p.provider.whose(ctx, token)
		if err != nil {
			return nil, err
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		if keep := time.Duration(p.provider.keepSeconds) * time.Second; keep > 0 {
			p.good.put(key, v, len(v.profile), p.provider.clock().Add(keep))
		}
		return v, nil
	})
	select {
	case r := <-flight:
		v, _ := r.Val.(*verified)
		if errors.Is(r.Err, errBusy) {
			return r.Err
		}
		if r.Err != nil {
			p.report(r.Err)
		}
		plugins.Remember(ctx, memoKey{p, key}, v)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// report logs why a token is not accepted. If the provider did not answer, that is a warning, at
// most once per warnPause.
func (p *Policy) report(err error) {
	if errors.Is(err, errRefused) {
		p.log.Debug("token", "policy", p.provider.name, "error", err)
		return
	}
	now, last := p.provider.clock().UnixMilli(), p.warned.Load()
	if now-last >= warnPause.Milliseconds() && p.warned.CompareAndSwap(last, now) {
		p.log.Warn("an OpenID provider gives no usable answer, so its users cannot log in", "policy", p.provider.name, "error", err)
	}
}
