package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"quinto/api"
	"quinto/api/config"
	"quinto/fsm"
	"quinto/internal/wait"
	"quinto/node"
)

const (
	statusTimeout = 10 * time.Second
	hashTimeout   = 5 * time.Minute // a full hash reads all data of a node
	maxAnswer     = 1 << 20         // bytes of an answer that are read at most
	hashAttempts  = 6               // attempts to get the hashes of all nodes at the same entry
	hashPause     = 500 * time.Millisecond
	versionPrefix = "/v1"
)

// errDiffer is returned when nodes have different data at the same revision.
var errDiffer = errors.New("the nodes differ after the same entries: one of them is damaged")

// errMissing is returned when some nodes did not answer, and the others are equal.
var errMissing = errors.New("not all members answered: the others may differ")

// remote is a node that is asked over HTTP, or through its data folder.
type remote struct {
	adminFlags        // for the data folder
	base       string // without a slash at the end
	user       string // "name:password" or empty
	asJSON     bool
	rootFlag   string
	ca         string // PEM file with authorities to trust in addition to the system's; empty: none
	client     *http.Client
}

func clusterCommand() *cobra.Command {
	var r remote
	c := &cobra.Command{Use: "cluster", Short: "Show a cluster and change its members"}
	status := &cobra.Command{
		Use: "status", Short: "Show the leader and the members", Args: cobra.NoArgs, Long: "Show the leader and the members." + askedLong,
		RunE: func(c *cobra.Command, _ []string) error {
			settings, err := r.local(c)
			if err != nil {
				return err
			}
			return r.run(c, func(ctx context.Context, out io.Writer) error { return r.status(ctx, out, settings) })
		},
	}
	hash := &cobra.Command{
		Use: "hash", Short: "Compare the data of all nodes", Args: cobra.NoArgs,
		Long: "Compare the data of all nodes at one revision. Each node reads all of its data for this." + askedLong,
		RunE: func(c *cobra.Command, _ []string) error {
			settings, err := r.local(c)
			if err != nil {
				return err
			}
			return r.run(c, func(ctx context.Context, out io.Writer) error { return r.hash(ctx, out, settings) })
		},
	}
	for _, sub := range []*cobra.Command{status, hash, r.waitCommand()} {
		sub.Flags().StringVar(&r.rootFlag, "http", "http://127.0.0.1:8888", "ask the node at `URL`; any node will do")
		sub.Flags().StringVar(&r.user, "auth", "", authUsage)
		sub.Flags().StringVar(&r.ca, "ca", "", "for https, trust the certificate authorities in `FILE`")
		sub.Flags().BoolVar(&r.asJSON, "json", false, "print JSON")
		r.add(sub)
		c.AddCommand(sub)
	}
	c.AddCommand(memberCommands()...)
	c.AddCommand(recoverCommand(), rebuildCommand())
	return c
}

const authUsage = "log in as `USER:PASSWORD`, or with the token of a session (default $QUINTO_AUTH)"

// askedLong says which node is asked.
const askedLong = "\n\n" +
	"With --data, or if a node is running in the default data folder, the command asks that node\n" +
	"through its folder. Otherwise, and with --http, it asks a node over HTTP. That node's settings must\n" +
	"name your user in quinto.cluster_status_principals. Log in with --auth."

// local returns the settings of the node to ask through its data folder, or nil if a node is to be
// asked over HTTP.
func (r *remote) local(c *cobra.Command) (*config.Config, error) {
	given := c.Flags().Changed("data") || c.Flags().Changed("ini")
	if c.Flags().Changed("http") && !given {
		return nil, nil
	}
	settings, err := r.load(c)
	if given {
		return settings, err
	}
	if err == nil && !settings.Memory {
		if node.Served(settings.Cluster.DataDir) {
			return settings, nil
		}
	}
	return nil, nil
}

func (r *remote) run(c *cobra.Command, f func(context.Context, io.Writer) error) error {
	base, err := baseURL(r.rootFlag)
	if err != nil {
		return err
	}
	r.base, r.stderr = base, c.ErrOrStderr()
	if r.client, err = clientTrusting(r.ca); err != nil {
		return err
	}
	defer r.client.CloseIdleConnections()
	return asFailure(f(c.Context(), c.OutOrStdout()))
}

