package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"quinto/api/audit"
	"quinto/api/auth/session"
	"quinto/api/protocol"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/plugins"
)

// The paths of the endpoints for `quinto cluster`, without the version prefix.
const (
	// ClusterPath returns a ClusterStatus.
	ClusterPath = "/__cluster__"
	// HashPath returns the fsm.NodeHash of the node that is asked. With `?revision=N` the node
	// waits until it has applied revision N, and `_consistency` is as for ClusterPath. Users who
	// may not see the cluster only get the cluster's id, which is no secret and needs no revision.
	HashPath = "/__cluster__/hash"
)

// operatorPaths begin the paths of the endpoints for operators.
var operatorPaths = []string{ClusterPath, "/__backups__", "/__settings__", "/__log__", "/__audit__"}

// clusterPath reports whether path is that of an endpoint for operators. They also work after the
// end of the service.
func clusterPath(path []byte) bool {
	rest, ok := strings.CutPrefix(string(path), prefix)
	first, _, _ := strings.Cut(strings.TrimPrefix(rest, "/"), "/")
	return ok && slices.Contains(operatorPaths, "/"+first)
}

// ClusterStatus is what `quinto cluster status --json` prints. Its format is stable.
type ClusterStatus struct {
	Leader   string       `json:"leader"` // name; "": there is no known leader
	Term     uint64       `json:"term"`
	Revision fsm.Revision `json:"revision"` // the highest that a member has applied
	Members  []fsm.Member `json:"members"`
	// FeatureLevel is the feature level of the cluster's state. It rises when every member supports
	// a higher one. It is absent in a new state.
	FeatureLevel uint32 `json:"feature_level,omitempty"`
	// SettingsDiffer has, for each node, the names of the settings that change answers and differ
	// from the leader's. It is absent if all are equal, or if there is no TLS between the nodes.
	SettingsDiffer map[string][]string `json:"settings_differ,omitempty"`
	// Warnings say in words what is unwise about the cluster as a whole.
	Warnings []string `json:"warnings,omitempty"`
}

// zoneWarnings names the zones without which the voters are no majority.
func zoneWarnings(members []fsm.Member) (warnings []string) {
	votes, voters := map[string]int{}, 0
	for _, m := range members {
		if m.Suffrage == "voter" {
			votes[m.Zone]++
			voters++
		}
	}
	for _, zone := range slices.Sorted(maps.Keys(votes)) {
		if zone != "" && voters > 1 && voters-votes[zone] <= voters/2 {
			warnings = append(warnings, fmt.Sprintf("zone %s has %d of %d votes: if it fails, nobody can write", zone, votes[zone], voters))
		}
	}
	return warnings
}

// clusterStatus answers ClusterPath.
func (s *Server) clusterStatus(ctx context.Context, r *protocol.Request) *protocol.Response {
	allowed, age := s.maySeeCluster(ctx, r)
	if !allowed {
		return s.problem(errForbidden)
	}
	if refusal := s.followQuery(ctx, r); refusal != nil {
		return refusal
	}
	status, err := StatusOf(ctx, s.options.Node, s.options.State, s.options.SettingsDiffer)
	if err != nil {
		s.logger.Warn("cluster status", "error", err)
		return s.problem(errBusy)
	}
	answer := jsonResponse(fasthttp.StatusOK, encode(status))
	answer.Header = append(answer.Header, age...)
	return answer
}

// followQuery refuses a query with other parameters than the known ones, and catches up with the
// leader if the query asks for that. It returns nil if the request can be answered.
func (s *Server) followQuery(ctx context.Context, r *protocol.Request, known ...string) (refusal *protocol.Response) {
	if err := query.CheckParams(r.Query, known...); err != nil {
		return s.problem(malformed(err.Error()))
	}
	// Otherwise these endpoints wait for no leader, because they are needed most when there is none.
	// So the header does not count either, which clients send with all their reads.
	if values, _ := url.ParseQuery(r.Query); values.Has(protocol.ConsistencyParam) {
		if !slices.Equal(values[protocol.ConsistencyParam], []string{"linearizable"}) {
			return s.problem(malformed("_consistency can only be linearizable here."))
		}
		if _, ok := s.readable(ctx, fsm.Linearizable); !ok {
			return s.problem(errBehind)
		}
	}
	return nil
}

// StatusOf returns the status of the cluster, as the node n sees it. state is the state of n.
// differ returns the SettingsDiffer; it can be nil. The error is that of n.Members.
func StatusOf(ctx context.Context, n Node, state State, differ func() map[string][]string) (ClusterStatus, error) {
	members, err := n.Members(ctx)
	if err != nil {
		return ClusterStatus{}, err
	}
	status := ClusterStatus{Term: n.Term(), Members: members, FeatureLevel: state.FeatureLevel(), Warnings: zoneWarnings(members)}
	if leader, ok := n.Leader(); ok {
		status.Leader = leader.Name
	}
	if differ != nil {
		status.SettingsDiffer = differ()
	}
	if status.Members == nil {
		status.Members = []fsm.Member{}
	}
	for _, m := range members {
		status.Revision = max(status.Revision, m.Revision)
	}
	return status, nil
}

