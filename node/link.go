package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"quinto/api/auth/session"
	"quinto/fsm"
	"quinto/plugins"
)

// Link signs somebody in to the admin page, once.
type Link struct {
	URL   string    `json:"url"`
	Until time.Time `json:"until"`
	Note  string    `json:"note,omitempty"` // for the person who has asked
}

// LinkRequest asks for a Link.
type LinkRequest struct {
	Account string `json:"account,omitempty"` // whom it signs in; "": the local administrator
}

var linkCall = callWith(CallLink, func(ctx context.Context, n *Node, q LinkRequest, out io.Writer) error {
	user, screen := plugins.LocalAdministrator, ""
	if q.Account != "" {
		user, screen = plugins.AccountPrefix+q.Account, "/users/-/second-factor"
	}
	if !slices.Contains(n.config.Includes, plugins.AdminModule) {
		return fmt.Errorf("this server has no admin page: add %s to includes, and restart it", plugins.AdminModule)
	}
	if n.listener == nil {
		return errors.New("this node has no HTTP port")
	}
	var token string
	_, err := n.Write(ctx, func(v *fsm.View) ([]fsm.Op, error) {
		if _, there, err := n.account(v, user); q.Account != "" && !there {
			return nil, cmp.Or(err, fmt.Errorf("there is no account %q: create it with quinto create-user", q.Account))
		}
		made, op, err := session.Link(user, n.cluster.Now(), v)
		token = made
		return []fsm.Op{op}, err
	})
	if err != nil {
		return err
	}
	link := Link{URL: n.adminURL() + "#/link/" + token + screen, Until: time.Now().Add(session.LinkTime)}
	if c := &n.config.HTTP; c.AppDir != "" && c.AdminHost == "" && !n.config.Trial() {
		link.Note = "The admin page does not share an origin with quinto.app_dir. To open it from another machine, set quinto.admin_host."
	}
	callEvent(ctx).Object = session.Path + "/" + session.ID("Bearer "+token) // the line of its use has it as the session
	return json.NewEncoder(out).Encode(link)
})

// adminURL returns where the settings say that browsers reach the admin page.
func (n *Node) adminURL() string {
	if c := &n.config.HTTP; c.AdminApart() || c.PublicHost+c.PublicURL != "" {
		return c.AdminOrigins()[0] + "/v1/admin/"
	}
	return n.URL() + "admin/"
}
