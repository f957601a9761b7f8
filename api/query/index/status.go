package index

import (
	"errors"
	"slices"
	"sync"

	"quinto/fsm"
)

// Status is a declared index as one node has it.
type Status struct {
	Def
	State    string `json:"state"`    // building or ready
	Progress int    `json:"progress"` // in percent
	Bytes    uint64 `json:"bytes"`    // on the disk, roughly
	Use
}

// Use says which queries an index has served since the node started.
type Use struct {
	Uses     int64         `json:"uses"`
	LastUsed fsm.Timestamp `json:"last_used,omitempty"` // ms
	Queries  []Shape       `json:"queries"`             // the most frequent first
}

// Shape counts the queries that differ only in their values.
type Shape struct {
	Query string `json:"shape"`
	Uses  int64  `json:"count"`
}

// Statuses returns how far the indexes that are declared for a list are. Errors are those of v.
func Statuses(v *fsm.View, list fsm.Path, declared []Def) ([]Status, error) {
	l, err := v.List(list)
	var c catalog
	k, kept := v.Deriver().(*Manager)
	if kept && err == nil {
		c, err = readCatalog(v, list)
	}
	all := make([]Status, len(declared))
	for i, d := range declared {
		s := &all[i]
		s.Def, s.State, s.Queries = d, "building", []Shape{}
		if x := c.of(d); x != nil {
			size, errSize := v.DiskBytes(x.prefix, after(x.prefix))
			s.Progress, s.Bytes, s.Use, err = x.progress(&l), size, k.uses.of(x), errors.Join(err, errSize)
			if x.Ready && !x.Behind {
				s.State = "ready"
			}
		}
	}
	return all, err
}

// Bounds of what is remembered about uses.
const (
	maxUsed   = 4096 // indexes
	maxShapes = 8    // of each
)

// uses has the Use of indexes by their numbers.
type uses struct {
	mu  sync.Mutex
	all map[uint64]*Use
}

func (u *uses) clear() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.all = map[uint64]*Use{}
}

func (u *uses) of(x *index) (use Use) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if known := u.all[x.Number]; known != nil {
		use = *known
	}
	use.Queries = append([]Shape{}, use.Queries...)
	return use
}

func (u *uses) note(x *index, shape string, now fsm.Timestamp) {
	u.mu.Lock()
	defer u.mu.Unlock()
	use := u.all[x.Number]
	if use == nil {
		for other := range u.all { // in the order of a map, which is as good as any
			if len(u.all) < maxUsed {
				break
			}
			delete(u.all, other)
		}
		use = &Use{}
		u.all[x.Number] = use
	}
	use.Uses, use.LastUsed = use.Uses+1, max(use.LastUsed, now)
	i := slices.IndexFunc(use.Queries, func(s Shape) bool { return s.Query == shape })
	if i < 0 { // it takes the place of the rarest
		i = min(len(use.Queries), maxShapes-1)
		use.Queries = append(use.Queries[:i], Shape{Query: shape})
	}
	use.Queries[i].Uses++
	slices.SortStableFunc(use.Queries, func(a, b Shape) int { return int(b.Uses - a.Uses) })
}
