package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"quinto/cluster/gossip"
)

// What an operator sees while a node waits: a node that finds no cluster says why, and so does a
// node that meets only nodes of another cluster.

const (
	waitQuiet = 5 * time.Second  // after which a node that is still looking for its cluster says so
	waitAgain = 30 * time.Second // between repetitions of that message
	namesTold = 8                // names in one message
)

// waiting controls how often a node that is not a member yet logs why.
type waiting struct{ next time.Time }

// tell logs why the node is waiting, if it is time to do so. err is the error of the last attempt.
func (w *waiting) tell(m *Manager, err error) {
	why := m.whyWaiting(err)
	m.waits.Store(&why)
	switch now := time.Now(); {
	case w.next.IsZero():
		w.next = now.Add(waitQuiet)
	case now.After(w.next):
		w.next = now.Add(waitAgain)
		m.log.Warn("not a member of a cluster yet", "why", why)
	}
}

// whyWaiting returns what keeps this node out of a cluster, as far as it can tell.
func (m *Manager) whyWaiting(err error) string {
	peers := m.gossip.Peers()
	switch {
	case len(peers) == 0:
		why := "no node answers by gossip at " + strings.Join(m.cfg.Join, ", ")
		if err != nil {
			why = err.Error() + "; " + why
		}
		if text := m.gossip.JoinFailure(); text != "" {
			why += ": " + text
		}
		if m.mux.Guarded() && !m.cfg.GossipKeys {
			why += "; a node with another userid_hmac_secret cannot be heard"
		}
		return why + " (a single node opens these ports only when it is started with --cluster and --gossip)"
	case err != nil:
		return err.Error()
	default:
		return fmt.Sprintf("the nodes that answer (%s) do not belong to a cluster, and this node was started without --expect", peerNames(peers))
	}
}

// ForeignNodes describes the nodes of other clusters that gossip finds. It returns "" when there are
// none.
func (m *Manager) ForeignNodes() string {
	own := m.ClusterID()
	foreign := slices.DeleteFunc(m.gossip.Peers(), func(p gossip.Meta) bool { return p.Cluster == "" || own == "" || p.Cluster == own })
	if len(foreign) == 0 {
		return ""
	}
	return "gossip finds nodes of another cluster, to which this data folder does not belong: " + peerNames(foreign)
}

// logForeignNodes logs the nodes of other clusters when they change, and returns the current
// description.
func (m *Manager) logForeignNodes(before string) string {
	now := m.ForeignNodes()
	if now != before && now != "" {
		m.log.Warn("gossip connects two clusters", "why", now)
	}
	return now
}

func peerNames(peers []gossip.Meta) string {
	names := make([]string, 0, len(peers))
	for _, p := range peers {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	if more := len(names) - namesTold; more > 0 {
		names = append(names[:namesTold], fmt.Sprintf("%d more", more))
	}
	return strings.Join(names, ", ")
}

// Waiting returns why this node is not a member yet, or "" if it is not waiting.
func (m *Manager) Waiting() string {
	if why := m.waits.Load(); why != nil {
		return *why
	}
	return ""
}
