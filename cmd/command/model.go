package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"quinto/api/kinds"
	"quinto/node"
	"quinto/node/model"
)

// modelTimeout bounds one request of quinto pull and quinto apply.
const modelTimeout = 2 * time.Minute

// serverFlags say which server has a model: a node on this machine, or one at a URL.
type serverFlags struct {
	adminFlags
	url, auth string
}

func (f *serverFlags) add(c *cobra.Command) *cobra.Command {
	f.adminFlags.add(c)
	c.Flags().StringVar(&f.url, "url", "", "use the server at `URL`, and not the running node of the data folder")
	c.Flags().StringVar(&f.auth, "auth", "", "log in at the URL as `USER:PASSWORD`, or with an API key (default $QUINTO_AUTH)")
	c.MarkFlagsMutuallyExclusive("url", "data")
	c.MarkFlagsMutuallyExclusive("url", "ini")
	c.MarkFlagsOneRequired("bucket")
	return c
}

func (f *serverFlags) use(c *cobra.Command, run func(model.Server) error) error {
	if c.Flags().Changed("url") { // an empty variable in a script must not mean this machine
		return asFailure(run(model.OverHTTP(&http.Client{Timeout: modelTimeout}, f.url, cmp.Or(f.auth, os.Getenv("QUINTO_AUTH")))))
	}
	if f.auth != "" {
		return errors.New("--auth needs --url")
	}
	settings, err := f.load(c)
	if err != nil {
		return err
	}
	f.existing = true
	conn, err := f.connect(c.Context(), settings)
	if err != nil {
		return err
	}
	err = run(func(ctx context.Context, r model.Request) (answer model.Response, err error) {
		err = node.Ask(ctx, conn, node.CallRequest, r, &answer)
		return answer, err
	})
	return asFailure(errors.Join(err, conn.Close()))
}

func readModel(file string) (*model.Model, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	m, err := model.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return m, nil
}

func pullCommand() *cobra.Command {
	var f serverFlags
	var bucket string
	c := &cobra.Command{
		Use:   "pull --bucket ID",
		Short: "Print the model of a bucket: its groups, collections, schemas, rules and permissions",
		Long: "Print the model of a bucket as JSON, for quinto apply: its groups, collections, schemas, rules\n" +
			"and permissions. It has no records, no members of groups, no owners of the bucket and no webhooks.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if !kinds.ValidName(bucket) {
				return fmt.Errorf("--bucket %q: the id of one bucket is needed", bucket)
			}
			return f.use(c, func(s model.Server) error {
				m, err := model.Pull(c.Context(), s, bucket)
				if err != nil {
					return err
				}
				out := json.NewEncoder(c.OutOrStdout())
				out.SetIndent("", "  ")
				out.SetEscapeHTML(false)
				return out.Encode(m)
			})
		},
	}
	c.Flags().StringVar(&bucket, "bucket", "", "the bucket with this `ID`")
	return f.add(c)
}

func applyCommand() *cobra.Command {
	var f serverFlags
	var patterns []string
	var dry bool
	c := &cobra.Command{
		Use:   "apply FILE --bucket ID",
		Short: "Give buckets the model in a file, and show what changes",
		Long: "Give buckets the model in a file, such as quinto pull prints. It shows what changes, and the\n" +
			"records that no longer fit. Each bucket changes in one transaction. No collection is deleted.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			m, err := readModel(args[0])
			if err != nil {
				return err
			}
			return f.use(c, func(s model.Server) error {
				ids, err := model.Buckets(c.Context(), s, patterns)
				for _, id := range ids { // anybody can create a bucket that matches, so one failure stops no other
					err = errors.Join(err, m.Apply(c.Context(), s, id, dry, c.OutOrStdout()))
				}
				return err
			})
		},
	}
	c.Flags().StringSliceVar(&patterns, "bucket", nil, "the bucket with this `ID`, or all that match a pattern such as 'org-*'; can be repeated")
	c.Flags().BoolVar(&dry, "dry-run", false, "show the changes and let the server check them, but write nothing")
	return f.add(c)
}

func typesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "types FILE",
		Short: "Print the TypeScript types of the model in a file, for connect<Model>()",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			m, err := readModel(args[0])
			if err == nil {
				_, err = io.WriteString(c.OutOrStdout(), m.TypeScript())
			}
			return err
		},
	}
}
