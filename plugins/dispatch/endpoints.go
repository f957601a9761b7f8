package dispatch

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// testTimeout limits a test over HTTP. The leader must answer before the node that forwarded the
// request gives up.
const testTimeout = 8 * time.Second

// commandNames has the commands that POST /__hooks__/NAME/COMMAND accepts.
var commandNames = []string{CommandPause, CommandResume, CommandRetry, CommandReplay, CommandRedeliver, CommandTest, CommandForget}

// Routes returns the endpoints of event listeners. GET /__hooks__ shows the same as `quinto
// hooks`, to Options.Watchers and Options.Operators. POST gives the same commands, and is only for
// Options.Operators. The leader answers all of them, because only it knows the attempts. Users
// who may write a bucket or a collection see the webhooks that its metadata declares.
func (d *Dispatcher) Routes() []plugins.Route {
	var all []plugins.Route
	for _, do := range commandNames {
		all = append(all, plugins.Route{Method: http.MethodPost, Path: "/__hooks__/:name/" + do, Name: "hook-" + do,
			Plan: func(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
				return d.planCommand(ctx, r, do)
			}})
	}
	all = append(all,
		plugins.Route{Method: http.MethodGet, Path: "/__hooks__", Name: "hooks", Plan: d.planLook},
		plugins.Route{Method: http.MethodGet, Path: "/__hooks__/:name", Name: "hook", Plan: d.planLook},
		plugins.Route{Method: http.MethodGet, Path: "/__hooks__/:name/replay", Name: "hook-replay-preview", Query: []string{"from", "since"}, Plan: d.planPreview})
	return append(all, d.declaredRoutes()...)
}

func (d *Dispatcher) isOperator(r *plugins.RouteRequest) bool {
	return r.Is(plugins.LocalAdministrator) || slices.ContainsFunc(d.o.Operators, r.Is)
}

func (d *Dispatcher) planLook(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	if !d.isOperator(r) && !slices.ContainsFunc(d.o.Watchers, r.Is) {
		return nil, plugins.ErrDenied
	}
	v, _, err := d.o.Leader.LeaderView()
	if err != nil {
		return nil, err
	}
	defer v.Close()
	o := Command{Do: CommandShow}
	if name := r.Params["name"]; name != "" {
		o = Command{Do: CommandDetails, Name: name}
	}
	a, err := d.Query(v, o)
	if errors.Is(err, ErrNoNotifier) {
		return nil, &plugins.Error{Status: http.StatusNotFound, Message: ErrNoNotifier.Error()}
	}
	a.Leads, a.Operator = true, d.isOperator(r)
	return answer(http.StatusOK, a, err)
}

// answer returns a plan that only answers, or err.
func answer(status int, v any, err error) (*plugins.RoutePlan, error) {
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(v)
	return &plugins.RoutePlan{Response: plugins.RouteResponse{Status: status, Body: body}}, err
}

// planCommand decides one command on the leader.
func (d *Dispatcher) planCommand(ctx context.Context, r *plugins.RouteRequest, do string) (*plugins.RoutePlan, error) {
	if !d.isOperator(r) {
		return nil, plugins.ErrDenied
	}
	o, err := readCommand(r, do)
	if err != nil {
		return nil, err
	}
	d.logCommand(ctx, r, o)
	if do == CommandTest {
		return d.planTest(ctx, o.Name)
	}
	v, _, err := d.o.Leader.LeaderView()
	if err != nil {
		return nil, err
	}
	defer v.Close()
	var a Answer
	ops, err := d.Plan(o, &a)(v)
	if err != nil {
		return nil, refusal(err)
	}
	o.Revision = max(o.Revision, a.From)
	p, err := answer(http.StatusAccepted, o, nil)
	p.Ops = ops
	return p, err
}

// commandKey marks a request whose command is in the log, because a request can be planned twice.
type commandKey struct{}

