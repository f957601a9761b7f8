package openid

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"golang.org/x/oauth2"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/profiles"
	"quinto/plugins/kit/stamp"
)

// A link lets the user of a provider sign in as an account. Only somebody who proves both can make one:
// an equal address proves nothing. It is stored twice.
var (
	linksTo   = plugins.NewTable[accountLink](plugins.TableOptions{Path: "/signin/{user}/links", Export: true})   // by the name of the policy
	linksFrom = plugins.NewTable[accountLink](plugins.TableOptions{Path: "/signin/all/identities", Export: true}) // by the Digest of From
)

type accountLink struct {
	From  string `json:"from"` // such as "google:1001"
	To    string `json:"to"`
	Stamp string `json:"stamp"` // of the account; the link only works as long as that stays
}

func linkFrom(user string) fsm.Path { return linksFrom.List().Child(plugins.Digest(user)) }

func linkTo(account, provider string) fsm.Path {
	return linksTo.Of(account).Child(strings.ToLower(provider))
}

func (l *accountLink) removal() []fsm.Op {
	provider, _, _ := strings.Cut(l.From, ":")
	return []fsm.Op{linksTo.Delete(linkTo(l.To, provider)), linksFrom.Delete(linkFrom(l.From))}
}

func init() {
	plugins.RegisterUserEraser(func(r fsm.Reader, user string) (ops []fsm.Op, err error) {
		if !strings.HasPrefix(user, plugins.AccountPrefix) {
			l, found, err := linksFrom.Get(r, linkFrom(user))
			if found {
				ops = l.removal()
			}
			return ops, err
		}
		if l, err := r.List(linksTo.Of(user)); err != nil || l.Count == 0 { // a scan is slow if thousands are deleted
			return nil, err
		}
		err = linksTo.Scan(r, linksTo.Of(user), func(_ fsm.Path, l accountLink) bool {
			ops = append(ops, linksFrom.Delete(linkFrom(l.From)))
			return true
		})
		return ops, err
	})
}

// proof is what the page has of a sign-in.
type proof struct{ Code, Verifier string }

// redeem returns what the provider has said, and the operation that uses the code up.
func (s *signIn) redeem(r *plugins.RouteRequest, sent proof) (login pending, used fsm.Op, err error) {
	p, err := s.withProvider(r, nil)
	if err != nil {
		return login, used, err
	}
	at := states.List(p.name).Child(plugins.Digest(sent.Code))
	login, _, err = states.Get(r.View, at)
	ended, failed := stamp.NotBefore(stamp.Token, login.User, r.View)
	locked, unread := stamp.Locked(login.User, r.View)
	switch err = cmp.Or(err, failed, unread); {
	case err != nil:
	case login.Until <= r.Now || login.Proved <= ended || login.Challenge != oauth2.S256ChallengeFromVerifier(sent.Verifier):
		err = invalid("code", "This sign-in is too old, was used already, or began in another tab")
	case locked:
		err = &plugins.Error{Status: http.StatusForbidden, Message: "This user is locked out."}
	}
	return login, states.Delete(at), err
}

// session trades a code for a session.
func (s *signIn) session(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	var sent struct {
		proof
		OTP  string
		Sudo bool
	}
	if err := r.DecodeCommand(&sent, "code, verifier, otp and sudo"); err != nil {
		return nil, err
	}
	login, used, err := s.redeem(r, sent.proof)
	l, linked, failed := linksFrom.Get(r.View, linkFrom(login.User))
	if err = cmp.Or(err, failed); err != nil {
		return nil, err
	}
	if linked {
		// A provider never stands for the password, or it could set a new one.
		if holds, err := stamp.Holds(stamp.Token, l.To, l.Stamp, r.View); !holds || sent.Sudo {
			return nil, cmp.Or[error](err, &plugins.Error{Status: http.StatusForbidden, Details: []byte(`{"needs":"password"}`),
				Message: "Sign in with the password of your account. If that has changed, link the provider again."})
		}
	}
	plan, err := r.SignIn(cmp.Or(l.To, login.User), login.User, sent.OTP, sent.Sudo)
	if err != nil || plan.Response.Status != http.StatusCreated { // the user can try another one-time code
		return plan, err
	}
	plan.Ops = append(plan.Ops, used)
	profile, err := profiles.Load(login.User, r.View)
	if linked || profile.Name != "" || err != nil {
		return plan, err
	}
	profile.Name = login.Name
	ops, err := profile.Save(profile.Email)
	plan.Ops = append(plan.Ops, ops...)
	return plan, err
}

// link links the user of a code to the sender's account, in place of another user of that provider.
func (s *signIn) link(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	plan, err := unlink(ctx, r)
	if err == nil && (r.BySession || !strings.HasPrefix(r.UserID, plugins.AccountPrefix)) {
		err = &plugins.Error{Status: http.StatusForbidden, Message: "Send the name and the password of an account. A session is not enough."}
	}
	var sent proof
	if err = cmp.Or(err, r.DecodeCommand(&sent, "code and verifier")); err != nil {
		return nil, err
	}
	login, used, err := s.redeem(r, sent)
	other, linked, failed := linksFrom.Get(r.View, linkFrom(login.User))
	current, unread := stamp.Of(stamp.Token, r.UserID, r.View)
	if err = cmp.Or(err, failed, unread); err != nil {
		return nil, err
	}
	if linked && other.To != r.UserID {
		if works, err := stamp.Holds(stamp.Token, other.To, other.Stamp, r.View); works || err != nil {
			return nil, cmp.Or[error](err, &plugins.Error{Status: http.StatusConflict, Message: "This user of the provider is linked to another account."})
		}
		plan.Ops = append(plan.Ops, other.removal()...)
	}
	l := accountLink{login.User, r.UserID, current}
	to, err := linksTo.Put(linkTo(r.UserID, r.Params["provider"]), l)
	from, failed := linksFrom.Put(linkFrom(l.From), l)
	plan.Ops, plan.Audit = append(plan.Ops, used, to, from), plugins.Audit{Action: "provider.link", Object: l.From}
	return plan, cmp.Or(err, failed)
}

// unlink removes the sender's link with a provider, if there is one, and ends the sessions that came by it.
func unlink(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if r.UserID == "" {
		return nil, plugins.ErrDenied
	}
	at := linkTo(r.UserID, r.Params["provider"])
	plan := &plugins.RoutePlan{Response: plugins.Data(http.StatusOK, map[string]string{"id": at.ID()})}
	l, found, err := linksTo.Get(r.View, at)
	if found {
		plan.Ops, err = stamp.End(l.From, false, r.Now, r.View)
		plan.Ops = append(plan.Ops, l.removal()...)
		plan.Audit = plugins.Audit{Action: "provider.unlink", Object: l.From}
	}
	return plan, err
}

// listLinks answers with the sender's links.
func listLinks(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	if r.UserID == "" {
		return &plugins.RouteResponse{Err: plugins.ErrDenied}
	}
	all := []map[string]any{}
	current, err := stamp.Of(stamp.Token, r.UserID, r.View)
	failed := linksTo.Scan(r.View, linksTo.Of(r.UserID), func(at fsm.Path, l accountLink) bool {
		all = append(all, map[string]any{"id": at.ID(), "user": l.From, "works": l.Stamp == current})
		return true
	})
	answer := plugins.Data(http.StatusOK, all)
	answer.Err = cmp.Or(err, failed, answer.Err)
	return &answer
}
