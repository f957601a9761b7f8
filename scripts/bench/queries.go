package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"syscall"
	"time"

	"github.com/valyala/fasthttp"
	"golang.org/x/sync/errgroup"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

const (
	writerConns, writerRate = 16, 500 // creates a second beside the builder
	maxBuildCells           = 12
	buildLimit              = 30 * time.Minute

	builderAim   = 1.5 // p99 of writers, as a multiple of that without a build
	indexCostAim = 3   // per cent of the processor time of a create
)

// queryMemoryAims are in MB, for the two sizes.
var queryMemoryAims = [2]int64{450, 600}

// measureQueries returns the part that compares queries on times as many records as --records says.
// size is the index of its goals.
func measureQueries(times, size int) func(context.Context, options, string) (*part, error) {
	return func(ctx context.Context, o options, dir string) (_ *part, err error) {
		n := orders(times * o.records)
		all, versions, err := n.start(ctx, o, dir)
		defer func() { err = errors.Join(err, stopAll(all[:])) }()
		if err != nil {
			return nil, err
		}
		p := &part{title: fmt.Sprintf("%d records", n), how: fmt.Sprintf("Medians in ms, of %d interleaved rounds. %s.", o.rounds, versions)}
		p.questions(ctx, all, n, o.rounds, size)
		progress("%s", p.text.String())
		q := all[0]
		p.say("quinto's memory after the load and these queries: %s. Its folder has %d MB.", q.memory(), servers.FileBytes(q.Nodes[0].Dir)/1e6)
		memory := servers.Memory(q.Nodes[0].PID(), "VmRSS") / 1e6
		p.aim(memory <= queryMemoryAims[size], fmt.Sprintf("%d MB", memory), "memory ≤ %d MB", queryMemoryAims[size])
		return p, errors.Join(p.builder(ctx, o, q, n), p.indexCost(ctx, o, q, n))
	}
}

// start starts and fills quinto, PocketBase and Kinto, all at once. The caller stops those that are
// not nil, also after an error.
func (n orders) start(ctx context.Context, o options, dir string) (all [3]*contender, versions string, err error) {
	pocketBase, err := servers.Tool(ctx, ".", "pocketbase")
	if err != nil {
		return all, "", err
	}
	group, loading := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		defer progress("the load of quinto has ended")
		settings := append([]string{fmt.Sprintf("kinto.batch_max_requests = %d", bigBatch)}, historySettings...)
		if all[0], err = startQuinto(loading, testcluster.Options{Binary: o.quinto, Dir: filepath.Join(dir, "quinto"), Settings: settings}); err != nil {
			return err
		}
		if err := n.intoQuinto(loading, all[0]); err != nil {
			return err
		}
		if err := all[0].awaitIndexes(loading, seedPath); err != nil || o.small {
			return err
		}
		return all[0].rest(loading)
	})
	group.Go(func() (err error) {
		defer progress("the load of PocketBase has ended")
		if all[1], err = startPocketBase(loading, pocketBase, dir); err != nil {
			return err
		}
		return n.intoPocketBase(loading, all[1], dir)
	})
	group.Go(func() (err error) {
		defer progress("the load of Kinto has ended")
		// Without the timeout, a query that the client has given up would slow down the next server.
		all[2], versions, err = startKinto(loading, dir, kintoSetup{kinto: historySettings, postgres: []string{"statement_timeout=25s"},
			fill: func(c *contender, pg *servers.Postgres) error { return n.intoKinto(loading, c, pg) }})
		return err
	})
	err = group.Wait()
	syscall.Sync() // what the loads have written must not go to the disk while writers are measured
	return all, "PocketBase " + moduleVersion(pocketBase, "github.com/pocketbase/pocketbase") + ". " + versions, err
}

// indexesReady reports whether all indexes of a collection are built.
func (c *contender) indexesReady(ctx context.Context, collection string) (bool, error) {
	_, body, err := c.call(ctx, http.MethodGet, collection+"/indexes", nil)
	return bytes.Count(body, []byte(`"state":`)) == bytes.Count(body, []byte(`"state":"ready"`)), err
}

func (c *contender) awaitIndexes(ctx context.Context, collection string) error {
	for end := time.Now().Add(buildLimit); time.Now().Before(end); time.Sleep(fillPause) {
		if ready, err := c.indexesReady(ctx, collection); ready || err != nil {
			return err
		}
	}
	return errors.New("the indexes were not built")
}

