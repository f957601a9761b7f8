package history

import (
	"slices"
	"strconv"
	"sync"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// Trimming keeps the newest entries for each kind of object in a bucket. If only some users'
// entries are trimmed, it counts them for each user. When there are more than
// auto_trim_max_count + auto_trim_threshold entries, it deletes all but auto_trim_max_count.

// maxDrop limits how many entries one request deletes, so that trimming a history for the first
// time does not delay other writes.
const maxDrop = 5000

// counted is what trimming must know about an entry.
type counted struct {
	at   fsm.Position
	kind string // resource_name
	user string // empty: anonymous
}

// lastEntry and the path of a list name the time of the last entry that a request adds, in its memo.
const lastEntry = "history time "

// trim deletes the entries that are too many after the change adds one to list.
func (h *History) trim(c *plugins.Change, list fsm.Path) error {
	if h.trimMax == 0 {
		return nil
	}
	info, err := c.View.List(list)
	last, _ := c.Memo[lastEntry+string(list)].(fsm.Timestamp) // the view may not have it yet
	at, _ := fsm.Bump(max(info.Timestamp, last), c.Now, 0, false, false)
	c.Memo[lastEntry+string(list)] = at
	byUser := len(h.trimUsers) > 0
	if err != nil || byUser && (c.UserID == "" || !slices.Contains(h.trimUsers, c.UserID)) {
		return err
	}
	memo := "history " + strconv.FormatBool(byUser) + " " + c.Kind + " " + c.UserID + " " + string(list)
	ids, known := c.Memo[memo].([]string) // the entries that count, oldest first
	if !known {
		if info.Count < h.trimMax+h.trimThreshold { // no kind can have too many
			return nil
		}
		all, read := c.Memo["history "+string(list)].([]counted)
		if !read {
			if all, err = h.tallies.of(c.View, list); err != nil {
				return err
			}
			c.Memo["history "+string(list)] = all
		}
		for _, e := range all {
			if e.kind == c.Kind && (!byUser || e.user == c.UserID) {
				ids = append(ids, e.at.ID)
			}
		}
	}
	ids = append(ids, fsm.EntryID(list, at))
	added, _ := c.Memo[memo+" added"].(int64)
	c.Memo[memo+" added"] = added + 1
	dropped, _ := c.Memo["history dropped"].(int64)
	if excess := int64(len(ids)) - h.trimMax; excess > h.trimThreshold && dropped < maxDrop {
		n := min(excess, maxDrop-dropped)
		if added >= h.trimMax { // it drops entries of its own, whose ids follow from the time of the list
			err = c.View.RequireList(list)
		}
		c.Also(fsm.Op{Type: fsm.OpDropSystemRows, Path: list, Members: slices.Clone(ids[:n])})
		ids, c.Memo["history dropped"] = ids[n:], dropped+n
	}
	c.Memo[memo] = ids
	return err
}

// Limits of what is remembered about histories. Above them, histories are read again.
const (
	maxTallies      = 64
	maxTallyEntries = 200_000
)

// tallies remember the entries of histories that were written recently, so that a write only
// reads newer ones. They are a cache of the state. Each use compares the counts of the list to
// make sure that nothing else has changed.
type tallies struct {
	mu    sync.Mutex
	known map[fsm.Path]*tally
}

type tally struct {
	info    fsm.ListInfo // info about the list when it was read
	entries []counted    // oldest first; never changed in place
	staged  bool         // some belong to a request that is still being decided
}

// of returns the entries of a history that count, oldest first.
func (t *tallies) of(r fsm.Reader, list fsm.Path) ([]counted, error) {
	info, err := r.List(list)
	if err != nil || info.Count == 0 {
		return nil, err
	}
	t.mu.Lock()
	old := t.known[list]
	t.mu.Unlock()
	if old == nil || old.info.Revision > info.Revision || old.info.Tombstones != info.Tombstones {
		old = &tally{}
	}
	next, err := old.read(r, list, info)
	if err == nil && int64(len(next.entries)) != info.Count {
		next, err = new(tally).read(r, list, info)
	}
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.known == nil || len(t.known) >= maxTallies {
		t.known = map[fsm.Path]*tally{}
	}
	if len(next.entries) <= maxTallyEntries && !next.staged {
		t.known[list] = next
	}
	return next.entries, nil
}

// read adds the entries after the last known one.
func (t *tally) read(r fsm.Reader, list fsm.Path, info fsm.ListInfo) (*tally, error) {
	next := &tally{info: info, entries: slices.Clip(t.entries)}
	var from fsm.ScanOptions
	if n := len(t.entries); n > 0 {
		last := t.entries[n-1].at
		from.Start = &fsm.Position{LastModified: last.LastModified, ID: last.ID + "\x00"} // the next possible id
	}
	err := r.Scan(list, from, func(o *fsm.Object) bool {
		e := counted{at: fsm.Position{LastModified: o.LastModified, ID: o.Path.ID()}}
		next.staged = next.staged || o.Revision >= fsm.StagedRevision
		data := canon.Value(o.Data)
		if o.Of != nil && o.Of.Path != "" {
			e.kind = plugins.KindName(o.Of.Path)
		} else if kind, ok := data.Get("resource_name"); ok {
			e.kind, _ = kind.String()
		}
		if user, ok := data.Get("user_id"); ok {
			e.user, _ = user.String()
		}
		next.entries = append(next.entries, e)
		return true
	})
	return next, err
}
