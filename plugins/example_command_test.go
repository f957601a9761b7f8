package plugins_test

import (
	"fmt"

	"quinto/fsm"
	"quinto/plugins"
)

// Banner adds the command `quinto set-banner --text TEXT`, which stores a text on all nodes.
type Banner struct{}

func (Banner) Commands() []plugins.Command {
	return []plugins.Command{{
		Name: "set-banner", Short: "Set the text of the banner",
		Flags: []plugins.Flag{{Name: "text", Usage: "the new `TEXT`"}},
		Plan: func(args map[string]string, _ fsm.Reader) ([]fsm.Op, string, error) {
			op := fsm.Op{Type: fsm.OpSetSetting, Name: "example/banner", Value: []byte(args["text"])}
			return []fsm.Op{op}, "the banner is set", nil
		},
	}}
}

func ExampleCommandProvider() {
	var p plugins.CommandProvider = Banner{}
	ops, output, err := p.Commands()[0].Plan(map[string]string{"text": "Closed on Monday"}, nil)
	fmt.Printf("%s: %s %v\n", output, ops[0].Value, err)
	// Output: the banner is set: Closed on Monday <nil>
}
