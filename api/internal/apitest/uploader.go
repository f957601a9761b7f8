package apitest

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"quinto/api/attach/links"
	"quinto/api/protocol"
	"quinto/api/resource"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/defaultbucket"
)

// Uploader is a client of a Service with attachments. Locations are the names of the files.
type Uploader struct {
	*Client
	Node    *Node
	Rules   *links.Rules
	Aliases []plugins.Alias
}

// NewUploader takes settings as "name=value". alice has the collection of records.
func NewUploader(t testing.TB, hooks []plugins.BeforeCommit, settings ...string) *Uploader {
	flags := map[string]string{"attachment.randomize": "false"}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		flags[name] = value
	}
	cfg, n := Config(t, flags), NewNode(t)
	set, err := plugins.Registered().Open(t.Context(), []plugins.Settings{{Use: "kinto_attachment", Lookup: cfg.Lookup, Names: cfg.Names}, {Use: defaultbucket.Name}})
	if err != nil {
		t.Fatal(err)
	}
	c := &Uploader{Node: n, Rules: set.Capabilities[0].(*links.Rules), Aliases: set.Aliases}
	c.Client = &Client{T: t, Service: NewServiceOf(t, n, resource.Options{Config: cfg, Attachments: c.Rules, Hooks: hooks, Aliases: c.Aliases})}
	c.Service.UseFiles(func(context.Context, string, int64) (func(), error) { return func() {}, nil })
	c.WithRecords(0)
	return c
}

// Upload returns the POST of a file to a record.
func Upload(user, id, filename string, size int64, headers ...string) *protocol.Request {
	r := Request(user, "POST "+Records+"/"+id+"/attachment", "", headers...)
	r.Header["content-type"] = "multipart/form-data; boundary=" + rand.Text()
	r.Upload = &protocol.Upload{File: rand.Text(), Hash: fmt.Sprint("hash", size), Size: size, Filename: filename}
	return r
}

// Send is Want for a complete request.
func (c *Uploader) Send(status int, text string, r *protocol.Request) *protocol.Response {
	c.T.Helper()
	resp := c.Service.Do(c.T.Context(), r)
	if resp.Status != status || !strings.Contains(string(resp.Body), text) {
		c.T.Errorf("%s: got %d %s\nwant %d with %s", r.Path, resp.Status, resp.Body, status, text)
	}
	return resp
}

// View returns the state, until the test ends.
func (c *Uploader) View() *fsm.View {
	v, err := c.Node.Machine.View()
	if err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(v.Close)
	return v
}
