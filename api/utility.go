package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"os"
	"path"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/valyala/fasthttp"

	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// maxVersionFile limits the size of version.json, in bytes.
const maxVersionFile = 64 << 10

// Version is what `__version__` and `quinto version` show, in the format of Mozilla's version.json.
type Version struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Commit  string `json:"commit"`
	Source  string `json:"source"`
}

// unreleased is the version of a build that is not a release. It names the next release.
const unreleased = "0.1.0-dev"

// BuildVersion returns the Version of quinto, from what the Go tool has written into the program. If
// release is "", a build from a checkout is called unreleased.
func BuildVersion(release string) Version {
	info, _ := debug.ReadBuildInfo()
	v := versionOf(path.Dir(reflect.TypeFor[Version]().PkgPath()), cmp.Or(info, &debug.BuildInfo{}))
	if release != "" {
		v.Version = releaseVersion(release)
	}
	return v
}

// versionOf returns the version of a module. It says nothing of another program that embeds a node,
// because anybody can read it.
func versionOf(module string, info *debug.BuildInfo) Version {
	v := Version{Name: "quinto", Version: unreleased}
	for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
		if m.Path == module {
			v.Version = releaseVersion(strings.TrimPrefix(strings.Trim(m.Version, "()"), "v"))
		}
	}
	if strings.Contains(module, ".") { // the path of the module is a URL
		v.Source = "https://" + module
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && info.Main.Path == module {
			v.Commit = s.Value
		}
	}
	return v
}

// releaseVersion returns the version of a release, or unreleased for what the Go tool writes into a
// build of an untagged checkout: "devel", or "0.0.0", maybe with a time and a commit.
func releaseVersion(version string) string {
	if version == "" || version == "devel" || strings.HasPrefix(version, "0.0.0") {
		return unreleased
	}
	return version
}

// utility is an endpoint that this package answers: Kinto's name for it, and the handler.
type utility struct {
	name   string
	answer func(context.Context, *protocol.Request) *protocol.Response
}

// utilities returns the endpoints of this package by path. All take GET and HEAD.
func (s *Server) utilities() map[string]utility {
	version := sync.OnceValue(s.version)
	return map[string]utility{
		"/__heartbeat__":   {"heartbeat", s.heartbeat},
		"/__lbheartbeat__": {"lbheartbeat", s.lbheartbeat},
		"/__version__":     {"version", s.versionView(version)},
		"/contribute.json": {"contribute.json", fixed(func() []byte { return []byte(contribute) })},
		DocumentPath:       {"openapi", s.describer()},
		NodesPath:          {"nodes", s.nodes},
		ClusterPath:        {"cluster", s.clusterStatus},
		HashPath:           {"cluster_hash", s.clusterHash},
	}
}

func fixed(body func() []byte) func(context.Context, *protocol.Request) *protocol.Response {
	return func(context.Context, *protocol.Request) *protocol.Response {
		return jsonResponse(fasthttp.StatusOK, body())
	}
}

// BatchPart answers a part of a batch that asks for one of these endpoints. It returns nil for
// other paths, and for the endpoints of the cluster.
func (s *Server) BatchPart(ctx context.Context, r *protocol.Request) *protocol.Response {
	u, ok := s.utility[r.Path]
	if !ok || r.Path == ClusterPath || r.Path == HashPath {
		return nil
	}
	return s.answerUtility(ctx, r, u.answer)
}

func (s *Server) answerUtility(ctx context.Context, r *protocol.Request, f func(context.Context, *protocol.Request) *protocol.Response) *protocol.Response {
	return s.cors.Endpoint(r, utilityMethods, func() *protocol.Response { return f(ctx, r) })
}

var utilityMethods = []string{fasthttp.MethodGet, fasthttp.MethodHead}

// contribute is the body of contribute.json, in the format of Mozilla's schema for it.
const contribute = `{"name":"quinto","description":"Kinto's JSON storage service as one replicated binary.",` +
	`"repository":{"license":"Apache License (2.0)"},"participate":{"docs":"https://kinto.readthedocs.io/"},"bugs":{},` +
	`"keywords":["JSON","Go","Raft","REST","API","Database"]}`

// versionView returns the handler of __version__. If a setting asks for that, it answers 500
// without the file, as Kinto does.
func (s *Server) versionView(version func() []byte) func(context.Context, *protocol.Request) *protocol.Response {
	project := s.options.Config.Project
	if _, err := os.Stat(project.VersionJSONPath); err != nil && project.VersionNeedsFile {
		return func(context.Context, *protocol.Request) *protocol.Response { return s.problem(errInternal) }
	}
	return fixed(version)
}

