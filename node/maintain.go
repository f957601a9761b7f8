package node

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"

	"quinto/api/auth/session"
	"quinto/api/cells"
	"quinto/fsm"
	"quinto/plugins"
)

// deletionsPerWrite limits the operations in one transaction of flush-cache.
const deletionsPerWrite = 1000

var flushCacheCall = adminCall{name: CallFlushCache, run: func(ctx context.Context, n *Node, _ io.Reader, _ io.Writer) error {
	// Tokens end before sessions, so that none of them opens a session that stays.
	endSessions := func(v *fsm.View) ([]fsm.Op, bool, error) { return session.EndAll(v) }
	for _, next := range []func(*fsm.View) (ops []fsm.Op, more bool, err error){dropCacheRows, endSessions, dropCacheSettings} {
		for more := true; more; {
			_, err := n.Write(ctx, func(v *fsm.View) (ops []fsm.Op, err error) {
				ops, more, err = next(v)
				return ops, err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}}

// dropCacheRows returns operations that delete rows of the tables with Cache.
func dropCacheRows(r *fsm.View) (ops []fsm.Op, more bool, err error) {
	var failed error
	rows := 0
	err = r.Lists(func(list fsm.Path, l fsm.ListInfo) bool {
		if l.Count == 0 || !plugins.IsCache(list) {
			return true
		}
		op := fsm.Op{Type: fsm.OpDropSystemRows, Path: list}
		failed = r.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
			op.Members = append(op.Members, o.Path.ID())
			rows++
			return rows < deletionsPerWrite
		})
		ops = append(ops, op)
		return failed == nil && rows < deletionsPerWrite
	})
	return ops, rows >= deletionsPerWrite, errors.Join(err, failed)
}

// dropCacheSettings returns operations that delete what is stored below plugins.CachePrefix.
func dropCacheSettings(r *fsm.View) (ops []fsm.Op, more bool, err error) {
	err = r.Settings(plugins.CachePrefix, func(name string, _ []byte) bool {
		ops = append(ops, fsm.Op{Type: fsm.OpSetSetting, Name: name})
		return len(ops) < deletionsPerWrite
	})
	return ops, len(ops) >= deletionsPerWrite, err
}

// PurgeRequest asks to delete all but the newest tombstones of each list.
type PurgeRequest struct {
	Resources []string `json:"resources"`
	Keep      int      `json:"keep"`
}

// PurgeAnswer says what was deleted.
type PurgeAnswer struct {
	Deleted int64    `json:"deleted"`
	Unknown []string `json:"unknown"` // resources that the node does not have
}

var purgeDeletedCall = callWith(CallPurgeDeleted, func(ctx context.Context, n *Node, q PurgeRequest, out io.Writer) error {
	answer := PurgeAnswer{Unknown: []string{}}
	plurals := map[string]bool{}
	for _, name := range q.Resources {
		kind, ok := n.kind(name)
		if !ok {
			answer.Unknown = append(answer.Unknown, name)
			continue
		}
		plurals[kind.Plural] = true
	}
	for _, k := range n.pluginKinds() {
		if k.KeepTombstones {
			delete(plurals, k.Plural)
		}
	}
	lists, err := n.listsOf(ctx, func(list fsm.Path, l fsm.ListInfo) bool {
		return plurals[list.ID()] && l.Tombstones > int64(q.Keep)
	})
	if err != nil {
		return err
	}
	for _, list := range lists {
		dropped, err := n.purgeList(ctx, list, q.Keep)
		if err != nil {
			return err
		}
		answer.Deleted += dropped
	}
	return json.NewEncoder(out).Encode(answer)
})

// listsOf returns the lists that want accepts.
func (n *Node) listsOf(ctx context.Context, want func(fsm.Path, fsm.ListInfo) bool) ([]fsm.Path, error) {
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return nil, err
	}
	defer v.Close()
	var lists []fsm.Path
	err = v.Lists(func(list fsm.Path, l fsm.ListInfo) bool {
		if want(list, l) {
			lists = append(lists, list)
		}
		return true
	})
	return slices.Clip(lists), err
}

// purgeList deletes all but the newest keep tombstones of a list, and returns how many it
// deleted.
func (n *Node) purgeList(ctx context.Context, list fsm.Path, keep int) (int64, error) {
	var dropped int64
	_, err := n.Write(ctx, func(v *fsm.View) ([]fsm.Op, error) {
		dropped = 0
		if _, frozen, err := cells.Of(v, cells.BucketOf(list)); frozen || err != nil {
			return nil, err
		}
		var cutoff fsm.Timestamp
		seen := 0
		err := v.Scan(list, fsm.ScanOptions{Reverse: true, Tombstones: true}, func(o *fsm.Object) bool {
			if o.Deleted {
				seen++
			}
			cutoff = o.LastModified
			return seen <= keep
		})
		if err != nil || seen <= keep {
			return nil, err
		}
		l, err := v.List(list)
		dropped = l.Tombstones - int64(keep)
		return []fsm.Op{{Type: fsm.OpPurgeTombstones, Path: list, LastModified: cutoff, HasTime: true}}, err
	})
	return dropped, err
}
