package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/valyala/fasthttp"
	"golang.org/x/sync/errgroup"

	"quinto/internal/freeport"
	"quinto/internal/servers"
)

const (
	pocketUser, pocketSecret = "bench@example.org", "bench-bench"
	pocketID                 = 15 // length of an id
)

// startPocketBase starts one PocketBase server, because PocketBase has no clusters. It uses
// SQLite, and does not sync each commit. Records have one field with JSON. The client is the
// superuser, so no rules are checked.
func startPocketBase(ctx context.Context, program, dir string) (*contender, error) {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	data := filepath.Join(dir, "pocketbase")
	if _, err := servers.Run(exec.CommandContext(ctx, program, "superuser", "upsert", pocketUser, pocketSecret, "--dir", data)); err != nil {
		return nil, err
	}
	addr, err := freeport.Addr()
	if err != nil {
		return nil, err
	}
	p, err := servers.Start(data+".log", exec.Command(program, "serve", "--http", addr, "--dir", data))
	if err != nil {
		return nil, err
	}
	c := &contender{Name: "PocketBase", api: "/api", Addrs: []string{addr}, processes: []interface{ PID() int }{p}, stop: p.Kill}
	c.open, c.fill = c.openPocketBase, c.fillPocketBase
	err = p.Wait(ctx, func(ctx context.Context) error {
		_, body, err := c.call(ctx, http.MethodPost, "/collections/_superusers/auth-with-password", fmt.Appendf(nil, `{"identity":%q,"password":%q}`, pocketUser, pocketSecret))
		var answer struct{ Token string }
		if err == nil {
			err = json.Unmarshal(body, &answer)
		}
		c.auth = answer.Token
		return err
	})
	for _, made := range [][3]string{
		{http.MethodPost, "/collections", `{"name":"seed","type":"base","fields":[{"name":"data","type":"json"}]}`},
		{http.MethodPost, "/collections", `{"name":"load","type":"base","fields":[{"name":"data","type":"json"}]}`},
		{http.MethodPost, "/collections", `{"name":"files","type":"base","fields":[{"name":"attachment","type":"file"}]}`},
		{http.MethodPatch, "/settings", `{"batch":{"enabled":true,"maxRequests":500,"timeout":30}}`},
	} {
		if err == nil {
			_, _, err = c.call(ctx, made[0], made[1], []byte(made[2]))
		}
	}
	if err != nil {
		return nil, errors.Join(err, c.stop())
	}
	return c, nil
}

func pocketRecord(i int) string { return strings.ReplaceAll(recordID(i), "-", "")[:pocketID] }

func (c *contender) fillPocketBase(ctx context.Context, records int) error {
	const size = 500
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(2)
	for from := 0; from < records; from += size {
		group.Go(func() error {
			_, _, err := c.call(ctx, http.MethodPost, "/batch", pocketBatch(from, min(records, from+size), "seed", true))
			return err
		})
	}
	return group.Wait()
}

// pocketBatch returns a batch that creates the records [from, to), with their ids if named is
// set.
func pocketBatch(from, to int, collection string, named bool) []byte {
	b := []byte(`{"requests":[`)
	for i := from; i < to; i++ {
		if i > from {
			b = append(b, ',')
		}
		b = fmt.Appendf(b, `{"method":"POST","url":"/api/collections/%s/records","body":{`, collection)
		if named {
			b = fmt.Appendf(b, `"id":%q,`, pocketRecord(i))
		}
		b = append(appendRecord(append(b, `"data":`...), i), `}}`...)
	}
	return append(b, `]}`...)
}

func (c *contender) openPocketBase(_ context.Context, _ []string, workload string, records int) func(int) (session, error) {
	bodies, batches := createBodies(), make([][]byte, payloads/batchSize)
	for i := range batches {
		batches[i] = pocketBatch(payloadBase+i*batchSize, payloadBase+(i+1)*batchSize, "load", false)
	}
	done := func(status int, body []byte) error {
		if status != http.StatusOK || bytes.Contains(body, []byte(`"status":400`)) {
			return wrong(status, body)
		}
		return nil
	}
	op := func(r *rand.Rand, req *fasthttp.Request) check {
		switch {
		case workload == "batch":
			post(req, "http://bench/api/batch", batches[r.IntN(len(batches))])
		case workload == "read" || workload == "mixed" && r.IntN(100) >= writeShare:
			req.SetRequestURI("http://bench/api/collections/seed/records/" + pocketRecord(r.IntN(records)))
		default:
			post(req, "http://bench/api/collections/load/records", bodies[r.IntN(len(bodies))])
		}
		return done
	}
	return func(number int) (session, error) { return c.session(number, 1, op), nil }
}
