package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"quinto/api/audit"
	"quinto/api/config"
	"quinto/plugins"
)

// AuditFolder has the audit log, in a data folder.
const AuditFolder = "audit"

// Limits of GET /__audit__.
const (
	auditPage       = 100
	maxAuditPage    = 500
	maxAuditWords   = 200 // bytes
	auditSearchTime = 4 * time.Second
)

// openAudit opens the audit log, once the node has its name.
func (n *Node) openAudit() error {
	c := n.config
	o := audit.Options{Node: n.name, MaxBytes: c.Audit.MaxBytes, Days: c.Audit.Days,
		Failed: func(err error) { n.log.Error("lines of the audit log are lost", "error", err) }}
	switch {
	case c.Audit.To == config.AuditOff:
		return nil
	case c.Audit.To == config.AuditStderr:
		o.Writer = n.stderr
	case c.Audit.To != "":
		o.Dir = c.Audit.To
		if err := checkWritable(o.Dir); err != nil {
			return fmt.Errorf("quinto.audit_log: %w", err)
		}
	case !c.Memory && n.below == &noSimulation:
		o.Dir = filepath.Join(c.Cluster.DataDir, AuditFolder)
	}
	n.audit = audit.Open(o)
	return nil
}

// checkWritable creates a folder, and tries it out. A full disk is no error: it must not stop a start.
func checkWritable(dir string) error {
	err := os.MkdirAll(dir, 0o700)
	var probe *os.File
	if err == nil {
		probe, err = os.CreateTemp(dir, "probe")
	}
	if err == nil {
		err = errors.Join(probe.Close(), os.Remove(probe.Name()))
	}
	if errors.Is(err, syscall.ENOSPC) {
		return nil
	}
	return err
}

// auditOwn records what the node does by itself.
func (n *Node) auditOwn(action, object string, err error) {
	e := audit.Event{Action: action, Object: object, Class: audit.Admins}
	n.audit.Record(withResult(e, err))
}

func withResult(e audit.Event, err error) audit.Event {
	if e.Result = cmp.Or(e.Result, audit.OK); err != nil {
		e.Result = audit.Failed // without the text, which can have the URL of a setting
	}
	return e
}

// AuditSearch is the answer of GET /__audit__.
type AuditSearch struct {
	// Data are the events of all nodes, the newest first.
	Data []audit.Event `json:"data"`
	// Nodes are all members. Events of those with an Error can be missing.
	Nodes []Inspected `json:"nodes"`
	// Next is the value of "before" that gets older events; empty: there are none.
	Next string `json:"next,omitempty"`
}

// searchAudit answers the RPC of a member.
func (n *Node) searchAudit(ctx context.Context, q audit.Query) Inspected {
	ctx, cancel := context.WithTimeout(ctx, auditSearchTime)
	defer cancel()
	events, err := n.audit.Search(ctx, q)
	one := Inspected{Events: events}
	if ctx.Err() != nil {
		one.Error = "the search has taken too long: give it a shorter range of time"
	} else if err != nil {
		one.Error = OneLine(err)
	}
	return one
}

func (n *Node) auditView(ctx context.Context, r *plugins.RouteRequest) (any, error) {
	q, err := auditQuery(r.Query)
	if err != nil {
		return nil, err
	}
	page := q.Limit
	q.Limit++ // to learn whether there are more
	all, err := n.inspect(ctx, auditSearchTime+time.Second, func(string) inspectRPC { return inspectRPC{Do: askAudit, Audit: q} })
	if err != nil {
		return nil, err
	}
	found := AuditSearch{Data: []audit.Event{}, Nodes: all.Nodes}
	for i := range all.Nodes {
		found.Data, all.Nodes[i].Events = append(found.Data, all.Nodes[i].Events...), nil
	}
	more := len(found.Data) > page
	if found.Data = audit.Newest(found.Data, page); more {
		found.Next = found.Data[page-1].Time.Format(time.RFC3339Nano)
	}
	return found, nil
}

