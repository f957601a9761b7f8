package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"quinto/api"
	"quinto/api/audit"
	"quinto/cluster/membership"
	"quinto/fsm"
)

// MemberList is what `quinto cluster members --json` prints. Its format is stable.
type MemberList struct {
	Members []membership.KnownNode `json:"members"`
	// Former are the nodes that are no longer members, whose names cannot be used again.
	Former []membership.KnownNode `json:"former"`
}

// ChangeStep is one line of the answer to a change. The last one has Done or Error.
type ChangeStep struct {
	Step  string `json:"step,omitempty"`
	Done  string `json:"done,omitempty"`
	Error string `json:"error,omitempty"`
	Code  int    `json:"code,omitempty"` // exit code of the command
}

// Exit codes for the result of a change of members.
const (
	ChangeFailed  = 1
	ChangeQuorum  = 3 // refused: no living majority would be left
	ChangeUnknown = 4 // it is not known whether it was made
)

// changeCode returns the exit code for an error of ChangeMember.
func changeCode(err error) int {
	switch {
	case errors.Is(err, membership.ErrQuorum):
		return ChangeQuorum
	case errors.Is(err, fsm.ErrUnknownOutcome):
		return ChangeUnknown
	default:
		return ChangeFailed
	}
}

var readyCall = adminCall{name: CallReady, run: func(_ context.Context, n *Node, _ io.Reader, _ io.Writer) error {
	return n.cluster.Ready()
}}

var clusterStatusCall = adminCall{name: CallStatus, run: func(ctx context.Context, n *Node, _ io.Reader, out io.Writer) error {
	status, err := api.StatusOf(ctx, n.cluster, n.state, n.cluster.SettingsDiffer)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(status)
}}

var clusterHashCall = adminCall{name: CallHash, run: func(ctx context.Context, n *Node, _ io.Reader, out io.Writer) error {
	status, err := api.StatusOf(ctx, n.cluster, n.state, nil)
	if err != nil {
		return err
	}
	report, err := CompareHashes(&status, func(m *fsm.Member) (fsm.NodeHash, error) { return n.cluster.Hash(ctx, m, status.Revision) })
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(report)
}}

var clusterMembersCall = adminCall{name: CallMembers, run: func(ctx context.Context, n *Node, _ io.Reader, out io.Writer) error {
	if v, err := n.cluster.View(ctx, fsm.Freshness{}); err == nil { // otherwise, what this node knows
		v.Close()
	}
	members, former, err := n.cluster.KnownNodes()
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(MemberList{members, former})
}}

// changeGrace is how long a stopping node goes on with a change of members. One that takes longer
// mostly waits for a leader, and would use up the time of all running requests.
const changeGrace = 2 * time.Second

// changeMember is cluster.Node.ChangeMember, but does not stop half way if the command is interrupted
// or the browser is closed. If the node stops first, the error is fsm.ErrUnknownOutcome.
func (n *Node) changeMember(ctx context.Context, c membership.Change, say func(string)) (string, error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(n.ctx, func() { time.AfterFunc(changeGrace, cancel) })()
	done, err := n.cluster.ChangeMember(ctx, c, say)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%w: the node is stopping", fsm.ErrUnknownOutcome)
	}
	return done, err
}

var clusterChangeCall = callWith(CallChange, func(ctx context.Context, n *Node, change membership.Change, out io.Writer) error {
	var broken error
	tell := func(s ChangeStep) {
		if broken = errors.Join(broken, json.NewEncoder(out).Encode(s)); broken == nil {
			if f, ok := out.(interface{ Flush() }); ok {
				f.Flush()
			}
		}
	}
	done, err := n.changeMember(ctx, change, func(text string) { tell(ChangeStep{Step: text}) })
	if err != nil {
		callEvent(ctx).Result = audit.Failed
		tell(ChangeStep{Error: OneLine(err), Code: changeCode(err)})
	} else {
		tell(ChangeStep{Done: done})
	}
	return broken
})

// HashReport is what `quinto cluster hash --json` prints.
type HashReport struct {
	// Equal means that all nodes that answered have the same hashes, after the same entries.
	Equal    bool           `json:"equal"`
	Revision fsm.Revision   `json:"revision"` // the revision that all nodes had to reach
	Nodes    []fsm.NodeHash `json:"nodes"`
	Missing  []string       `json:"missing"` // members that did not answer
}

// Apart reports whether the nodes had applied different entries of the log.
func (r *HashReport) Apart() bool {
	return slices.ContainsFunc(r.Nodes, func(n fsm.NodeHash) bool { return n.Applied != r.Nodes[0].Applied })
}

// CompareHashes asks all members at once, and compares their answers.
func CompareHashes(s *api.ClusterStatus, ask func(m *fsm.Member) (fsm.NodeHash, error)) (HashReport, error) {
	nodes := make([]fsm.NodeHash, len(s.Members))
	errs := make([]error, len(s.Members))
	var wg sync.WaitGroup
	for i := range s.Members {
		wg.Go(func() { nodes[i], errs[i] = ask(&s.Members[i]) })
	}
	wg.Wait()
	report := HashReport{Equal: true, Revision: s.Revision, Missing: []string{}}
	for i, m := range s.Members {
		if errs[i] != nil {
			report.Missing = append(report.Missing, m.Name)
		} else {
			report.Nodes = append(report.Nodes, nodes[i])
		}
	}
	if len(report.Nodes) == 0 {
		return report, fmt.Errorf("no node answers: %w", errors.Join(errs...))
	}
	first := report.Nodes[0]
	for _, n := range report.Nodes {
		report.Equal = report.Equal && n.Applied == first.Applied && n.ClusterID == first.ClusterID && n.State == first.State && n.Full == first.Full
		report.Revision = max(report.Revision, n.Revision)
	}
	return report, nil
}
