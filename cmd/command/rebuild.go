package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"quinto/api"
	"quinto/api/config"
	"quinto/cluster"
	"quinto/cluster/membership"
	"quinto/fsm"
	"quinto/node"
)

func rebuildCommand() *cobra.Command {
	var f adminFlags
	var r remote
	c := &cobra.Command{
		Use: "rebuild --http URL", Short: "Empty a stopped node, so that it gets all data from the others", Args: cobra.NoArgs,
		Long: "Delete the data and the log of the stopped node in the data folder. It keeps its name, its id and\n" +
			"its vote, and gets everything from the leader at its next start. --http is any other node of the\n" +
			"cluster. Nothing is deleted unless there is a leader, and a majority of the voters is ready\n" +
			"without this node.",
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			return r.run(c, func(ctx context.Context, _ io.Writer) error {
				name, err := r.rebuild(ctx, settings)
				if err == nil {
					err = node.Audit(ctx, f.setup(settings), "rebuild", name)
				}
				if err != nil {
					return err
				}
				return f.say(c, "%s is empty now: start node %s as usual, and the leader sends it everything.", settings.Cluster.DataDir, name)
			})
		}),
	}
	c.Flags().StringVar(&r.rootFlag, "http", "", "`URL` of another node, such as http://127.0.0.1:8888")
	c.Flags().StringVar(&r.user, "auth", "", authUsage)
	c.Flags().StringVar(&r.ca, "ca", "", "for https, trust the certificate authorities in `FILE`")
	_ = c.MarkFlagRequired("http") // the flag exists
	f.add(c)
	return c
}

// rebuild checks that the cluster does not need the data of the node in c's data folder, and
// deletes it.
func (r *remote) rebuild(ctx context.Context, c *config.Config) (string, error) {
	dir := c.Cluster.DataDir
	name, err := membership.NameOf(dir)
	if err == nil && name == "" {
		err = fmt.Errorf("data folder %q does not belong to a node", dir)
	}
	if err != nil {
		return "", err
	}
	if node.Served(dir) {
		return "", fmt.Errorf("a process uses data folder %q: stop it first", dir)
	}
	var s api.ClusterStatus // a node that is behind may list members that were removed
	if err := r.get(ctx, r.base, api.ClusterPath+"?_consistency=linearizable", statusTimeout, &s); err != nil {
		return "", err
	}
	id, err := membership.OpenIdentity(dir, name)
	if err != nil {
		return "", err
	}
	if err := cmp.Or(belongs(id.Get(), &s), canSpare(name, &s)); err != nil {
		return "", err
	}
	return name, cluster.Rebuild(cluster.Config{Name: name, DataDir: dir}, filepath.Join(dir, node.StoreFolder), s.Members)
}

// belongs returns nil if the folder d is a member of the cluster with that status. A name does not
// tell: another cluster can have the same ones, and so can the nodes that a recovery has left behind.
func belongs(d membership.IdentityData, s *api.ClusterStatus) error {
	switch {
	case !slices.ContainsFunc(s.Members, func(m fsm.Member) bool { return m.ID == d.ID }):
		return fmt.Errorf("this folder of %s is not a member of the cluster of the node at --http: that is another cluster, or it has removed the folder", d.Name)
	case uint64(s.Revision) < d.Epoch:
		return fmt.Errorf("the node at --http knows nothing of the recovery of %s, and lacks what was written since: stop it", d.Name)
	}
	return nil
}

// canSpare returns why a node must not be emptied, or nil.
func canSpare(name string, s *api.ClusterStatus) error {
	voters, ready := 0, 0
	for _, m := range s.Members {
		if m.Suffrage != "voter" {
			continue
		}
		voters++
		if m.Name != name && m.Ready {
			ready++
		}
	}
	switch {
	case s.Leader == "" || s.Leader == name:
		return errors.New("no other node leads, so no node could send the data")
	case ready <= voters/2:
		return fmt.Errorf("only %d of %d voters are ready without %s, so it may have data that the others lack", ready, voters, name)
	}
	return nil
}
