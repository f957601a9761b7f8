package node

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"time"

	"quinto/api/auth"
	"quinto/api/config"
	"quinto/api/kinds"
	"quinto/api/plan"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/internal/wait"
	"quinto/node/importexport"
)

// JSONLimits returns the limits for every stored object.
func JSONLimits(c *config.Config) canon.Limits {
	return canon.Limits{Depth: c.Limits.JSONDepth, Members: c.Limits.JSONMembers, KeyBytes: c.Limits.JSONKeyBytes}
}

var kindsCall = adminCall{name: CallKinds, run: func(_ context.Context, n *Node, _ io.Reader, out io.Writer) error {
	kinds, err := n.kinds()
	if err != nil {
		return err
	}
	var plurals []string
	for _, k := range kinds {
		plurals = append(plurals, k.Plural)
	}
	return json.NewEncoder(out).Encode(plurals)
}}

var importCall = callWith(CallImport, func(ctx context.Context, n *Node, b importexport.Batch, out io.Writer) error {
	kinds, err := n.kinds()
	if err != nil {
		return err
	}
	p := importexport.Planner{Kinds: kinds, Limits: JSONLimits(n.config.Current()), RecordBytes: n.config.Current().Limits.RecordBytes, Mode: b.Mode, Source: b.Source, KeepsOld: n.keepsOld()}
	p.Privileged, p.OthersCreate = n.config.Privileged, len(n.config.Granted("collection", "create")) > 0
	p.StrictSchemas = n.config.SchemaValidation && !n.config.SchemaBacktracking
	redacted := importexport.Redact(b.Items, p.Limits, n.redactors)
	var done importexport.Done
	err = untilElected(ctx, func() error {
		_, err := n.adminPropose(ctx, !b.Notify, func(v *fsm.View) (ops []fsm.Op, err error) {
			p.Creator = func(bucket fsm.Path) (string, bool, error) { return n.creator(v, bucket) }
			ops, done, err = p.Plan(v, b.Items, b.Dry)
			if b.Dry || err != nil {
				return nil, err
			}
			return plan.WithTriggers(ctx, n.plugins.Declarations, v, ops)
		})
		return err
	})
	if err != nil {
		return err
	}
	done.Redacted = redacted
	return json.NewEncoder(out).Encode(done)
})

// creator is importexport.Planner.Creator.
func (n *Node) creator(v *fsm.View, bucket fsm.Path) (user string, admin bool, err error) {
	_, user, err = v.Usage(string(bucket))
	return user, auth.Holder(user, v).IsAny(n.config.Admins), err
}

// redactors return functions that remove secrets from the data of objects, for the kind with
// this plural.
func (n *Node) redactors(plural string) (all []func(data []byte) []byte) {
	for _, p := range n.plugins.Redactors {
		if f := p.Redactor(strings.TrimSuffix(plural, "s")); f != nil {
			all = append(all, f)
		}
	}
	return all
}

// A batch of an import is repeated while the nodes elect a leader.
const (
	importAttempts = 20
	importPause    = 500 * time.Millisecond
)

// untilElected repeats a step of an import. On a newer state that does no harm, whether or not the
// first attempt succeeded.
func untilElected(ctx context.Context, write func() error) error {
	for attempt := 1; ; attempt++ {
		err := write()
		again := errors.Is(err, fsm.ErrUnknownOutcome) || errors.Is(err, fsm.ErrNoLeader) || errors.Is(err, fsm.ErrOverloaded)
		if !again || attempt == importAttempts {
			return err
		}
		if !wait.Sleep(ctx, importPause) {
			return ctx.Err()
		}
	}
}

// ExportRequest chooses buckets by their ids. None: everything.
type ExportRequest struct {
	Buckets []string `json:"buckets"`
	// Lists, if there are any, are exported instead.
	Lists []fsm.Path `json:"lists,omitempty"`
	// SmallFiles puts the output of importexport.ExportSmallFiles before an export of buckets.
	SmallFiles bool `json:"small_files,omitempty"`
}

var exportCall = callWith(CallExport, func(ctx context.Context, n *Node, q ExportRequest, out io.Writer) error {
	return n.readKinds(ctx, func(v *fsm.View, all []*kinds.Kind) error {
		if len(q.Lists) > 0 {
			return importexport.ExportLists(ctx, v, all, q.Lists, out)
		}
		if q.SmallFiles {
			if err := importexport.ExportSmallFiles(v, q.Buckets, out); err != nil {
				return err
			}
		}
		return importexport.Export(ctx, v, all, q.Buckets, out)
	})
})

var surveyCall = callWith(CallSurvey, func(ctx context.Context, n *Node, s importexport.Survey, out io.Writer) error {
	return untilElected(ctx, func() error {
		return n.readKinds(ctx, func(v *fsm.View, all []*kinds.Kind) error {
			answer, err := s.Answer(ctx, v, all)
			if err != nil {
				return err
			}
			return json.NewEncoder(out).Encode(answer)
		})
	})
})

// readKinds calls read with the newest state, and the kinds of its objects.
func (n *Node) readKinds(ctx context.Context, read func(*fsm.View, []*kinds.Kind) error) error {
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return err
	}
	defer v.Close()
	all, err := n.kinds()
	if err != nil {
		return err
	}
	return read(v, all)
}
