package main

import (
	"context"
	"sync/atomic"
	"time"

	"quinto/internal/mutants"
	"quinto/plugins"
	"quinto/plugins/constraints"
	"quinto/scripts/internal/checker"
	"quinto/scripts/internal/clients"
)

// shopLimit bounds a run of the shop.
const shopLimit = 100 * time.Second

// addConstraints gives a node the plugin that the shop needs.
func addConstraints(known *plugins.Registry, settings map[string]string) {
	settings["experimental_collection_schema_validation"] = "true"
	for _, m := range plugins.Registered().Modules() {
		if m.Name == constraints.Name {
			known.Add(m)
		}
	}
}

// runShop runs rounds of clients.Shop, in place of the usual load, until the faults are over.
func (w *world) runShop() (*checker.Report, error) {
	ctx, cancel := context.WithTimeout(w.ctx, shopLimit)
	defer cancel()
	shop := &clients.Shop{Nodes: w.nodes, Writers: 6, Buyers: 6, Mugs: 3, Additions: 6}
	shop.Open(ctx)
	var over atomic.Bool
	go func() {
		w.inject()
		over.Store(true)
	}()
	for last := false; !last && ctx.Err() == nil; shop.Round(ctx) {
		last = over.Load()
	}
	report := shop.Check(ctx)
	if err := w.ready(ctx); err != nil {
		return report, err
	}
	hashes, err := w.hashes(ctx)
	for _, h := range hashes {
		if h.Full != hashes[0].Full {
			report.Counts["equal states"]++
			report.Violations = append(report.Violations, "equal states: "+show(hashes))
		}
	}
	return report, err
}

// shopMutants returns the planted bugs that the shop must find.
func shopMutants() []*mutants.Mutant {
	edit := func(file, old, now string) []mutants.Edit { return []mutants.Edit{{File: file, Old: old, New: now}} }
	uncompared := func(part string) []mutants.Edit {
		return edit("api/resource/propose.go", "\tids.addTo(&txn)\n", "\tids.addTo(&txn)\n"+
			"\ttxn.Compares = slices.DeleteFunc(txn.Compares, func(c fsm.Compare) bool { return fsm.Path(c.Key).Under(\"/buckets/shop/"+part+"\") })\n")
	}
	const records = "plugins/constraints/records.go"
	return []*mutants.Mutant{
		{Name: "shop-stale-unique", What: "that a unique value is free is no condition", Edits: uncompared("by-id")},
		{Name: "shop-stale-stock", What: "the stock that an order has read is no condition", Edits: uncompared("collections/products")},
		{Name: "shop-phantom-reference", What: "a deletion misses a reference that is on its way", Edits: edit(records, "cmp.Or(err, tx.RequireList(recordsOf(r.from)))", "err")},
		{Name: "shop-lost-cascade", What: "a cascade ends after its first record", Edits: edit("plugins/constraints/jobs.go", "i < len(rows) && s.left > 0", "i < min(1, len(rows))")},
		{Name: "shop-added-twice", What: "a repeated addition counts again", Edits: edit("api/resource/propose.go", "\tids.addTo(&txn)\n",
			"\tif w.Method != http.MethodPatch {\n\t\tids.addTo(&txn)\n\t}\n")},
	}
}
