package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"quinto/api/audit"
	"quinto/api/config"
	"quinto/internal/logging"
	"quinto/plugins"
)

// inspectWait is how long a member has to send its settings or its log.
const inspectWait = 2 * time.Second

// Inspection is the answer of GET /__settings__ and GET /__log__.
type Inspection struct {
	// Leader is a name; empty: there is no known leader.
	Leader string `json:"leader"`
	// Nodes are all members, sorted by name.
	Nodes []Inspected `json:"nodes"`
	// Next is the value of _since that gets only newer lines of the log.
	Next string `json:"next,omitempty"`
}

// Inspected is what one node says about itself.
type Inspected struct {
	Name string `json:"name"`
	// Error says why the node has not answered.
	Error string `json:"error,omitempty"`
	// File is the path of the settings file.
	File     string         `json:"file,omitempty"`
	Settings []config.Shown `json:"settings,omitempty"`
	// Exposure says what strangers can do, if others can reach the node.
	Exposure []string `json:"exposure,omitempty"`
	// Differ names the settings that change answers and differ from the leader's. Hidden values are
	// only compared if there is TLS between the nodes.
	Differ []string `json:"differ,omitempty"`
	// Lines are the newest lines of the log, the oldest first.
	Lines []LogLine `json:"lines,omitempty"`
	// Events are what a search has found in the audit log.
	Events []audit.Event `json:"events,omitempty"`
	// NewestBackup is the Unix time of the newest archive that the node knows of.
	NewestBackup int64 `json:"newest_backup,omitempty"`
}

// inspectRPC asks a member for an Inspected. New fields can be added.
type inspectRPC struct {
	Do    string      `json:"do"` // one of the constants below
	Since int64       `json:"since,omitempty"`
	Level string      `json:"level,omitempty"`
	Audit audit.Query `json:"audit,omitzero"`
}

const (
	askSettings = "settings"
	askLog      = "log"
	askAudit    = "audit"
	askNewest   = "newest backup"
	askCommand  = "command" // a commandRPC
)

// answer answers the RPCs of other members. Secrets are removed here, before they travel.
func (n *Node) answer(ctx context.Context, request []byte) ([]byte, error) {
	var q inspectRPC
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	switch q.Do {
	case askSettings:
		return json.Marshal(Inspected{File: n.config.Path, Settings: n.config.Shown(), Exposure: n.Exposure(ctx)})
	case askCommand:
		return n.answerCommand(ctx, request)
	case askNewest:
		return json.Marshal(Inspected{NewestBackup: n.backups.newest()})
	case askAudit:
		return json.Marshal(n.searchAudit(ctx, q.Audit))
	case askLog:
		lines, censor := n.recent.after(q.Since, logging.Level(q.Level)), n.config.Censor()
		for i := range lines {
			lines[i].Text = censor(lines[i].Text)
		}
		return json.Marshal(Inspected{Lines: lines})
	}
	return n.answerBackups(ctx, request)
}

// inspect asks all members at once. One that does not answer is no error.
func (n *Node) inspect(ctx context.Context, wait time.Duration, request func(node string) inspectRPC) (*Inspection, error) {
	members, _, err := n.cluster.KnownNodes()
	if err != nil {
		return nil, err
	}
	names := map[string]bool{n.name: true} // it may not be a member yet
	for _, m := range members {
		names[m.Name] = true
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	all := &Inspection{Nodes: make([]Inspected, len(names))}
	var wg sync.WaitGroup
	for i, name := range slices.Sorted(maps.Keys(names)) {
		wg.Go(func() {
			all.Nodes[i] = n.inspectOne(ctx, name, request(name))
			all.Nodes[i].Name = name
		})
	}
	wg.Wait()
	if leader, ok := n.cluster.Leader(); ok {
		all.Leader = leader.Name
	}
	return all, nil
}

func (n *Node) inspectOne(ctx context.Context, name string, q inspectRPC) (one Inspected) {
	text, err := json.Marshal(q)
	if err == nil {
		text, err = n.cluster.Call(ctx, name, text)
	}
	if err == nil {
		err = json.Unmarshal(text, &one)
	}
	if err != nil {
		return Inspected{Error: OneLine(err)}
	}
	return one
}

func (n *Node) settingsView(ctx context.Context, _ *plugins.RouteRequest) (any, error) {
	all, err := n.inspect(ctx, inspectWait, func(string) inspectRPC { return inspectRPC{Do: askSettings} })
	if err != nil {
		return nil, err
	}
	leader := slices.IndexFunc(all.Nodes, func(one Inspected) bool { return one.Name == all.Leader && one.Error == "" })
	known := n.cluster.SettingsDiffer()
	for i := range all.Nodes {
		if one := &all.Nodes[i]; leader >= 0 && one.Error == "" {
			theirs := all.Nodes[leader].Settings
			names := slices.Concat(known[one.Name], notIn(one.Settings, theirs), notIn(theirs, one.Settings))
			slices.Sort(names)
			one.Differ = slices.Compact(names)
		}
	}
	return all, nil
}

// notIn returns the names of the shared settings that others lacks, or has with another value.
func notIn(settings, others []config.Shown) (names []string) {
	for _, s := range settings {
		same := func(o config.Shown) bool { return o.Name == s.Name && o.Value == s.Value && o.Hidden == s.Hidden }
		if s.Shared && !slices.ContainsFunc(others, same) {
			names = append(names, s.Name)
		}
	}
	return names
}

func (n *Node) logView(ctx context.Context, r *plugins.RouteRequest) (any, error) {
	level, since, err := logQuery(r.Query)
	if err != nil {
		return nil, err
	}
	all, err := n.inspect(ctx, inspectWait, func(node string) inspectRPC {
		return inspectRPC{Do: askLog, Since: since[node], Level: level}
	})
	if err != nil {
		return nil, err
	}
	var next []string
	for _, one := range all.Nodes {
		if len(one.Lines) > 0 {
			since[one.Name] = one.Lines[len(one.Lines)-1].Time
		}
		next = append(next, fmt.Sprintf("%d:%s", since[one.Name], one.Name))
	}
	all.Next = strings.Join(next, ",")
	return all, nil
}

// logQuery reads the parameters of GET /__log__. since has a time for each node, because their
// clocks differ.
func logQuery(raw string) (level string, since map[string]int64, err error) {
	wrong := func(name, message string) error {
		return &plugins.Error{Status: http.StatusBadRequest, Location: "querystring", Name: name, Message: message}
	}
	query, _ := url.ParseQuery(raw) // the server has checked it
	level = cmp.Or(query.Get("level"), "debug")
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, level) {
		return "", nil, wrong("level", "must be debug, info, warn or error")
	}
	since = map[string]int64{}
	for part := range strings.FieldsFuncSeq(query.Get("_since"), func(r rune) bool { return r == ',' }) {
		at, name, ok := strings.Cut(part, ":")
		if since[name], err = strconv.ParseInt(at, 10, 64); err != nil || !ok {
			return "", nil, wrong("_since", `must be "next" of an earlier answer`)
		}
	}
	return level, since, nil
}
