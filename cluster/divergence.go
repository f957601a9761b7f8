package cluster

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/health"
	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// DefaultCompareInterval is how often a node compares its state with the other voters'.
const DefaultCompareInterval = 5 * time.Second

// stateHashes has the rolling hashes of a node.
type stateHashes []indexedHash

type indexedHash struct {
	index uint64
	hash  []byte
}

// Fields is part of wire.Message.
func (s *stateHashes) Fields() wire.Fields {
	return wire.Fields{1: wire.List((*[]indexedHash)(s), fsm.CheckpointsKept+1, func(h *indexedHash) wire.Fields {
		return wire.Fields{1: &h.index, 2: &h.hash}
	})}
}

func encodeStateCheckpoints(checkpoints []fsm.Checkpoint) []byte {
	var all stateHashes
	for _, m := range checkpoints {
		all = append(all, indexedHash{m.Index, m.Hash[:]})
	}
	return wire.Encode(&all)
}

func decodeStateCheckpoints(b []byte) (map[uint64][sha256.Size]byte, error) {
	var all stateHashes
	if err := wire.Decode(b, &all); err != nil {
		return nil, err
	}
	hashes := make(map[uint64][sha256.Size]byte, len(all))
	for _, h := range all {
		if len(h.hash) != sha256.Size {
			return nil, fmt.Errorf("%w: a hash between nodes", fsm.ErrCorrupt)
		}
		hashes[h.index] = [sha256.Size]byte(h.hash)
	}
	return hashes, nil
}

func (n *Node) serveCheckpoints(context.Context, []byte) (transport.Status, []byte) {
	return transport.StatusOK, encodeStateCheckpoints(n.fsm.Checkpoints())
}

// compareLoop compares this node's rolling hash with those of the other voters, at log positions
// that they have in common. If a majority of the voters contradicts this node, its answers would be
// wrong, so it goes out of service for good. It also writes that down, so that it stays out of
// service after a restart; `quinto cluster rebuild` repairs it. If there is no majority, nobody
// knows who is right: the difference is logged, and all nodes continue.
func (n *Node) compareLoop() {
	tick := time.NewTicker(n.cfg.CompareInterval)
	defer tick.Stop()
	last := ""
	for {
		select {
		case <-tick.C:
		case <-n.health.Failed():
			return
		case <-n.ctx.Done():
			return
		}
		own := n.fsm.Checkpoints()
		v := compareCheckpoints(own, n.peerCheckpoints(), n.members.Voters())
		if v.wrong {
			n.stopWithWrongState(&v)
			return
		}
		if v.text != last && v.text != "" {
			n.log.Error("nodes hold different states, and no majority says which is right", "what", v.text)
		}
		last = v.text
	}
}

// peerCheckpoints asks the other voters for their checkpoints. Voters that do not answer are left
// out.
func (n *Node) peerCheckpoints() map[string]map[uint64][sha256.Size]byte {
	ctx, cancel := context.WithTimeout(n.ctx, health.StatusTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	all := map[string]map[uint64][sha256.Size]byte{}
	for _, s := range n.members.Servers() {
		name := string(s.ID)
		if s.Suffrage != raft.Voter || name == n.cfg.Name {
			continue
		}
		wg.Go(func() {
			f, err := n.client.Call(ctx, name, n.members.PeerAddr(name, string(s.Address)), transport.CallCheckpoints, nil)
			if err != nil || f.Status != transport.StatusOK {
				return // no answer
			}
			checkpoints, err := decodeStateCheckpoints(f.Payload)
			if err != nil {
				n.log.Warn("bad state hashes from another node", "node", name, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all[name] = checkpoints
		})
	}
	wg.Wait()
	return all
}

// comparison is the result of a comparison.
type comparison struct {
	wrong bool     // a majority contradicts this node
	by    []string // the nodes of that majority
	at    uint64   // the log position
	text  string   // the nodes that differ when there is no majority; empty: none
}

// compareCheckpoints looks for the newest log position at which a majority of the voters agrees,
// and says whether this node is part of it.
func compareCheckpoints(own []fsm.Checkpoint, peers map[string]map[uint64][sha256.Size]byte, voters int) comparison {
	var open comparison
	for _, m := range slices.Backward(own) {
		by := map[[sha256.Size]byte][]string{}
		for name, checkpoints := range peers {
			if h, ok := checkpoints[m.Index]; ok {
				by[h] = append(by[h], name)
			}
		}
		if len(by[m.Hash])+1 > voters/2 && len(by[m.Hash]) > 0 {
			return comparison{}
		}
		for h, names := range by {
			if h == m.Hash {
				continue
			}
			slices.Sort(names)
			if len(names) > voters/2 {
				return comparison{wrong: true, by: names, at: m.Index}
			}
			if open.text == "" {
				open = comparison{at: m.Index, text: fmt.Sprintf("%s before entry %d", strings.Join(names, ", "), m.Index)}
			}
		}
	}
	return open
}

// stopWithWrongState takes this node out of service because its state is wrong.
func (n *Node) stopWithWrongState(v *comparison) {
	why := fmt.Sprintf("the state differs from that of %s after the entries below %d", strings.Join(v.by, ", "), v.at)
	if err := n.ident.Update(func(d *membership.IdentityData) { d.Damaged = why }); err != nil {
		n.log.Error("cannot note that the state is wrong", "error", err)
	}
	n.health.Halt(fmt.Errorf("cluster: %w: %s; `quinto cluster rebuild` gets it from the others", ErrDamaged, why))
}