// clusterHash answers HashPath. It uses the state of this node, not the leader's, because the
// purpose is to compare them.
func (s *Server) clusterHash(ctx context.Context, r *protocol.Request) *protocol.Response {
	if refusal := s.followQuery(ctx, r, "revision"); refusal != nil {
		return refusal
	}
	fresh := fsm.Freshness{Level: fsm.Stale}
	if values, _ := url.ParseQuery(r.Query); values.Has("revision") {
		n, err := strconv.ParseUint(values.Get("revision"), 10, 64)
		if err != nil {
			return s.problem(malformed("revision is not a number."))
		}
		fresh = fsm.Freshness{Level: fsm.Session, Revision: fsm.Revision(n)}
	}
	if allowed, _ := s.maySeeCluster(ctx, r); !allowed {
		v, err := s.options.Node.View(ctx, fsm.Freshness{Level: fsm.Stale})
		if err != nil {
			return s.problem(errBusy)
		}
		defer v.Close()
		return jsonResponse(fasthttp.StatusOK, encode(map[string]string{"cluster_id": v.ClusterID()}))
	}
	hash, err := s.hash(ctx, fresh)
	if err != nil {
		s.logger.Warn("cluster hash", "error", err)
		if errors.Is(err, fsm.ErrCorrupt) {
			return s.problem(errInternal)
		}
		return s.problem(errBusy)
	}
	return jsonResponse(fasthttp.StatusOK, encode(hash))
}

func (s *Server) hash(ctx context.Context, fresh fsm.Freshness) (fsm.NodeHash, error) {
	v, err := s.options.Node.View(ctx, fresh)
	if err != nil {
		return fsm.NodeHash{}, err
	}
	defer v.Close()
	return v.NodeHash(s.options.Name)
}

// mayBeSeenBy returns the principals that settings let see the cluster.
func (s *Server) mayBeSeenBy() []string {
	return slices.Concat(s.options.Config.StatusPrincipals, s.options.Config.ClusterPrincipals)
}

// maySeeCluster reports whether the sender has one of the principals in
// quinto.cluster_status_principals or quinto.cluster_principals, or has signed in with `quinto
// admin`. The address does not matter: every
// user of this machine, and every proxy on it, has a local address, and so have all web pages in
// their browsers. Without a leader, age has the header that says how old the state is that has
// identified the sender.
func (s *Server) maySeeCluster(ctx context.Context, r *protocol.Request) (yes bool, age []protocol.HeaderField) {
	allowed := s.mayBeSeenBy()
	if slices.Contains(allowed, plugins.Everyone) { // the hello view shows no principals of anonymous users
		return true, nil
	}
	var who user
	if r.Header["authorization"] != "" {
		var err error
		if who, age, err = s.identify(ctx, r); err != nil || who.ID == "" { // the hello view has recorded that
			return false, age
		}
	}
	yes = slices.ContainsFunc(who.Principals, func(p string) bool { return p == plugins.LocalAdministrator || slices.Contains(allowed, p) })
	e := audit.Event{User: who.ID, Session: session.ID(r.Header["authorization"]), Address: r.Client, Action: "request", Object: r.Path, Result: audit.Refused}
	if yes {
		e.Action, e.Result, e.Admin, e.Class, e.Once = "admin.read", audit.OK, true, audit.Admins, audit.Key(e.User, e.Session, e.Address, e.Object)
	}
	if !yes || !slices.Contains(allowed, plugins.Authenticated) {
		s.options.Audit.Record(e)
	}
	return yes, age
}

// user is the sender of a request, as the hello view describes it.
type user struct {
	ID         string   `json:"id"`
	Principals []string `json:"principals"`
}

// identify returns the sender of r. It asks the hello view, so that credentials are checked in only
// one place. age is as in maySeeCluster.
func (s *Server) identify(ctx context.Context, r *protocol.Request) (who user, age []protocol.HeaderField, err error) {
	hello := *r
	hello.Method, hello.Path, hello.Query, hello.Body = fasthttp.MethodGet, "/", "", nil
	answer := s.options.Service.Do(ctx, &hello)
	if answer.Status != fasthttp.StatusOK {
		return who, nil, fmt.Errorf("api: cannot identify the user: status %d", answer.Status)
	}
	for _, f := range answer.Header {
		if f.Name == protocol.StalenessHeader {
			age = append(age, f)
		}
	}
	var body struct {
		User user `json:"user"`
	}
	if err := json.Unmarshal(answer.Body, &body); err != nil {
		return who, nil, fmt.Errorf("api: cannot identify the user: %w", err)
	}
	return body.User, age, nil
}
