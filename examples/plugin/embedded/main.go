// Command embedded is a program that has a node in it.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"

	_ "example.com/mine/bookmarks"

	"quinto/node"
	_ "quinto/plugins/standard"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	n, err := node.Open(ctx, node.Options{DataDir: "data"})
	if err != nil {
		return err
	}
	defer n.Close()
	fmt.Println("serving", n.URL())

	select {
	case <-ctx.Done():
	case <-n.Done():
	}
	return n.Err()
}
