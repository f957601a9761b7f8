package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"quinto/fsm"
	"quinto/plugins/accounts"
)

// UserRequest asks for an account. The command makes the hash, so that the password never leaves
// it.
type UserRequest struct {
	Name string `json:"name"`
	Hash string `json:"hash"`
}

var createUserCall = adminCall{name: CallCreateUser, run: func(ctx context.Context, n *Node, in io.Reader, _ io.Writer) error {
	var q UserRequest
	if err := readAdmin(in, &q); err != nil {
		return err
	}
	if !accounts.ValidName(q.Name) || q.Hash == "" {
		return fmt.Errorf("%q is not a valid username", q.Name)
	}
	if _, ok := n.kind("account"); !ok {
		return errors.New("the running node was started without the accounts plugin: restart it with the settings that this command read")
	}
	settings := n.settings("", "")
	_, err := n.Write(ctx, func(v *fsm.View) ([]fsm.Op, error) {
		if err := accounts.CheckSpelling(&settings, v, q.Name); err != nil {
			return nil, err
		}
		return accounts.Upsert(v, q.Name, q.Hash)
	})
	return err
}}

// MissingAccounts returns the accounts that have rights in the settings but do not exist yet, as
// far as this node knows.
func (n *Node) MissingAccounts(ctx context.Context) []string {
	if _, ok := n.kind("account"); !ok {
		return nil
	}
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Stale})
	if err != nil {
		return nil // the node is closing
	}
	defer v.Close()
	return slices.DeleteFunc(accounts.Privileged(n.config.Privileged), func(name string) bool {
		there, err := accounts.Exists(v, name)
		return there || err != nil
	})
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
