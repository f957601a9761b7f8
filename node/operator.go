package node

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"quinto/api/admission"
	"quinto/api/protocol"
	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/fsm"
	"quinto/plugins"
)

//go:embed openapi.yaml
var openAPI string

// operatorRoutes returns the endpoints with which the users in quinto.cluster_principals, and whoever
// signs in with `quinto admin`, manage the cluster and its backups. They do the same as the
// commands, and any node takes them.
func (n *Node) operatorRoutes() []plugins.Route {
	all := []plugins.Route{
		n.operatorRoute(http.MethodGet, "/__cluster__/members", "cluster_members", http.StatusOK, n.membersView),
		n.operatorRoute(http.MethodPost, "/__cluster__/transfer", "cluster_transfer", http.StatusOK, n.transferCommand),
		n.operatorRoute(http.MethodGet, "/__backups__", "backups", http.StatusOK, n.backupsView),
		n.operatorRoute(http.MethodPost, "/__backups__", "backup", http.StatusAccepted, n.backupCommand),
		n.operatorRoute(http.MethodPost, "/__backups__/:name/verify", "backup_verify", http.StatusAccepted, n.verifyCommand),
		n.operatorRoute(http.MethodGet, "/__settings__", "settings", http.StatusOK, n.settingsView),
		n.operatorRoute(http.MethodGet, "/__log__", "log", http.StatusOK, n.logView, "level", "_since"),
		n.operatorRoute(http.MethodGet, "/__audit__", "audit", http.StatusOK, n.auditView,
			"q", "user", "action", "result", "since", "before", "_limit"),
	}
	for _, action := range []membership.Action{membership.ActionPromote, membership.ActionDemote, membership.ActionRemove, membership.ActionForget} {
		all = append(all, n.operatorRoute(http.MethodPost, "/__cluster__/members/:name/"+string(action), "member_"+string(action), http.StatusOK,
			func(ctx context.Context, r *plugins.RouteRequest) (any, error) {
				if err := r.DecodeCommand(&struct{}{}, ""); err != nil {
					return nil, err
				}
				return n.command(ctx, r, membership.Change{Action: action, Name: r.Params["name"]})
			}))
	}
	return all
}

// operatorRoute returns an endpoint that answers with what do returns. query is its Route.Query.
func (n *Node) operatorRoute(method, path, name string, status int, do func(context.Context, *plugins.RouteRequest) (any, error), query ...string) plugins.Route {
	route := plugins.Route{Method: method, Path: path, Name: name, Query: query, Here: true}
	if len(n.config.ClusterPrincipals) > 0 { // otherwise clients cannot use it
		route.OpenAPI = openAPI
	}
	route.Handle = func(ctx context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
		if !r.Is(plugins.LocalAdministrator) && !slices.ContainsFunc(n.config.ClusterPrincipals, r.Is) {
			return &plugins.RouteResponse{Err: plugins.ErrDenied}
		}
		var answer any
		var err error
		if late := admission.Rest(ctx, func() { answer, err = do(ctx, r) }); err == nil {
			err = late
		}
		if err != nil {
			return &plugins.RouteResponse{Err: n.commandError(err)}
		}
		body, err := json.Marshal(answer)
		return &plugins.RouteResponse{Status: status, Header: map[string]string{"Cache-Control": "no-cache, no-store"}, Body: body, Err: err}
	}
	return route
}

// logCommand writes the one line that each command leaves: who, what, on whom, and what became of
// it.
func (n *Node) logCommand(r *plugins.RouteRequest, what, on, done string, err error) {
	if err != nil {
		result := "command refused"
		if errors.Is(err, fsm.ErrUnknownOutcome) {
			result = "command has an unknown outcome"
		}
		n.log.Warn(result, "user", r.UserID, "from", r.Client, "command", what, "on", on, "error", OneLine(err))
		return
	}
	n.log.Info("command", "user", r.UserID, "from", r.Client, "command", what, "on", on, "done", done)
}

func (n *Node) membersView(context.Context, *plugins.RouteRequest) (any, error) {
	members, former, err := n.cluster.KnownNodes()
	return MemberList{members, former}, err
}

func (n *Node) transferCommand(ctx context.Context, r *plugins.RouteRequest) (any, error) {
	var body struct {
		To string `json:"to"`
	}
	if err := r.DecodeCommand(&body, `"to", the name of a node`); err != nil {
		return nil, err
	}
	return n.command(ctx, r, membership.Change{Action: membership.ActionTransfer, Name: body.To})
}

// command makes a change as the command line does, but never with force.
func (n *Node) command(ctx context.Context, r *plugins.RouteRequest, c membership.Change) (any, error) {
	done, err := n.changeMember(ctx, c, nil)
	n.logCommand(r, string(c.Action), c.Name, done, err)
	return ChangeStep{Done: done}, err
}

// commandError returns the answer for a command that was refused or whose outcome is unknown, and
// other errors as they are.
func (n *Node) commandError(err error) error {
	switch {
	case errors.Is(err, fsm.ErrUnknownOutcome): // the usual message is about an Idempotency-Key
		return protocol.Unavailable(OneLine(err), int(n.config.Timeouts.RetryAfter/time.Second))
	case errors.Is(err, membership.ErrNoMember), errors.Is(err, errNoArchive):
		return &plugins.Error{Status: http.StatusNotFound, Message: OneLine(err)}
	case errors.Is(err, membership.ErrQuorum), errors.Is(err, transport.ErrRefused), errors.Is(err, errNotNow):
		return &plugins.Error{Status: http.StatusConflict, Message: OneLine(err)}
	}
	return err
}
