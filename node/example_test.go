package node_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"

	"quinto/fsm"
	"quinto/node"
	"quinto/plugins"
)

func ExampleOpen() {
	dir, err := os.MkdirTemp("", "quinto")
	if err != nil {
		log.Panic(err)
	}
	defer os.RemoveAll(dir)

	n, err := node.Open(context.Background(), node.Options{DataDir: dir, Settings: map[string]string{"server.port": "0"}})
	if err != nil {
		log.Panic(err)
	}
	defer n.Close()

	answer, err := http.Get(n.URL() + "__heartbeat__")
	if err != nil {
		log.Panic(err)
	}
	defer answer.Body.Close()
	fmt.Println(answer.Status)
	// Output: 200 OK
}

// A program writes through a client, so that all rules apply, and can read the state directly.
func ExampleNode_Client() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "quinto")
	if err != nil {
		log.Panic(err)
	}
	defer os.RemoveAll(dir)
	n, err := node.Open(ctx, node.Options{DataDir: dir, Settings: map[string]string{"server.port": "0"}})
	if err != nil {
		log.Panic(err)
	}
	defer n.Close()

	for _, user := range []string{"", plugins.LocalAdministrator} {
		body := strings.NewReader(`{"data": {"id": "blog", "title": "My blog"}}`)
		answer, err := n.Client(user).Post(n.URL()+"buckets", "application/json", body)
		if err != nil {
			log.Panic(err)
		}
		answer.Body.Close()
		fmt.Println(answer.Status)
	}

	err = n.View(ctx, func(r fsm.Reader) error {
		bucket, err := r.Get("/buckets/blog")
		fmt.Println(string(bucket.Data))
		return err
	})
	if err != nil {
		log.Panic(err)
	}
	// Output:
	// 401 Unauthorized
	// 201 Created
	// {"title":"My blog"}
}