// logCommand logs who has given which command.
func (d *Dispatcher) logCommand(ctx context.Context, r *plugins.RouteRequest, o Command) {
	if _, ok := plugins.Recall(ctx, commandKey{}); !ok {
		d.log.Info("a command for a listener", "user", r.UserID, "command", o.Do, "notifier", o.Name, "revision", o.Revision, "reason", o.Reason)
		plugins.Remember(ctx, commandKey{}, true)
	}
}

// readCommand parses the body of a command. It refuses members that the command does not use.
func readCommand(r *plugins.RouteRequest, do string) (Command, error) {
	o := Command{Do: do, Name: r.Params["name"]}
	var body struct {
		Reason   *string       `json:"reason"`
		From     *fsm.Revision `json:"from"`
		Revision *fsm.Revision `json:"revision"`
		All      bool          `json:"all"`
	}
	if err := r.DecodeCommand(&body, `"reason" (pause), "from" (replay), "revision" or "all" (redeliver)`); err != nil {
		return o, err
	}
	switch {
	case body.Reason != nil && do != CommandPause, body.From != nil && do != CommandReplay, (body.Revision != nil || body.All) && do != CommandRedeliver:
		return o, badCommand("", fmt.Sprintf("this is not for %s", do))
	case do == CommandPause && body.Reason == nil:
		o.Reason = "paused by " + r.UserID
	case do == CommandPause:
		o.Reason, o.By = *body.Reason, r.UserID
	case do == CommandReplay && body.From == nil:
		return o, badCommand("from", "Required")
	case do == CommandReplay:
		o.Revision = *body.From
	case do == CommandRedeliver && (body.Revision != nil) == body.All:
		return o, badCommand("revision", `either "revision" or "all": true is needed`)
	case body.Revision != nil && *body.Revision == 0:
		return o, badCommand("revision", "a number above 0 is needed")
	case body.Revision != nil:
		o.Revision = *body.Revision
	}
	return o, nil
}

func badCommand(name, why string) error {
	return &plugins.Error{Status: http.StatusBadRequest, Location: "body", Name: name, Message: why}
}

// refusal returns the 4xx for a command that cannot be carried out.
func refusal(err error) error {
	status := http.StatusConflict
	switch {
	case isAny(err, ErrNoNotifier, ErrNoDeadLetter):
		status = http.StatusNotFound
	case isAny(err, ErrNoChange, ErrLongReason, ErrNoTest):
		status = http.StatusBadRequest
	case isAny(err, ErrConfigured, ErrDeclared):
	default:
		return err
	}
	return &plugins.Error{Status: status, Message: err.Error()}
}

func isAny(err error, of ...error) bool {
	return slices.ContainsFunc(of, func(one error) bool { return errors.Is(err, one) })
}

// testKey is the key of a test's result, so that the test is only sent once.
type testKey struct{ name string }

type testOutcome struct{ err error }