// baseURL returns the URL of a node without its version. A missing scheme means http.
func baseURL(text string) (string, error) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", fmt.Errorf("--http %q: not the URL of a node, such as http://127.0.0.1:8888", text)
	}
	return strings.TrimSuffix(strings.TrimRight(u.Scheme+"://"+u.Host+u.Path, "/"), versionPrefix), nil
}

// get sends a GET to the node at base and decodes its answer into v.
func (r *remote) get(ctx context.Context, base, path string, timeout time.Duration, v any) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+versionPrefix+path, nil)
	if err != nil {
		return err
	}
	auth := cmp.Or(r.user, os.Getenv("QUINTO_AUTH"))
	if user, password, ok := strings.Cut(auth, ":"); ok {
		request.SetBasicAuth(user, password)
	} else if auth != "" {
		request.Header.Set("Authorization", "Bearer "+auth)
	}
	answer, err := r.client.Do(request)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok { // its text repeats the URL
			err = u.Err
		}
		return fmt.Errorf("%s does not answer: %w", base, err)
	}
	defer func() { _ = answer.Body.Close() }() // only read
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		return fmt.Errorf("%s: %w", base, err)
	}
	switch {
	case answer.StatusCode == http.StatusForbidden || answer.StatusCode == http.StatusUnauthorized:
		return fmt.Errorf("%s refuses to answer: ask a node on this machine through its folder (--data), or log in with --auth as one of quinto.cluster_status_principals. "+
			"A user with a second factor needs the token of a session there", base)
	case answer.StatusCode != http.StatusOK:
		return fmt.Errorf("%s answers %s: %s", base, answer.Status, body[:min(len(body), 200)])
	}
	if err := json.Unmarshal(body, v); err != nil {
		return fmt.Errorf("%s is not a quinto node: %w", base, err)
	}
	return nil
}

// fetchStatus asks the node with these settings, or the one at base if settings is nil.
func (r *remote) fetchStatus(ctx context.Context, settings *config.Config) (s api.ClusterStatus, err error) {
	if settings == nil {
		err = r.get(ctx, r.base, api.ClusterPath, statusTimeout, &s)
	} else {
		ctx, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		err = r.ask(ctx, settings, node.CallStatus, struct{}{}, &s)
	}
	return s, err
}

func (r *remote) status(ctx context.Context, out io.Writer, settings *config.Config) error {
	s, err := r.fetchStatus(ctx, settings)
	if err != nil {
		return err
	}
	return r.printStatus(out, s)
}

