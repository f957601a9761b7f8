// Command quinto is a JSON storage server with Kinto's API that runs as a cluster of nodes.
package main

import (
	"context"
	"os"

	"quinto/cmd/command"
	_ "quinto/plugins/standard"
)

func main() {
	os.Exit(command.Main(context.Background(), os.Args[1:], os.Stdout, os.Stderr))
}
