package command

import (
	"fmt"
	"strings"
	"testing"

	"quinto/plugins"
)

type commandNamed string

func (name commandNamed) Commands() []plugins.Command { return []plugins.Command{{Name: string(name)}} }

// The one would run in place of the other. The last two are calls that the node answers itself.
func TestCommandOfAPluginCannotTakeAName(t *testing.T) {
	for _, name := range []string{"version", "create-user", "help", "ready", "write-records"} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if p := recover(); !strings.Contains(fmt.Sprint(p), "example.mine") {
					t.Errorf("it was added: %v", p)
				}
			}()
			addPluginCommands(rootCommand(), []plugins.Module{{Name: "example.mine", New: func() any { return commandNamed(name) }}})
		})
	}
}
