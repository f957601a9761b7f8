package node

import (
	"context"
	"slices"
	"strings"

	"quinto/fsm"
)

// account returns the id of the object that stands for a user, and whether it exists. The id is
// empty if no kind has such users.
func (n *Node) account(r fsm.Reader, user string) (id string, exists bool, err error) {
	for _, k := range n.pluginKinds() {
		if k.User == nil {
			continue
		}
		if id, ok := strings.CutPrefix(user, k.User("")); ok && id != "" && !strings.Contains(id, "/") {
			o, err := r.Get(fsm.Path("/" + k.Plural).Child(id))
			return id, err == nil && o.Exists(), err
		}
	}
	return "", false, nil
}

// MissingAccounts returns the accounts that have rights in the settings but do not exist yet, as
// far as this node knows.
func (n *Node) MissingAccounts(ctx context.Context) (missing []string) {
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Stale})
	if err != nil {
		return nil // the node is closing
	}
	defer v.Close()
	for _, user := range n.config.Privileged {
		if id, exists, err := n.account(v, user); id != "" && !exists && err == nil {
			missing = append(missing, id)
		}
	}
	return missing
}

// MissingGroups is like MissingAccounts, for groups.
func (n *Node) MissingGroups(ctx context.Context) []string {
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Stale})
	if err != nil {
		return nil // the node is closing
	}
	defer v.Close()
	return slices.DeleteFunc(slices.Clone(n.config.Privileged), func(principal string) bool {
		if !fsm.Path(principal).IsObject() {
			return true
		}
		group, err := v.Get(fsm.Path(principal))
		return err != nil || group.Exists()
	})
}
