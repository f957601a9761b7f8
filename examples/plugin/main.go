// Command mine is all of quinto, with one more plugin and its command.
package main

import (
	"context"
	"os"

	_ "example.com/mine/bookmarks"

	"quinto/cmd/command"
	_ "quinto/plugins/standard"
)

func main() {
	os.Exit(command.Main(context.Background(), os.Args[1:], os.Stdout, os.Stderr))
}
