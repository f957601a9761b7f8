package session

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"quinto/api/auth"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
	"quinto/plugins/kit/stamp"
)

const (
	maxName   = 100      // characters
	maxAgent  = 200      // bytes
	maxBody   = 16 << 10 // bytes
	maxGrants = 20
	// maxOld is how many sessions of others, which ended by time, a new one removes.
	maxOld = 20
)

// opened is the list of all sessions. Its ids are those of the user and of the session. A session has
// ended at most Lifetime after the time of its line. With this list, a new session can remove the rows
// of old ones, whose users may never come back.
var opened = plugins.NewTable[struct{}](plugins.TableOptions{Path: "/sessions/all/opened"})

// grantable matches the URIs of buckets, groups, collections and records.
var grantable = regexp.MustCompile(`^/buckets/[\w-]+(/groups/[\w-]+|/collections/[\w-]+(/records/[\w-]+)?)?$`)

// openRequest is what a client asks of a new session.
type openRequest struct {
	Name   string         `json:"name"`
	Until  *fsm.Timestamp `json:"until"`
	Grants []auth.Grant   `json:"grants"`
	Code   string         `json:"code"`
	Sudo   bool           `json:"sudo"`
	short  bool
	strong bool
	via    string
}

func invalid(name, why string) error {
	return &plugins.Error{Status: http.StatusBadRequest, Location: "body", Name: name, Message: why}
}

func forbidden(why string) error { return &plugins.Error{Status: http.StatusForbidden, Message: why} }

