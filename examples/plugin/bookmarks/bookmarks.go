// Package bookmarks is a plugin with a private table, two endpoints and a command.
package bookmarks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"quinto/fsm"
	"quinto/plugins"
)

// Limits for each user, because quotas do not count the rows of a table.
const (
	maxBookmarks = 100
	maxBodyBytes = 2000
)

func init() {
	plugins.Register(plugins.Module{
		Name: "example.bookmarks",
		New:  func() any { return plugin{} },
		Auto: func(*plugins.Settings) bool { return true }, // it needs no line in `includes`
	})
}

type bookmark struct {
	URL string `json:"url"`
}

// table has a list for each user. It is replicated, and erased with its user.
var table = plugins.NewTable[bookmark](plugins.TableOptions{Path: "/bookmarks/{user}/rows"})

// bookmarksOf returns the bookmarks of a user by name.
func bookmarksOf(r fsm.Reader, user string) (map[string]bookmark, error) {
	all := map[string]bookmark{}
	err := table.Scan(r, table.Of(user), func(at fsm.Path, b bookmark) bool {
		all[at.ID()] = b
		return true
	})
	return all, err
}

type plugin struct{}

// Routes implements plugins.RouteProvider.
func (plugin) Routes() []plugins.Route {
	return []plugins.Route{
		{Method: http.MethodGet, Path: "/bookmarks", Handle: list},
		{Method: http.MethodPut, Path: "/bookmarks/:name", Plan: put},
	}
}

// list runs on the node that got the request.
func list(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	if r.UserID == "" {
		return &plugins.RouteResponse{Err: plugins.ErrDenied}
	}
	all, err := bookmarksOf(r.View, r.UserID)
	if err != nil {
		return &plugins.RouteResponse{Err: err}
	}
	body, err := json.Marshal(all)
	return &plugins.RouteResponse{Status: http.StatusOK, Body: body, Err: err}
}

// put runs on the leader, maybe twice. It only says what to write.
func put(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if r.UserID == "" {
		return nil, plugins.ErrDenied
	}
	var b bookmark
	if len(r.Body) > maxBodyBytes || json.Unmarshal(r.Body, &b) != nil || b.URL == "" {
		return nil, &plugins.Error{Status: http.StatusBadRequest, Message: "A bookmark needs a short url."}
	}
	name := r.Params["name"]
	at := table.Of(r.UserID).Child(name)
	if at.CheckObject() != nil {
		return nil, &plugins.Error{Status: http.StatusBadRequest, Message: "A bookmark cannot have this name."}
	}
	// A scan is no part of the decision, so requests at the same time can pass the limit together.
	all, err := bookmarksOf(r.View, r.UserID)
	if err != nil {
		return nil, err
	}
	if _, replaces := all[name]; !replaces && len(all) >= maxBookmarks {
		return nil, &plugins.Error{Status: http.StatusForbidden, Message: "You have too many bookmarks."}
	}
	op, err := table.Put(at, b)
	return &plugins.RoutePlan{Ops: []fsm.Op{op}, Response: plugins.RouteResponse{Status: http.StatusOK, Body: []byte("{}")}}, err
}

// Commands implements plugins.CommandProvider.
func (plugin) Commands() []plugins.Command {
	return []plugins.Command{{
		Name: "clear-bookmarks", Short: "Delete the bookmarks of a user",
		Flags: []plugins.Flag{{Name: "user", Usage: "`ID` of the user, such as account:ann"}},
		Plan:  clearBookmarks,
	}}
}

// clearBookmarks runs in the node that the command reaches.
func clearBookmarks(args map[string]string, r fsm.Reader) ([]fsm.Op, string, error) {
	user := args["user"]
	if user == "" {
		return nil, "", errors.New("--user is needed")
	}
	ops, err := table.Clear(r, table.Of(user))
	return ops, fmt.Sprintf("%s has no bookmarks now", user), err
}
