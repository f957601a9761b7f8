package command

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"quinto/api/attach/files"
	"quinto/api/config"
	"quinto/node"
)

func attachmentsCommand() *cobra.Command {
	f := adminFlags{existing: true}
	var request node.FilesCheck
	var asJSON bool
	check := &cobra.Command{
		Use: "check", Short: "Verify the files of a node, and list those that are lost", Args: cobra.NoArgs,
		Long: "Read every file of one node and compare its hash. Files that are absent or damaged are fetched\n" +
			"from the other nodes. The command lists those that it could not get, and then exits with 1.",
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			var r files.Report
			if err := f.call(c.Context(), settings, node.CallCheckFiles, request, &r); err != nil {
				return err
			}
			if err := printFilesReport(c.OutOrStdout(), &r, asJSON); err != nil || len(r.Problems) == 0 {
				return err
			}
			return failure{errors.New("this node lacks files")}
		}),
	}
	check.Flags().BoolVar(&request.Quick, "quick", false, "compare only the sizes")
	check.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	f.add(check)
	c := &cobra.Command{Use: "attachments", Short: "Look after the files on records"}
	c.AddCommand(check)
	return c
}

func printFilesReport(out io.Writer, r *files.Report, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(out).Encode(r)
	}
	var b strings.Builder
	for _, p := range r.Problems {
		owner := cmp.Or(string(p.Record), "(an unfinished upload)")
		if p.Lost {
			fmt.Fprintf(&b, "lost     %s  %s\n", owner, p.Name)
		} else {
			fmt.Fprintf(&b, "missing  %s  %s  %s\n", owner, p.Name, p.Error)
		}
	}
	if more := r.Missing + r.Lost - int64(len(r.Problems)); more > 0 {
		fmt.Fprintf(&b, "and %d more\n", more)
	}
	_, err := fmt.Fprintf(out, "%s%d file(s), %d bytes: %d repaired, %d missing, %d lost\n", b.String(), r.Files, r.Bytes, r.Repaired, r.Missing, r.Lost)
	return err
}