// version returns the configured version.json, or the program's own version.
func (s *Server) version() []byte {
	path := s.options.Config.Project.VersionJSONPath
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() <= maxVersionFile {
		var compact bytes.Buffer // as Kinto writes all answers
		if text, err := os.ReadFile(path); err == nil && json.Compact(&compact, text) == nil {
			return compact.Bytes()
		}
		s.logger.Warn("version_json_path is not JSON", "path", path)
	}
	return encode(s.options.Version)
}

// NodesPath lists where clients reach the nodes, without the version prefix.
const NodesPath = "/__nodes__"

func (s *Server) nodes(context.Context, *protocol.Request) *protocol.Response {
	urls, complete := s.nodeURLs()
	if !complete { // clients replace the list that they have by this one
		return s.problem(errNodesUnknown)
	}
	answer := jsonResponse(fasthttp.StatusOK, encode(struct {
		Data     []string `json:"data"`
		Replicas bool     `json:"replicas,omitempty"` // so it is worth looking for the nearest
	}{urls, s.options.Node.HasReplicas()}))
	answer.Header = append(answer.Header, protocol.Field("Cache-Control", "no-cache"))
	return answer
}

// nodeURLs returns each quinto.public_url of the cluster, and nothing else: clients send their tokens
// there. The address of a node is often private, and so is the Host that a proxy passes on.
func (s *Server) nodeURLs() (all []string, complete bool) {
	public, complete := s.options.Node.PublicURLs()
	all = []string{}
	for _, address := range public {
		all = append(all, strings.TrimSuffix(strings.TrimSuffix(address, "/"), prefix)+prefix)
	}
	slices.Sort(all)
	return slices.Compact(all), complete
}

// heartbeatBody has Kinto's keys, followed by ours. If one of the booleans is false, the answer is
// a 503.
type heartbeatBody struct {
	Storage    bool         `json:"storage"`    // a read that the leader has confirmed
	Permission bool         `json:"permission"` // part of the same state
	Cache      bool         `json:"cache"`      // the state of this node can be read
	Ready      bool         `json:"ready"`      // the node has caught up with the cluster
	Writable   bool         `json:"writable"`   // the disk accepts writes
	Leader     bool         `json:"leader"`     // there is a known leader
	Revision   fsm.Revision `json:"revision"`   // of this node
	Role       string       `json:"role"`       // leader, follower or nonvoter
	Lag        uint64       `json:"lag"`        // revisions behind the leader
}

// lbheartbeat tells a load balancer whether to use this node. If no node can serve, all nodes say
// yes: clients then at least get reads that may be stale, and errors that say what is wrong.
func (s *Server) lbheartbeat(context.Context, *protocol.Request) *protocol.Response {
	if s.options.Node.OutOfRotation() != nil {
		return s.problem(errSpare)
	}
	return jsonResponse(fasthttp.StatusOK, []byte("{}"))
}

// heartbeat checks that this node can read its own state and, in the configured time, a state that
// the leader confirms.
func (s *Server) heartbeat(ctx context.Context, _ *protocol.Request) *protocol.Response {
	ctx, cancel := context.WithTimeout(ctx, s.options.Config.Timeouts.Heartbeat)
	defer cancel()
	var b heartbeatBody
	_, b.Leader = s.options.Node.Leader()
	b.Revision, b.Cache = s.readable(ctx, fsm.Stale)
	if fresh, ok := s.readable(ctx, fsm.Linearizable); ok {
		b.Revision, b.Storage, b.Permission = fresh, true, true
		_, b.Leader = s.options.Node.Leader()
	}
	b.Role, b.Lag = s.options.Node.Role()
	b.Ready, b.Writable = s.options.Node.Ready() == nil, s.options.Node.WriteError() == nil
	body, healthy := canon.Value(encode(b)), b.Storage && b.Permission && b.Cache && b.Ready && b.Writable && b.Leader
	for _, name := range slices.Sorted(maps.Keys(s.options.Health)) {
		passes := s.options.Config.ReadOnly || s.options.Health[name](ctx) == nil
		body, healthy = canon.Set(body, name, encode(passes)), healthy && passes
	}
	if healthy {
		return jsonResponse(fasthttp.StatusOK, body)
	}
	return jsonResponse(fasthttp.StatusServiceUnavailable, body)
}

// readable reports whether a state of this freshness can be read.
func (s *Server) readable(ctx context.Context, level fsm.Level) (fsm.Revision, bool) {
	v, err := s.options.Node.View(ctx, fsm.Freshness{Level: level})
	if err != nil {
		return 0, false
	}
	defer v.Close()
	_, err = v.List("/buckets")
	return v.Revision(), err == nil
}

// encode returns v as JSON. It is only called with types that have a JSON form.
func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}
