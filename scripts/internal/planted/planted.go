// Package planted lists the bugs that scripts/faults and scripts/sim plant in a cluster, to prove
// that their checker finds them.
package planted

import "quinto/internal/mutants"

const raftModule = "github.com/hashicorp/raft"

// All returns the faults that every test of clusters must find.
func All() []*mutants.Mutant {
	return []*mutants.Mutant{
		{Name: "fsync-skipped", What: "the Raft log is not synced to disk", Edits: []mutants.Edit{
			{File: "cluster/raftlog/file.go", Old: "raftboltdb.Options{Path: f.path,", New: "raftboltdb.Options{NoSync: true, Path: f.path,"},
		}},
		{Name: "acknowledged-before-commit", What: "an entry counts as committed when the leader alone has it", Edits: []mutants.Edit{
			{Module: raftModule, File: "commitment.go", Old: "matched[(len(matched)-1)/2]", New: "matched[len(matched)-1]"},
		}},
		{Name: "stale-read-on-leader", What: "a leader answers linearizable reads without asking whether it still leads", Edits: []mutants.Edit{
			{File: "cluster/reads.go", Old: "if err := prove(t); err != nil {", New: "if err := error(nil); err != nil {"},
		}},
		{Name: "412-of-a-deposed-leader", What: "a leader answers 4xx without asking whether it still leads", Edits: []mutants.Edit{
			{File: "cluster/reads.go", Old: "c, err := n.confirms.do(ctx)\n\tif err == nil && c.term != term {", New: "c, err := confirmed{term: term}, error(nil)\n\tif err == nil && c.term != term {"},
		}},
		{Name: "etag-and-list-from-two-views", What: "a list's ETag comes from a view that is opened 3 ms after the list's own", Edits: []mutants.Edit{
			{File: "api/resource/read.go", Old: "out, err = p.Decide(r, b)\n", New: "out, err = p.Decide(r, b)\n\t\tif isList := strings.Count(r.Path, \"/\")%2 == 1; err != nil || !isList {\n\t\t\treturn\n\t\t}\n\t\ttime.Sleep(3 * time.Millisecond)\n\t\tnewer, failed := s.node.View(ctx, fsm.Freshness{Level: fsm.Stale})\n\t\tif failed != nil {\n\t\t\treturn\n\t\t}\n\t\tdefer newer.Close()\n\t\tif other, failed := s.Reader(ctx, newer, s.node.Now()).Decide(r, b); failed == nil && other.Status == out.Status {\n\t\t\tout.Header = other.Header\n\t\t}\n"},
			{File: "api/resource/read.go", Old: "import (\n\t\"context\"\n", New: "import (\n\t\"context\"\n\t\"strings\"\n\t\"time\"\n"},
		}},
		{Name: "chance-in-apply", What: "last_modified depends on the node that applies the entry", Edits: []mutants.Edit{
			{File: "fsm/mutate.go", Old: "o.LastModified, l.Timestamp = Bump(l.Timestamp, t.Now, op.LastModified, op.HasTime, op.Exact)", New: "o.LastModified, l.Timestamp = Bump(l.Timestamp, t.Now+Timestamp(time.Now().UnixNano()/100%2), op.LastModified, op.HasTime, op.Exact)"},
			{File: "fsm/mutate.go", Old: "import (\n", New: "import (\n\t\"time\"\n"},
		}},
		{Name: "request-table-dropped", What: "a request that was done is not remembered", Edits: []mutants.Edit{
			{File: "fsm/apply.go", Old: "if stored, err := a.repeated(t); stored != nil || err != nil {", New: "if stored, err := a.repeated(t); err != nil {"},
			{File: "fsm/requests.go", Old: "q, err := readRequest(v.source(), id, within, v.work)", New: "q, err := readRequest(v.source(), id, within[:0], v.work)"},
		}},
	}
}