// readData reads the member data of a body, which may be empty. It refuses what it does not know: a
// client that asks for a token with fewer rights must not get one with all.
func readData[T any](body []byte, example string) (*T, error) {
	var asked struct {
		Data T `json:"data"`
	}
	if len(body) > maxBody {
		return nil, invalid("", fmt.Sprintf("Longer than %d bytes", maxBody))
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(&asked); err != nil && !errors.Is(err, io.EOF) || d.More() {
		return nil, invalid("", `a JSON object like {"data": `+example+`} is needed`)
	}
	return &asked.Data, nil
}

func checkName(name string) error {
	if utf8.RuneCountInString(name) > maxName {
		return invalid("data.name", "Longer than maximum length 100")
	}
	return nil
}

// check refuses what no session can be.
func (s *Sessions) check(w *openRequest, r *plugins.RouteRequest) error {
	for i, g := range w.Grants {
		if !grantable.MatchString(string(g.URI)) {
			return invalid(fmt.Sprintf("data.grants.%d.uri", i), "Not the URI of a bucket, group, collection or record")
		}
		if g.Right != "read" && g.Right != "write" {
			return invalid(fmt.Sprintf("data.grants.%d.right", i), "Not one of read, write")
		}
	}
	switch {
	case w.Sudo && (w.Grants != nil || w.Until != nil || w.short):
		return invalid("data.sudo", "A sudo session is not short, and has neither grants nor until")
	case w.Grants == nil && w.Until == nil:
	case w.Grants != nil && (len(w.Grants) == 0 || len(w.Grants) > maxGrants):
		return invalid("data.grants", fmt.Sprintf("From 1 to %d grants are needed", maxGrants))
	case w.Until != nil && (*w.Until <= r.Now || *w.Until > r.Now+ms(s.lifetime(r.UserID))):
		return invalid("data.until", fmt.Sprintf("Not a time in milliseconds between now and %d seconds from now", s.lifetime(r.UserID)/time.Second))
	case w.short:
		return invalid("data", "A short session has neither grants nor until")
	}
	return checkName(w.Name)
}

// open opens a session for whoever sends credentials, or the token of a link.
func (s *Sessions) open(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	by, err := find(r.Header["authorization"], r.View)
	if err != nil {
		return nil, err
	}
	link := by != nil && by.Link
	if link {
		if link, err = s.lasts(by, r.View); err != nil {
			return nil, err
		}
	}
	if r.UserID == "" && !link {
		return nil, plugins.ErrDenied
	}
	w, err := readData[openRequest](r.Body, `{"name": "my phone", "grants": [{"uri": "/buckets/blog", "right": "read"}]}`)
	if err != nil {
		return nil, err
	}
	values, _ := url.ParseQuery(r.Query) // the server has checked it
	if short := values.Get("short"); short != "" && short != "true" && short != "false" {
		return nil, &plugins.Error{Status: http.StatusBadRequest, Location: "querystring", Name: "short", Message: "true or false is needed"}
	}
	w.short = link || values.Get("short") == "true"
	switch err := s.check(w, r); {
	case err != nil:
		return nil, err
	case by == nil:
		return s.signIn(r, w)
	case w.Code != "":
		return nil, invalid("data.code", "A code belongs to a password, not to a session")
	case link:
		w.strong, w.Sudo = by.Strong, by.Sudo
		return s.begin(r, by.User, w, remove(by)...)
	case w.Grants == nil:
		return nil, forbidden("A session cannot open another one: send the user's own credentials.")
	case !fresh(by, r.Now):
		return nil, errNotFresh
	}
	w.strong = by.Strong
	return s.begin(r, r.UserID, w)
}

var errNotFresh = forbidden("Sign in again first, or send the user's own credentials.")

// fresh reports whether the sender may create credentials that outlast his session; nil: he has none.
// Otherwise a stolen token could be turned into something that signing out does not end.
func fresh(by *row, now fsm.Timestamp) bool {
	return by == nil || by.sudo(now) || by.End != 0 && by.Via == "" && now < by.Created+ms(FreshTime)
}

// begin returns the plan for a new session of a user who has proved who he is, after ops.
func (s *Sessions) begin(r *plugins.RouteRequest, user string, w *openRequest, ops ...fsm.Op) (_ *plugins.RoutePlan, err error) {
	agent := r.Header["user-agent"]
	one := &row{User: user, Name: w.Name, Grants: w.Grants, Strong: w.strong, Sudo: w.Sudo, Via: w.via, Created: r.Now,
		Agent: strings.ToValidUTF8(agent[:min(len(agent), maxAgent)], "")}
	if !w.short {
		if one.End = r.Now + ms(min(s.lifetime(user), s.lifetime(w.via))); w.Until != nil {
			one.End = *w.Until
		} else if w.Sudo {
			one.End = min(one.End, r.Now+ms(FreshTime))
		}
	}
	if one.Stamp, err = s.Stamp(one.kind(), user, r.View); err != nil {
		return nil, err
	}
	token := one.newToken()
	s.extend(one, r.Now)
	for _, plan := range []func(*plugins.RouteRequest, *row) ([]fsm.Op, error){dropSurplus, dropOld, store, s.announce} {
		more, err := plan(r, one)
		if err != nil {
			return nil, err
		}
		ops = append(ops, more...)
	}
	slot := s.limiter.Take(fairqueue.By(r.Client, user), 1, begun(r.Now))
	if slot == nil {
		return nil, &fsm.Overload{Limit: s.limiter.Limit()}
	}
	time.AfterFunc(time.Hour, slot.Free)
	type created struct {
		ID    string        `json:"id"`
		Token string        `json:"token,omitempty"`
		User  string        `json:"user"`
		Until fsm.Timestamp `json:"until"`
	}
	stored := plugins.Data(http.StatusCreated, created{one.at.ID(), "", user, one.Until})
	secret := plugins.Data(http.StatusCreated, created{one.at.ID(), token, user, one.Until})
	return &plugins.RoutePlan{Ops: ops, Response: stored, Unstored: &secret, Audit: one.audit("create")}, secret.Err
}

// audit describes the beginning or the end of a session for the audit log.
func (s *row) audit(verb string) plugins.Audit {
	a := plugins.Audit{Action: "session." + verb, Object: Path + "/" + s.at.ID(), User: s.User, Routine: true}
	if s.Sudo {
		a.Detail = "sudo"
	}
	for _, g := range s.Grants {
		a.Action, a.Routine, a.Detail = "api-key."+verb, false, strings.TrimSpace(a.Detail+" "+g.Right+":"+string(g.URI))
	}
	return a
}

// announce tells the user of a new API key.
func (s *Sessions) announce(r *plugins.RouteRequest, one *row) ([]fsm.Op, error) {
	if one.Grants == nil || s.Announcer == nil {
		return nil, nil
	}
	return s.Announcer.NewAPIKey(r)
}

// begun is the use of a slot by a new session.
type begun fsm.Timestamp

// Idle implements fairqueue.Use.
func (b begun) Idle() int64 { return int64(b) }

// End implements fairqueue.Use. The session lasts; only its slot goes to somebody else.
func (begun) End() bool { return true }

// extend renews a session.
func (s *Sessions) extend(one *row, now fsm.Timestamp) {
	switch one.Renewed = now; {
	case one.Grants != nil:
		one.Until = one.End
	case one.End != 0:
		one.Until = min(now+ms(s.long.Idle), one.End)
	default:
		one.Until = min(now+ms(s.idle), one.Created+ms(min(Lifetime, s.lifetime(one.User))))
	}
}

// line returns the id of a session in opened.
func (s *row) line() string { return s.at.Parent().ID() + s.at.ID() }

// store returns the operations that store a session.
func store(_ *plugins.RouteRequest, one *row) ([]fsm.Op, error) {
	line := opened.PutEmpty(opened.List().Child(one.line()))
	line.LastModified, line.HasTime, line.Exact = one.Created, true, true
	if one.End != 0 {
		line.LastModified = one.Until
	}
	op, err := tokens.Put(one.at, one)
	return []fsm.Op{op, line}, err
}

// remove returns the operations that end sessions of one user.
func remove(all ...*row) []fsm.Op {
	if len(all) == 0 {
		return nil
	}
	var ids, lines []string
	for _, one := range all {
		ids, lines = append(ids, one.at.ID()), append(lines, one.line())
	}
	return []fsm.Op{tokens.DeleteIn(all[0].at.List(), ids...), opened.DeleteIn(opened.List(), lines...)}
}

// dropSurplus makes room for a session of the same user. It never ends an API key: a program that
// uses one cannot sign in again.
func dropSurplus(r *plugins.RouteRequest, one *row) ([]fsm.Op, error) {
	all, err := of(one.User, r.View)
	var ended, alike []*row
	for _, other := range all {
		switch {
		case other.Until <= r.Now || other.Stamp != one.Stamp:
			ended = append(ended, other)
		case (other.Grants == nil) == (one.Grants == nil):
			alike = append(alike, other)
		}
	}
	if one.Grants != nil {
		if len(alike) >= PerUser {
			return nil, forbidden(fmt.Sprintf("You have %d API keys. Delete one first.", PerUser))
		}
		err = errors.Join(err, r.View.RequireList(one.at.List())) // two writes must not both take the last slot
	}
	return remove(append(ended, alike[:max(0, len(alike)-PerUser+1)]...)...), err
}

// dropOld removes the rows of the oldest sessions that have ended by time.
func dropOld(r *plugins.RouteRequest, _ *row) (ops []fsm.Op, err error) {
	var old []string
	err = r.View.Scan(opened.List(), fsm.ScanOptions{}, func(o *fsm.Object) bool {
		if o.LastModified+ms(Lifetime) > r.Now || len(old) == maxOld {
			return false
		}
		old = append(old, o.Path.ID())
		return true
	})
	for _, id := range old {
		ops = append(ops, tokens.DeleteIn(tokens.List(id[:2*userBytes]), id[2*userBytes:]))
	}
	if len(old) > 0 {
		ops = append(ops, opened.DeleteIn(opened.List(), old...))
	}
	return ops, err
}

// Local returns the token of a session of the local administrator, for a command, and the operations
// that begin and end it.
func Local(now fsm.Timestamp, r fsm.Reader) (token string, begin, end fsm.Op, err error) {
	one := &row{User: plugins.LocalAdministrator, Created: now, Renewed: now, Until: now + ms(Lifetime), Strong: true}
	if one.Stamp, err = stamp.Of(stamp.Session, one.User, r); err != nil {
		return "", begin, end, err
	}
	token = one.newToken()
	begin, err = tokens.Put(one.at, one)
	return token, begin, tokens.Delete(one.at), err
}
