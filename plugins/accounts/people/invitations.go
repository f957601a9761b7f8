package people

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/accounts/accountmail"
	"quinto/plugins/kit/stamp"
)

const (
	// MaxInvitations is how many open invitations a user can have.
	MaxInvitations = 100
	invitationTime = 7 * accountmail.Day
	// ownLength is the length of the random part of an id. The Digest of the user comes before it.
	ownLength = 16
	// member is the right to be in a group.
	member = "member"
)

var (
	invitations = plugins.NewTable[invitation](plugins.TableOptions{Path: "/people/{user}/invitations"})
	nonces      = plugins.NewTable[nonce](plugins.TableOptions{Path: "/buckets/*/invitations"})
)

var errNoInvitation = &plugins.Error{Status: http.StatusForbidden, Message: "This invitation is wrong, was used or withdrawn, or has ended."}

// offer is what an invitation gives.
type offer struct {
	URI   fsm.Path `json:"uri"`
	Right string   `json:"right"`
}

// invitation is a row in the list of the user who invites.
type invitation struct {
	at fsm.Path
	offer
	By    string        `json:"by"`
	Email string        `json:"email,omitempty"`
	Until fsm.Timestamp `json:"until"` // ms
	Nonce string        `json:"nonce"` // of the bucket
	Stamp string        `json:"stamp"` // of By
}

// nonce is a row with a random text in a bucket. It is deleted with the bucket, so invitations do
// not work for a later bucket of the same name.
type nonce struct {
	Nonce string `json:"nonce"`
}

func (o *offer) nonceAt() fsm.Path {
	bucket := o.URI
	for bucket.Depth() > 2 {
		bucket = bucket.Parent()
	}
	return nonces.List(bucket.ID()).Child("nonce")
}

func (i *invitation) message() accountmail.Message {
	return accountmail.Message{Purpose: accountmail.Invite, To: i.Email, User: i.By, Name: i.at.Parent().ID() + i.at.ID(), Until: i.Until, Stamp: i.Stamp}
}

// shown is an invitation as its author sees it.
type shown struct {
	ID string `json:"id"`
	offer
	Until fsm.Timestamp `json:"until"`
	Email string        `json:"email,omitempty"`
	Key   string        `json:"key,omitempty"`
	URL   string        `json:"url,omitempty"`
}

// shown returns an invitation with its link, unless that was mailed or must stay out of the log.
func (p *plugin) shown(r *plugins.RouteRequest, i *invitation, logged bool) shown {
	l := i.message()
	out := shown{ID: l.Name, offer: i.offer, Until: i.Until, Email: i.Email}
	if i.Email == "" && !logged {
		out.Key, out.URL = p.mailPolicy.Key(&l), p.mailPolicy.URL(&l, r.Base[:strings.LastIndexByte(r.Base, '/')+1])
	}
	return out
}

// mine returns the sender's open invitations, and the operations that remove those that have ended.
func mine(r *plugins.RouteRequest) (open []invitation, ended []fsm.Op, err error) {
	now, err := stamp.Of(stamp.Invitation, r.UserID, r.View)
	if err != nil {
		return nil, nil, err
	}
	err = invitations.Scan(r.View, invitations.Of(r.UserID), func(at fsm.Path, i invitation) bool {
		if i.at = at; i.Until > r.Now && i.Stamp == now {
			open = append(open, i)
		} else {
			ended = append(ended, invitations.Delete(at))
		}
		return true
	})
	return open, ended, err
}

func (p *plugin) list(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	open, _, err := mine(r)
	_, writes := r.View.(*fsm.Overlay) // the answer to a batch that writes can be in the log
	all := []shown{}
	for _, i := range slices.Backward(open) {
		all = append(all, p.shown(r, &i, writes))
	}
	return answer(http.StatusOK, all), err
}

// ownRights are those that only one kind of object has, by that kind.
var ownRights = map[string]string{"group": member, "collection": fsm.RecordWrite}

// readOffer returns what the sender wants to give, if the sender may.
func readOffer(r *plugins.RouteRequest, data map[string]canon.Value) (o offer, err error) {
	uri, _ := data["uri"].String()
	o.URI = fsm.Path(uri)
	o.Right, _ = data["right"].String()
	switch {
	case !o.URI.IsObject() || !o.URI.Under("/buckets"):
		return o, accountmail.Invalid("data.uri", "The URI of a bucket, group, collection or record is needed")
	case o.Right != "read" && o.Right != "write" && (o.Right == "" || o.Right != ownRights[plugins.KindName(o.URI)]):
		return o, accountmail.Invalid("data.right", "read or write is needed, or member for a group, or record:write for a collection")
	}
	may, err := r.May("write", o.URI)
	target, failed := r.View.Get(o.URI)
	switch {
	case err != nil || failed != nil:
		return o, errors.Join(err, failed)
	case !may:
		return o, plugins.ErrDenied
	case !target.Exists():
		return o, accountmail.Invalid("data.uri", "There is no such object")
	}
	return o, nil
}