// questions measures and writes the table of queries.
func (p *part) questions(ctx context.Context, all [3]*contender, n orders, rounds, size int) {
	questions := n.questions()
	found := make([][len(all)]answers, len(questions))
	for round := range rounds {
		for i := 0; i < len(questions) && ctx.Err() == nil; i++ {
			for j, c := range all {
				found[i][j].ask(c, &questions[i], n, round)
			}
		}
	}
	p.table("query", all[0].Name, all[1].Name, all[2].Name, "how quinto read it")
	for i, q := range questions {
		own := &found[i][0]
		p.row(q.what, own, &found[i][1], &found[i][2], own.how)
		if goal := q.goals[size]; goal > 0 {
			p.aim(own.failure == "" && own.median() <= goal, own, "%s: ≤ %v ms", q.what, goal)
		}
	}
	p.chart("ms", 1, 1, 2, 3)
}

// creates returns writers of new orders. rate is that of load.
func (n orders) creates(c *contender, collection string, span time.Duration, rate float64) load {
	return load{on: c, conns: writerConns, time: span, rate: rate, op: func(r *rand.Rand, req *fasthttp.Request) check {
		post(req, "http://bench/v1"+collection+"/records", []byte(`{"data":`+n.at(r.Int()).json()+`}`))
		return checkCreated
	}}
}

// builder measures writers of the large collection while it gets another index, and without that.
func (p *part) builder(ctx context.Context, o options, c *contender, n orders) error {
	writers := n.creates(c, seedPath, o.time, writerRate)
	var without, with []cell
	alone := []step{{"writers", func() (cell, error) { return writers.run(ctx) }, &without}}
	if err := takeRounds(ctx, o.rounds, alone); err != nil {
		return err
	}
	if err := c.declare(ctx, seedPath, allIndexes+`,"by_reference":{"fields":["reference"]}`); err != nil {
		return err
	}
	begun, ready := time.Now(), false
	for !ready && len(with) < maxBuildCells {
		one, err := writers.run(ctx)
		if err == nil {
			ready, err = c.indexesReady(ctx, seedPath)
		}
		if err != nil {
			return err
		}
		if !ready || len(with) == 0 { // a part of the last cell is without the builder
			with = append(with, one)
		}
	}
	p.say("%d creates a second in the large collection, in cells of %s. The new index was %s %.0f s.", writerRate, o.time,
		map[bool]string{true: "ready within", false: "not yet ready after"}[ready], time.Since(begun).Seconds())
	if err := errors.Join(c.declare(ctx, seedPath, allIndexes), takeRounds(ctx, o.rounds, alone)); err != nil {
		return err
	}
	p.table("writers", "cells", "p50 ms", "p99 ms", "errors")
	p.row("before and after", len(without), over(without, p50), over(without, p99), failures(without))
	p.row("while an index is built", len(with), over(with, p50), over(with, p99), failures(with))
	p.chart("ms", 1, 2, 3)
	times := over(with, p99).median / over(without, p99).median
	p.aim(times <= builderAim && failures(with) == "0", rounded(times), "p99 of writers while an index is built: ≤ %v times that without", builderAim)
	return nil
}

// indexCost compares creates in two new collections, with and without indexes.
func (p *part) indexCost(ctx context.Context, o options, c *contender, n orders) error {
	const indexedPath = bucketPath + "/collections/indexed"
	var without, with []cell
	into := func(collection string, cells *[]cell) step {
		return step{"creates in " + collection, func() (cell, error) { return n.creates(c, collection, o.time, 0).run(ctx) }, cells}
	}
	err := errors.Join(c.declare(ctx, indexedPath, valueIndexes), c.awaitIndexes(ctx, indexedPath),
		takeRounds(ctx, closeRounds*o.rounds, []step{into(loadPath, &without), into(indexedPath, &with)}))
	p.table("creates in a new collection", "/s", "CPU µs", "errors")
	micros := func(c cell) float64 { return 1000 * processor(c) }
	p.row("without indexes", over(without, rate), over(without, micros), failures(without))
	p.row(fmt.Sprintf("with %d", valueIndexCount), over(with, rate), over(with, micros), failures(with))
	p.chart("creates a second", 1, 1)
	each := 100 * (ratio(with, without, processor).median - 1) / valueIndexCount
	p.aim(each <= indexCostAim, rounded(each)+" %", "processor time of a create, for each index: ≤ %d %% more", indexCostAim)
	return err
}
