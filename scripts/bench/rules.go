package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"sync/atomic"

	"github.com/valyala/fasthttp"
)

const (
	ruledPath    = bucketPath + "/collections/ruled"
	ruledTargets = 100
	rulesAim     = 0.8 // of the creates in a collection without declarations
)

var declarations = `{"data":{"quinto":{"unique":{"slug":["slug"]},"refs":{"project":{"to":"` + filepath.Base(seedPath) + `"}},"rules":{
	"set":{"author":"old == null ? user : old.author"},
	"check":[{"if":"new.status == 'open' || member('managers')"},{"if":"!shares && size(new.slug) < 100"}]}}}}`

var slugs atomic.Uint64

// issuesIn returns the workload that creates records with a new slug and a reference.
func issuesIn(collection, what string) workload {
	create := func(r *rand.Rand, req *fasthttp.Request) check {
		post(req, "http://bench/v1"+collection+"/records", fmt.Appendf(nil, `{"data":{"slug":"s%d","project":%q,"status":"open","text":"%s"}}`,
			slugs.Add(1), filepath.Base(seedRecord(r.IntN(ruledTargets))), appendWords(nil, r, 220)))
		return checkCreated
	}
	return workload{name: filepath.Base(collection), what: what, prepare: func(context.Context, *contender, int) (operation, error) { return create, nil }}
}

// measureRules compares creates in collections with and without declarations.
func measureRules(ctx context.Context, o options, dir string) (_ *part, err error) {
	c, err := startFirst(ctx, o.quinto, filepath.Join(dir, "first"))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	_, _, err = c.call(ctx, http.MethodPut, ruledPath, []byte(declarations))
	if err = errors.Join(err, c.put(ctx, 0, ruledTargets, batchSize, seedRecord)); err != nil {
		return nil, err
	}
	if _, _, err := c.call(ctx, http.MethodPost, ruledPath+"/records", []byte(`{"data":{"slug":"s","status":"done"}}`)); err == nil {
		return nil, errors.New("the rules do not bind the user of the benchmark")
	}
	both := []workload{issuesIn(loadPath, "without declarations"), issuesIn(ruledPath, "with them")}
	p := &part{title: "Rules and constraints", how: "Creates on three nodes with the first settings, in a collection with three rules, a unique field and a reference, " +
		"and in one without. The second table has the microseconds of processor time for one create, with the most connections."}
	p.table("connections", "without /s", "with /s", "ratio", "errors")
	for _, conns := range rivalConns {
		var cells [2][]cell
		var steps []step
		for i, w := range both {
			steps = append(steps, step{w.what, func() (cell, error) { return c.measure(ctx, w, conns, o.time, 0) }, &cells[i]})
		}
		if err := takeRounds(ctx, o.rounds, steps); err != nil {
			return nil, err
		}
		kept := ratio(cells[1], cells[0], rate)
		p.row(conns, over(cells[0], rate), over(cells[1], rate), kept, failures(append(cells[0], cells[1]...)))
		p.aim(kept.median >= rulesAim, kept, "creates with declarations, %d connections: ≥ %v times those without", conns, rulesAim)
	}
	p.chart("creates a second", 1, 1, 2)
	all := make([]profiled, len(both))
	for i, w := range both {
		if all[i], err = c.profile(ctx, o, w, rivalConns[len(rivalConns)-1], 0); err != nil {
			return nil, err
		}
	}
	p.profiles(all)
	return p, nil
}