// invite makes an invitation. It never looks whether the address has an account.
func (p *plugin) invite(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	data, err := readData(r, "uri", "right", "email", accountmail.ContextField)
	if err != nil {
		return nil, err
	}
	i := &invitation{at: invitations.Of(r.UserID).Child(strings.ToLower(rand.Text()[:ownLength])),
		By: r.UserID, Until: r.Now + invitationTime}
	i.Email = addressIn(data)
	if i.offer, err = readOffer(r, data); err != nil {
		return nil, err
	}
	ops, err := i.add(r)
	if err != nil {
		return nil, err
	}
	if kind := data["email"].Kind(); kind != canon.Missing && kind != canon.Null {
		l := i.message()
		if err := p.prepare(ctx, r, &l, data); err != nil {
			return nil, err
		}
		mail, err := p.mailPolicy.Post(r.View, r.Now, l)
		if err != nil {
			return nil, err
		}
		ops = append(ops, mail...)
	}
	out := answer(http.StatusCreated, p.shown(r, i, true), ops...)
	out.Audit = i.audit("create")
	out.Unstored = &answer(http.StatusCreated, p.shown(r, i, false)).Response
	return out, nil
}

// add returns the operations that store a new invitation.
func (i *invitation) add(r *plugins.RouteRequest) ([]fsm.Op, error) {
	open, ops, err := mine(r)
	if err != nil {
		return nil, err
	}
	if len(open) >= MaxInvitations {
		return nil, &plugins.Error{Status: http.StatusForbidden, Message: fmt.Sprintf("You have %d open invitations. Withdraw one first.", len(open))}
	}
	if i.Stamp, err = stamp.Of(stamp.Invitation, i.By, r.View); err != nil {
		return nil, err
	}
	m, found, err := nonces.Get(r.View, i.nonceAt())
	if !found {
		m.Nonce = rand.Text()
		op, failed := nonces.Put(i.nonceAt(), m)
		ops, err = append(ops, op), errors.Join(err, failed)
	}
	i.Nonce = m.Nonce
	op, failed := invitations.Put(i.at, *i)
	return append(ops, op), errors.Join(err, failed)
}

// named returns the invitation in the path of a request. By is empty if there is none.
func named(r *plugins.RouteRequest) (i invitation, err error) {
	id := r.Params["id"]
	if len(id) == plugins.DigestLength+ownLength {
		at := invitations.List(id[:plugins.DigestLength]).Child(id[plugins.DigestLength:])
		i, _, err = invitations.Get(r.View, at)
		i.at = at
	}
	return i, err
}

func withdraw(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	i, err := named(r)
	if err == nil && i.By != r.UserID {
		err = &plugins.Error{Status: http.StatusNotFound, Message: "You have no such invitation."}
	}
	return answer(http.StatusOK, map[string]string{"id": r.Params["id"]}, invitations.Delete(i.at)), err
}

// accept gives the sender what an invitation offers, if its author could still give it.
func (p *plugin) accept(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}
	sent, _ := body.Get("key")
	key, ok := sent.String()
	if !ok {
		return nil, accountmail.Invalid("key", "Required")
	}
	i, err := named(r)
	if err != nil {
		return nil, err
	}
	if !p.mailPolicy.Fits(key, i.message(), r.Now) || i.By == "" {
		return nil, errNoInvitation
	}
	author := r.As(i.By)
	may, err := author.May("write", i.URI)
	target, failed := r.View.Get(i.URI)
	m, _, unread := nonces.Get(r.View, i.nonceAt())
	holds, unknown := stamp.Holds(stamp.Invitation, i.By, i.Stamp, r.View)
	switch err = errors.Join(err, failed, unread, unknown); {
	case err != nil:
		return nil, err
	case !holds || !may || !target.Exists() || m.Nonce != i.Nonce:
		return nil, errNoInvitation
	case i.By == r.UserID: // people try their own links
		return answer(http.StatusOK, i.offer), nil
	}
	data, acl := i.given(&target, r.UserID)
	out := answer(http.StatusOK, i.offer, invitations.Delete(i.at))
	out.Audit = i.audit("accept")
	return out, author.Update(&target, data, acl)
}

// audit describes for the audit log what an invitation gives.
func (i *invitation) audit(verb string) plugins.Audit {
	return plugins.Audit{Action: "invitation." + verb, Object: string(i.URI), Detail: i.Right + " by " + i.By}
}

// given returns the data and the permissions of the object, once a user has the right.
func (o *offer) given(target *fsm.Object, user string) ([]byte, fsm.ACL) {
	if o.Right != member {
		acl := target.ACL.Map()
		acl[o.Right] = append(acl[o.Right], user)
		return target.Data, fsm.NewACL(acl)
	}
	var members canon.ArrayBuilder
	old, _ := canon.Value(target.Data).Get("members")
	old.Elements(func(one canon.Value) bool {
		members.Add(one)
		return true
	})
	if !slices.Contains(target.Members, user) {
		members.Add(canon.AppendString(nil, user))
	}
	return canon.Set(target.Data, "members", members.Value()), target.ACL
}
