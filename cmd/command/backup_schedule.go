package command

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"quinto/api/config"
	"quinto/node"
)

func backupStatusCommand() *cobra.Command {
	var f adminFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "status", Short: "Show the backup schedule and the newest archives", Args: cobra.NoArgs,
		RunE: f.withSettings(func(c *cobra.Command, _ []string, settings *config.Config) error {
			var s node.BackupState
			if err := f.call(c.Context(), settings, node.CallBackupStatus, struct{}{}, &s); err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(c.OutOrStdout()).Encode(s)
			}
			if s.To == "" {
				return f.say(c, "there is no schedule: quinto.backup_to is empty")
			}
			turn := "another node makes them"
			if s.Mine {
				turn = "this node makes them"
			}
			problem := ""
			if s.Error != "" {
				problem = "\nfailing: " + s.Error
			}
			return f.say(c, "archives go to %s; %s\nnewest known: %s\nmade %d, failed %d, removed %d%s%s", s.To, turn, s.Last, s.Made, s.Failed, s.Removed, problem, s.Log)
		}),
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	f.add(c)
	return c
}
