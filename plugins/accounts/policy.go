package accounts

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/accounts/accountmail"
	"quinto/plugins/kit/profiles"
	"quinto/plugins/kit/rate"
)

// maxCacheSeconds bounds account_cache_ttl_seconds: a day.
const maxCacheSeconds = 24 * 3600

// Policy authenticates users by the name and password of an account, sent as HTTP Basic
// (conformance row 6.3). Wrong credentials are not an error: the next policy is asked.
type Policy struct {
	verifier   *verifier
	firstUse   bool // a free name gets an account when it is first used
	privileged []string
	validation bool // an account cannot be used before its address is confirmed
}

// tried is the key of an account that this request has tried to create. The value says whether
// that succeeded.
type tried struct{ user, password string }

var (
	_ plugins.Authenticator   = (*Policy)(nil)
	_ plugins.Provisioner     = (*Policy)(nil)
	_ plugins.SecurityStamper = (*Policy)(nil)
)

// Provision reads account_cache_ttl_seconds.
func (p *Policy) Provision(_ context.Context, s plugins.Settings) error {
	seconds, err := s.Number("account_cache_ttl_seconds", 30, 0, maxCacheSeconds)
	if err != nil {
		return err
	}
	p.verifier = newVerifier(time.Duration(seconds) * time.Second)
	logins, err := rate.Open(&s, loginRate)
	if err != nil {
		return err
	}
	p.verifier.guesses.limit(logins)
	p.privileged = s.Principals
	if p.validation, err = s.Flag(accountmail.RequiredSetting, false); err != nil {
		return err
	}
	p.firstUse = s.Trial && !p.validation // a login has no address
	_, err = s.Flag(firstUseSetting, false)
	return err
}

// Name implements plugins.Authenticator. Whatever the settings call the policy, its users are
// account:<name>, as in Kinto.
func (*Policy) Name() string { return policyName }

// Challenge implements plugins.Authenticator.
func (*Policy) Challenge() string { return `Basic realm="Realm"` }

// Security implements plugins.Authenticator. As in Kinto, the API document does not name this policy.
func (*Policy) Security() string { return "" }

// Authenticate implements plugins.Authenticator. For an unknown pair of name and password it
// returns a *plugins.Deferred that verifies it. An account that does not exist takes as long as a
// wrong password, so the time does not reveal which accounts exist.
func (p *Policy) Authenticate(ctx context.Context, authorization string, r fsm.Reader) (string, bool, error) {
	user, password, ok := plugins.Credentials(authorization)
	if !ok || user == "" {
		return "", false, nil
	}
	user, err := accountmail.AccountName(p.validation, user, r)
	if err != nil {
		return "", false, err
	}
	hash, err := p.storedHash(user, r)
	if err != nil {
		return "", false, err
	}
	exists := hash != ""
	if !exists {
		hash = absentHash
	}
	pair := p.verifier.pairOf(user, hash, password)
	if made, _ := plugins.Recall(ctx, tried{user, password}); exists && made == true { // created by this request
		p.verifier.learn(pair, true)
		return user, true, nil
	}
	if err := p.verifier.mayGuess(ctx, pair, user); err != nil {
		return "", false, err
	}
	match, known := p.verifier.known(ctx, pair)
	if known {
		if match {
			p.verifier.guesses.welcome(ctx, user)
		}
		return user, match && exists, nil
	}
	work := func(ctx context.Context) error { return p.verifier.verify(ctx, pair, user, hash, password) }
	if !exists {
		free, err := p.free(ctx, user, password, r)
		if err != nil {
			return "", false, err
		}
		if free {
			work = func(ctx context.Context) error { return create(ctx, user, password) }
		}
	}
	return "", false, &plugins.Deferred{Work: work}
}

// SecurityStamp implements plugins.SecurityStamper: a new password and a deletion end all sessions.
func (p *Policy) SecurityStamp(user string, r fsm.Reader) (string, error) {
	return p.storedHash(user, r)
}

// free reports whether a free name gets an account now. A request tries this once.
func (p *Policy) free(ctx context.Context, user, password string, r fsm.Reader) (bool, error) {
	if _, asked := plugins.Recall(ctx, tried{user, password}); asked || !p.firstUse || !fromHere(ctx) || !kintoID(user) || password == "" {
		return false, nil
	}
	why, err := notFree(r, p.privileged, user, false)
	return why == "", err
}

// create sends the request with which a stranger would create the account.
func create(ctx context.Context, user, password string) error {
	body := append(canon.AppendString([]byte(`{"data":{"password":`), password), "}}"...)
	status := plugins.Ask(ctx, http.MethodPut, string(root.Child(user)), body)
	if status == http.StatusServiceUnavailable {
		return fmt.Errorf("%w: it is not known whether %q has an account", fsm.ErrNoLeader, user)
	}
	plugins.Remember(ctx, tried{user, password}, status == http.StatusCreated)
	return nil
}

// storedHash returns the hash of an account, or "" if there is none that can be used.
func (p *Policy) storedHash(user string, r fsm.Reader) (string, error) {
	o, err := load(user, r)
	if err != nil || p.validation && profiles.Waits(o.Data) {
		return "", err
	}
	return field(o.Data, passwordField), nil
}

// load returns the account with any name that a client sent. It has no data if it does not exist.
func load(name string, r fsm.Reader) (fsm.Object, error) {
	if !validID(name) {
		return fsm.Object{}, nil
	}
	return r.Get(root.Child(name))
}

// field returns a member of an object, or "" if it is not a string.
func field(data canon.Value, name string) string {
	value, _ := data.Get(name)
	text, _ := value.String()
	return text
}