func (r *remote) printStatus(out io.Writer, s api.ClusterStatus) error {
	if r.asJSON {
		return json.NewEncoder(out).Encode(s)
	}
	leader := s.Leader
	if leader == "" {
		leader = "none"
	}
	fmt.Fprintf(out, "leader %s, term %d, revision %d\n\n", leader, s.Term, s.Revision)
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NAME\tROLE\tSUFFRAGE\tHTTP\tCLUSTER\tREVISION\tLAG\tREADY\tVERSION\tZONE\tSTALENESS")
	for _, m := range s.Members {
		ready := "no"
		if m.Ready {
			ready = "yes"
		}
		if m.Replica {
			m.Role = "replica"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\t%s\n", m.Name, m.Role, m.Suffrage, m.HTTP, m.Cluster, m.Revision, m.Lag, ready, cmp.Or(m.Version, "?"),
			cmp.Or(m.Zone, "-"), staleness(&m))
	}
	for _, name := range slices.Sorted(maps.Keys(s.SettingsDiffer)) {
		fmt.Fprintf(t, "\nsettings of %s differ from the leader's: %s\n", name, strings.Join(s.SettingsDiffer[name], ", "))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if names := behindOthers(&s); len(names) > 0 {
		fmt.Fprintf(out, "\nfeature level %d; a higher one must wait for %s\n", s.FeatureLevel, strings.Join(names, ", "))
	}
	for _, text := range s.Warnings {
		fmt.Fprintf(out, "\n%s\n", text)
	}
	line := "\n" // before the first alarm
	for _, m := range s.Members {
		for _, text := range m.Alarms {
			fmt.Fprintf(out, "%s%s: %s\n", line, m.Name, text)
			line = ""
		}
	}
	return nil
}

// staleness says how old the data of a member is, or how far its snapshot has come.
func staleness(m *fsm.Member) string {
	switch {
	case m.SnapshotBytes > 0:
		return fmt.Sprintf("snapshot: %d%% of %.1f MB", 100*m.SnapshotReceived/m.SnapshotBytes, float64(m.SnapshotBytes)/1e6)
	case m.Staleness == 0:
		return "?"
	}
	return fmt.Sprintf("%.1fs", float64(m.Staleness)/1000)
}

// behindOthers returns the members that keep the cluster at its feature level although another
// member supports a higher one. During an upgrade, these are the nodes that are still to be
// upgraded.
func behindOthers(s *api.ClusterStatus) (names []string) {
	higher := false
	for _, m := range s.Members {
		if higher = higher || m.FeatureLevel > s.FeatureLevel; m.FeatureLevel <= s.FeatureLevel {
			names = append(names, m.Name)
		}
	}
	if !higher {
		return nil
	}
	return names
}

// hash asks all nodes for their hashes. While clients write, and for a moment afterwards (the
// positions of event listeners are stored without a new revision), nodes are at different entries
// of the log. So a difference only counts if it stays. With settings, the node in their data folder
// asks the others. Otherwise each node is asked over HTTP.
func (r *remote) hash(ctx context.Context, out io.Writer, settings *config.Config) error {
	var report node.HashReport
	for attempt := range hashAttempts {
		var err error
		if settings == nil {
			report, err = r.hashes(ctx)
		} else {
			report = node.HashReport{}
			err = r.ask(ctx, settings, node.CallHash, struct{}{}, &report)
		}
		if err != nil {
			return err
		}
		if report.Equal || attempt == hashAttempts-1 {
			break
		}
		if !wait.Sleep(ctx, hashPause) {
			return ctx.Err()
		}
	}
	if err := r.printHashes(out, report); err != nil {
		return err
	}
	switch {
	case report.Apart():
		return errors.New("the nodes were never at the same entry of the log: try again when nobody writes")
	case !report.Equal:
		return errDiffer
	case len(report.Missing) > 0:
		return errMissing
	}
	return nil
}

func (r *remote) hashes(ctx context.Context) (node.HashReport, error) {
	var s api.ClusterStatus
	if err := r.get(ctx, r.base, api.ClusterPath, statusTimeout, &s); err != nil {
		return node.HashReport{}, err
	}
	scheme, _, _ := strings.Cut(r.base, "://") // all members use the same scheme
	return node.CompareHashes(&s, func(m *fsm.Member) (h fsm.NodeHash, err error) {
		if m.HTTP == "" {
			return h, errors.New("no answer")
		}
		err = r.get(ctx, scheme+"://"+m.HTTP, fmt.Sprintf("%s?revision=%d", api.HashPath, s.Revision), hashTimeout, &h)
		if err == nil && h.Full == "" {
			err = fmt.Errorf("%s gives its hashes only to quinto.cluster_status_principals", m.Name)
		}
		return h, err
	})
}

func (r *remote) printHashes(out io.Writer, report node.HashReport) error {
	if r.asJSON {
		return json.NewEncoder(out).Encode(report)
	}
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NAME\tREVISION\tSTATE\tFULL")
	for _, n := range report.Nodes {
		fmt.Fprintf(t, "%s\t%d\t%s\t%s\n", n.Name, n.Revision, n.State, n.Full)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, name := range report.Missing {
		fmt.Fprintf(out, "%s did not answer and was not compared\n", name)
	}
	if report.Equal {
		fmt.Fprintf(out, "\nall nodes that answered are equal at revision %d\n", report.Revision)
	}
	return nil
}
