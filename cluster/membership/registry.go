package membership

import (
	"quinto/cluster/transport"
	"quinto/fsm"
)

// The names of the replicated settings of membership begin with these prefixes:
//
//   - node/NAME ties a name to the id of its data directory. It stays after the node was removed,
//     until the name is forgotten.
//   - removed/ID means that the directory with this id was removed. It stays forever, because the
//     directory may come back at any time.
//   - novote/NAME keeps a node from being promoted.
//   - url/ID has the public URL of the node with that directory. It only counts for a member.
const (
	nodeSetting    = "node/"
	removedSetting = "removed/"
	noVoteSetting  = "novote/"
	urlSetting     = "url/"
)

// The setting lostSetting + NAME has the id of a lost folder, whose name is free for an empty one.
// It is written together with the removal, so that a crash in between cannot leave the name taken.
const lostSetting = "lost/"

// Settings returns the prefixes of the replicated settings that belong to particular
// nodes: which folder a name has, who was removed, who has no vote, where clients reach them. A
// restored cluster has other nodes, so it deletes these settings.
func Settings() []string {
	return []string{nodeSetting, removedSetting, noVoteSetting, lostSetting, urlSetting}
}

// IsRemoved reports whether the data directory with that id was removed from this cluster, as far as
// f has applied the log. Once it is true, it stays true.
func IsRemoved(f *fsm.FSM, id string) bool {
	if id == "" {
		return false
	}
	v, err := f.View()
	if err != nil {
		return false
	}
	defer v.Close()
	name, err := v.Setting(removedSetting + id)
	return err == nil && name != nil
}

// Removed is IsRemoved for the state of this node, and for what its log proves committed.
func (c *Cluster) Removed(id string) bool { return c.logged.has(c.fsm, id) || IsRemoved(c.fsm, id) }

// KnownID returns the id that is tied to name, or "" when there is none.
func (c *Cluster) KnownID(name string) (string, error) {
	v, err := c.fsm.View()
	if err != nil {
		return "", err
	}
	defer v.Close()
	id, err := v.Setting(nodeSetting + name)
	return string(id), err
}

// Demoted reports whether name is a read replica: it has joined as one, or an operator has taken away its
// vote.
func (c *Cluster) Demoted(name string) bool {
	v, err := c.fsm.View()
	if err != nil {
		return true
	}
	defer v.Close()
	mark, err := v.Setting(noVoteSetting + name)
	return err != nil || mark != nil
}

// barred reports whether a name is that of a removed node, under which no new one can join. Unlike
// the id in a hello, a name is proved.
func (c *Cluster) barred(name string) bool {
	v, err := c.fsm.View()
	if err != nil {
		return false // this node may need a leader's snapshot
	}
	defer v.Close()
	return isBarred(v, name)
}

func isBarred(v *fsm.View, name string) bool {
	id, _ := v.Setting(nodeSetting + name) // after an error, this node may need a leader's snapshot
	lost, _ := v.Setting(lostSetting + name)
	gone, _ := v.Setting(removedSetting + string(id))
	return id != nil && gone != nil && string(lost) != string(id)
}

// Removals says whom a state refuses.
type Removals struct {
	Folders int      // how many were ever removed; it only grows
	Barred  []string // the names that cannot be used again, in order
}

// Removals returns those of this node's state. The error is that of reading the state.
func (c *Cluster) Removals() (r Removals, err error) {
	v, err := c.fsm.View()
	if err != nil {
		return r, err
	}
	defer v.Close()
	err = v.Settings(removedSetting, func(string, []byte) bool { r.Folders++; return true })
	if err != nil || r.Folders == 0 {
		return r, err
	}
	err = v.Settings(nodeSetting, func(name string, _ []byte) bool {
		if name = name[len(nodeSetting):]; isBarred(v, name) {
			r.Barred = append(r.Barred, name)
		}
		return true
	})
	return r, err
}

// NeverRemoved reports whether the state certainly knows of no removal.
func (c *Cluster) NeverRemoved() bool {
	v, err := c.fsm.View()
	if err != nil {
		return false
	}
	defer v.Close()
	none := true
	err = v.Settings(removedSetting, func(string, []byte) bool { none = false; return false })
	return err == nil && none
}

// KnownNode is a node that the cluster knows by name.
type KnownNode struct {
	Name string `json:"name"`
	ID   string `json:"id"` // of the data directory; empty when it is not known yet
	// Suffrage is "voter" or "nonvoter", or "" if the node is not a member.
	Suffrage string `json:"suffrage"`
	Cluster  string `json:"cluster"` // HOST:PORT of the cluster port, as configured
	// Held means that the node was demoted, so the leader does not promote it by itself.
	Held bool `json:"held,omitempty"`
}

// KnownNodes returns the members as Raft knows them, and the former members whose names are still
// taken because they were removed but not forgotten. It does not ask other nodes.
func (c *Cluster) KnownNodes() (members, former []KnownNode, err error) {
	v, err := c.fsm.View()
	if err != nil {
		return nil, nil, err
	}
	defer v.Close()
	members, former = []KnownNode{}, []KnownNode{}
	for _, s := range c.Servers() {
		name := string(s.ID)
		id, err := v.Setting(nodeSetting + name)
		if err != nil {
			return nil, nil, err
		}
		held, err := v.Setting(noVoteSetting + name)
		if err != nil {
			return nil, nil, err
		}
		addr := transport.ShownAddr(withoutName(string(s.Address)))
		members = append(members, KnownNode{Name: name, ID: string(id), Suffrage: Suffrage(s), Cluster: addr, Held: held != nil})
	}
	err = v.Settings(nodeSetting, func(name string, id []byte) bool {
		if name = name[len(nodeSetting):]; !c.IsMember(name) {
			former = append(former, KnownNode{Name: name, ID: string(id)})
		}
		return len(former) < maxKnownNodes
	})
	return members, former, err
}

// maxKnownNodes limits the former members that are returned.
const maxKnownNodes = 1000