// auditQuery reads the parameters of GET /__audit__.
func auditQuery(raw string) (q audit.Query, err error) {
	wrong := func(name, message string) error {
		return &plugins.Error{Status: http.StatusBadRequest, Location: "querystring", Name: name, Message: message}
	}
	values, _ := url.ParseQuery(raw) // the server has checked it
	q.Limit = auditPage
	texts := map[string]*string{"q": &q.Words, "user": &q.User, "action": &q.Action, "result": &q.Result}
	times := map[string]*time.Time{"since": &q.Since, "before": &q.Before}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch text := values.Get(name); {
		case texts[name] != nil:
			*texts[name] = text
		case times[name] != nil:
			if times[name].UnmarshalText([]byte(text)) != nil || times[name].UTC().Year() > 9999 || times[name].UTC().Year() < 1 {
				return q, wrong(name, "must be a time like 2026-11-22T13:05:00Z")
			}
			*times[name] = times[name].UTC()
		case name == "_limit":
			if q.Limit, err = strconv.Atoi(text); err != nil || q.Limit < 1 || q.Limit > maxAuditPage {
				return q, wrong(name, "must be a number from 1 to "+strconv.Itoa(maxAuditPage))
			}
		}
	}
	if !slices.Contains([]string{"", audit.OK, audit.Refused, audit.Failed, audit.Unknown}, q.Result) {
		return q, wrong("result", "must be ok, refused, failed or unknown")
	}
	if len(q.Words) > maxAuditWords {
		return q, wrong("q", "is longer than "+strconv.Itoa(maxAuditWords)+" bytes")
	}
	return q, nil
}

// commandHeader tells the node which command makes a call.
const commandHeader = "Quinto-Command"

type (
	commandKey struct{}
	callerKey  struct{}
	eventKey   struct{}
)

// WithCommand returns a context for the calls of a command, such as "quinto restore". The audit log
// names it.
func WithCommand(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, commandKey{}, name)
}

func commandOf(ctx context.Context) string {
	name, _ := ctx.Value(commandKey{}).(string)
	return name
}

// commandEvent returns the event of a command that somebody runs on the node's machine.
func commandEvent(ctx context.Context, name string, by caller) audit.Event {
	return audit.Event{User: adminUser, Address: by.String(), Action: "command." + name, Detail: commandOf(ctx), Admin: true, Class: audit.Admins}
}

// Audit records a command that has changed the data folder of a stopped node without opening it.
func Audit(ctx context.Context, o Setup, name, object string) (err error) {
	n := newNode(o)
	if n.name, err = NameOf(n.config); err == nil {
		err = n.openAudit()
	}
	if err != nil {
		return err
	}
	defer n.audit.Close()
	n.auditCommand(ctx, name, object, nil)
	return nil
}

// auditCommand records a command of this process.
func (n *Node) auditCommand(ctx context.Context, name, object string, err error) {
	e := commandEvent(ctx, name, thisProcess())
	e.Object = object
	n.audit.Record(withResult(e, err))
}

// callEvent returns the event of the call that is running, which the call can complete.
func callEvent(ctx context.Context) *audit.Event { return ctx.Value(eventKey{}).(*audit.Event) }

// runCall runs a call and records it. All calls pass here, of running and of stopped nodes.
func (n *Node) runCall(ctx context.Context, call adminCall, by caller, in io.Reader, out io.Writer) error {
	e := commandEvent(ctx, call.name, by)
	var input head
	err := call.run(context.WithValue(ctx, eventKey{}, &e), n, io.TeeReader(in, &input), out)
	e.Object = strings.TrimSpace(e.Object + " " + input.object())
	switch call.name {
	case CallReady, CallStatus, CallBackupStatus: // monitors ask every few seconds
		e.Once = audit.Key(call.name, e.Detail, strconv.Itoa(by.uid))
	case CallImport, CallSurvey, CallImportFile, CallExportFile, CallWriteRecords, CallRequest: // one command makes thousands of them
		e.Once, e.Object = audit.Key(call.name, e.Address, strconv.FormatBool(err == nil)), ""
	}
	n.audit.Record(withResult(e, err))
	return err
}

// head keeps the beginning of the input of a call.
type head []byte

const headBytes = 64 << 10

// Write implements io.Writer.
func (h *head) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), headBytes-len(*h))]...)
	return len(p), nil
}

// object returns what a call is about, from those members of its input that never have a secret.
func (h head) object() string {
	var named struct {
		Action, Do, Kind, Name, User, Account, Collection string
		Buckets, Resources                                []string
	}
	_ = json.Unmarshal(h, &named) // other input names nothing
	words := slices.Concat([]string{named.Action, named.Do, named.Kind, named.Name, named.User, named.Account, named.Collection}, named.Buckets, named.Resources)
	return strings.Join(slices.DeleteFunc(words, func(word string) bool { return word == "" }), " ")
}