// planTest answers with the result of a test. If the receiver refuses it, the request still
// succeeds.
func (d *Dispatcher) planTest(ctx context.Context, name string) (*plugins.RoutePlan, error) {
	outcome, ok := plugins.Recall(ctx, testKey{name})
	if !ok {
		return nil, &plugins.Deferred{Work: func(ctx context.Context) error {
			inner, cancel := context.WithTimeout(ctx, testTimeout)
			defer cancel()
			err := d.Test(inner, name)
			if err != nil && inner.Err() != nil {
				err = fmt.Errorf("no answer within %v", testTimeout)
			}
			plugins.Remember(ctx, testKey{name}, &testOutcome{err})
			return ctx.Err()
		}}
	}
	taken := struct {
		Taken bool   `json:"taken"`
		Error string `json:"error,omitempty"`
	}{Taken: true}
	if err := outcome.(*testOutcome).err; err != nil {
		if isAny(err, ErrNoNotifier, ErrNoTest) {
			return nil, refusal(err)
		}
		taken.Taken, taken.Error = false, strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	return answer(http.StatusOK, taken, nil)
}

// shownDeadLetters limits the dead letters of one webhook that its declarer sees.
const shownDeadLetters = 100

// declaredHook is what users who may write a bucket or a collection see of a webhook that its
// metadata declares.
type declaredHook struct {
	Name        string            `json:"name"`
	URL         string            `json:"url"`      // without query
	Listener    string            `json:"listener"` // its name for the operator
	State       string            `json:"state"`
	Lag         uint64            `json:"lag"`     // how many revisions the slowest collection is behind
	Waiting     int               `json:"waiting"` // collections with undelivered changes
	Failing     int               `json:"failing"`
	Delivered   uint64            `json:"delivered"` // counted since this leader was elected
	Failed      uint64            `json:"failed"`
	Errors      []PartitionStatus `json:"errors"`
	Paused      *Paused           `json:"paused,omitempty"`
	Lost        *Lagged           `json:"lost,omitempty"`
	Dead        int               `json:"dead"`
	DeadLetters []DeadLetter      `json:"dead_letters"` // the newest
}

//go:embed openapi.yaml
var openAPI string

// declaredRoutes returns the endpoints that show declared webhooks to users who may write the
// declaring object. Without a plugin that declares any, there are none.
func (d *Dispatcher) declaredRoutes() []plugins.Route {
	if len(d.o.Declarers) == 0 {
		return nil
	}
	route := func(path, id string) plugins.Route {
		return plugins.Route{Method: http.MethodGet, Path: path, Name: id, Plan: d.planDeclared, OpenAPI: openAPI}
	}
	return []plugins.Route{
		route("/buckets/:bucket_id/webhooks", "bucket_webhooks"),
		route("/buckets/:bucket_id/collections/:collection_id/webhooks", "collection_webhooks"),
	}
}

func (d *Dispatcher) planDeclared(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	at := fsm.Path("").Child("buckets").Child(r.Params["bucket_id"])
	if id, ok := r.Params["collection_id"]; ok {
		at = at.Child("collections").Child(id)
	}
	if ok, err := r.May("write", at); err != nil || !ok {
		return nil, cmp.Or(err, plugins.ErrDenied)
	}
	if o, err := r.View.Get(at); err != nil {
		return nil, err
	} else if !o.Exists() {
		return nil, &plugins.Error{Status: http.StatusNotFound, Message: "There is no such object."}
	}
	v, _, err := d.o.Leader.LeaderView()
	if err != nil {
		return nil, err
	}
	defer v.Close()
	all, err := d.declaredHooks(v, at, func(then fsm.Revision) (bool, error) { return r.Could("write", at, then) })
	p, err := answer(http.StatusOK, map[string]any{"data": all}, err)
	if err == nil {
		p.Response.Header = map[string]string{"Cache-Control": "no-cache, no-store"}
	}
	return p, err
}

// declaredHooks returns the webhooks that the object at a path declares, by name. It includes
// dead letters only for changes that the client may see, according to shown.
func (d *Dispatcher) declaredHooks(v *fsm.View, at fsm.Path, shown func(fsm.Revision) (bool, error)) ([]declaredHook, error) {
	reports, err := d.DeclaredBy(v, at)
	if err != nil {
		return nil, err
	}
	all := []declaredHook{}
	for _, r := range reports {
		h := declaredHook{Name: r.Declared.Hook, URL: r.Declared.URL, Listener: r.Name, State: r.State, Lag: r.Lag, Waiting: r.Partitions, Failing: r.Failing,
			Delivered: r.Delivered, Failed: r.Failed, Errors: append([]PartitionStatus{}, r.Worst...), Paused: r.Paused, Lost: r.Lagged, Dead: r.DeadLetters}
		letters, err := Dead(v, r.Name)
		if err != nil {
			return nil, err
		}
		h.DeadLetters = []DeadLetter{}
		for _, letter := range letters[max(0, len(letters)-shownDeadLetters):] {
			if ok, err := shown(letter.Revision); err != nil {
				return nil, err
			} else if ok {
				h.DeadLetters = append(h.DeadLetters, letter)
			}
		}
		all = append(all, h)
	}
	slices.SortFunc(all, func(a, b declaredHook) int { return cmp.Compare(a.Name, b.Name) })
	return all, nil
}
