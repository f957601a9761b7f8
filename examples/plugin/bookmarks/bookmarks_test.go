package bookmarks_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	_ "example.com/mine/bookmarks"

	"quinto/cmd/command"
	"quinto/node"
	"quinto/node/nodetest"
)

const ann, bob = "basicauth:ann", "basicauth:bob"

// expect sends a request as a user, and looks for a text in the status and the body of the answer.
func expect(t *testing.T, n *node.Node, user, method, path, body, want string) {
	t.Helper()
	r, err := http.NewRequest(method, n.URL()+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	answer, err := n.Client(user).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if got := answer.Status + " " + string(text); err != nil || !strings.Contains(got, want) {
		t.Errorf("%s %s on %s: %s, %v; want %s", method, path, n.Name(), got, err, want)
	}
}

func TestOnThreeNodes(t *testing.T) {
	c := nodetest.Start(t, nodetest.Nodes(3))
	expect(t, c.Nodes[0], ann, "PUT", "bookmarks/go", `{"url": "https://go.dev/"}`, "200 OK")
	expect(t, c.Nodes[0], ann, "PUT", "bookmarks/empty", `{}`, "400 Bad Request")
	expect(t, c.Nodes[0], ann, "PUT", "bookmarks/%00", `{"url": "https://go.dev/"}`, "400 Bad Request")
	for _, n := range c.Nodes {
		expect(t, n, ann, "GET", "bookmarks", "", `200 OK {"go":{"url":"https://go.dev/"}}`)
		expect(t, n, bob, "GET", "bookmarks", "", "200 OK {}")
		expect(t, n, "", "GET", "bookmarks", "", "401 Unauthorized")
	}

	c.Stop(0)
	c.Start(0)
	expect(t, c.Nodes[0], ann, "GET", "bookmarks", "", "go.dev")

	var output strings.Builder
	args := append([]string{"clear-bookmarks", "--user", ann}, c.Flags(1)...)
	if code := command.Main(t.Context(), args, &output, &output); code != command.ExitOK {
		t.Fatalf("exit code %d: %s", code, &output)
	}
	expect(t, c.Nodes[2], ann, "GET", "bookmarks", "", "200 OK {}")
}
