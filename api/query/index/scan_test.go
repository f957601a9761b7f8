package index_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/query"
	"quinto/api/query/index"
	"quinto/api/query/words"
	"quinto/fsm"
	"quinto/fsm/canon"
)

var seeds = flag.Uint64("seeds", 3, "number of histories for TestAnswersEqualAScan, from $SEED on")

// TestAnswersEqualAScan sends the same requests to a node without indexes and to two nodes with
// them. These build at random moments, a step at a time. They also lag, crash, get snapshots, and
// run as a release without indexes for a while.
func TestAnswersEqualAScan(t *testing.T) {
	first, _ := strconv.ParseUint(os.Getenv("SEED"), 10, 64)
	if testing.Short() {
		*seeds = 1
	}
	seen := map[string]int{}
	for seed := first; seed < first+*seeds && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("SEED=", seed), func(t *testing.T) {
			r := newRun(t, seed, seen)
			for step := 0; step < 500 && !t.Failed(); step++ {
				r.step()
			}
			r.end()
		})
	}
	for _, what := range slices.Sorted(maps.Keys(seen)) {
		t.Logf("| %s | %d |", what, seen[what])
	}
	if !t.Failed() && seen["answers from an index"] == 0 {
		t.Error("no index was used")
	}
}

// run is one random history.
type run struct {
	*world
	*dice
	plain      *node
	nodes      []*node
	began      fsm.Timestamp
	principals map[string]string // by which a user can get a record
	declared   map[string]map[string]map[string]any
	seen       map[string]int
}

const (
	bucket  = "/buckets/b"
	team    = bucket + "/groups/g"
	entries = bucket + "/history"
	main    = bucket + "/collections/c"
	records = main + "/records"
)

func newRun(t *testing.T, seed uint64, seen map[string]int) *run {
	r := &run{world: newWorld(t), dice: newDice(seed), seen: seen, declared: map[string]map[string]map[string]any{}}
	r.random, r.began = r.Rand, r.now
	r.plain, r.nodes = r.newNode(false), []*node{r.newNode(true), r.newNode(true)}
	r.principals = map[string]string{"bob": r.userID("bob"), "carol": team}
	r.create()
	seen["histories"]++
	return r
}

func (r *run) userID(name string) string {
	var hello struct{ User struct{ ID string } }
	r.must(json.Unmarshal(r.plain.do(r.request(name, "GET /", "")).Body, &hello))
	return hello.User.ID
}

func (r *run) create() {
	r.write("PUT "+bucket, "")
	r.write("PUT "+team, `{"data":{"members":["`+r.userID("carol")+`"]}}`)
	r.write(r.declare(main))
	r.write(r.declare(main + "2"))
	for range 30 {
		r.write(r.change(main))
	}
}

// write leaves the nodes with indexes behind, so that they apply batches of any length.
func (r *run) write(line, body string) {
	r.now += fsm.Timestamp(r.IntN(4))
	if got := r.plain.do(r.request("alice", line, body)); got.Status >= 400 && got.Status != 404 {
		r.t.Fatalf("%s %s: %d %s", line, body, got.Status, got.Body)
	}
}

func (r *run) apply(op fsm.Op) {
	r.append(op)
	r.plain.catchUp()
}

func (r *run) past() fsm.Timestamp { return r.began + fsm.Timestamp(r.Int64N(int64(r.now-r.began)+2)) }

func (r *run) declare(collection string) (line, body string) {
	r.declared[collection] = r.declarations(r.declared[collection])
	return "PUT " + collection, `{"data":{"quinto":{"indexes":` + toJSON(r.declared[collection]) + `}}}`
}

func (r *run) change(collection string) (line, body string) {
	path, data := collection+"/records/"+r.id(), r.data()
	if r.oneIn(7) {
		return "DELETE " + path, "{}"
	}
	if r.oneIn(4) {
		data["last_modified"] = fmt.Append(nil, pick(r.dice, r.past(), r.past(), r.began+20, 0))
	}
	return "PUT " + path, toJSON(map[string]any{"data": data, "permissions": map[string]any{"read": []string{pick(r.dice, team, r.principals["bob"], "nobody")}}})
}

func (r *run) step() {
	collection := main + pick(r.dice, "", "", "", "", "", "2")
	switch n := r.IntN(100); {
	case n < 40:
		r.write(r.change(collection))
	case n < 45:
		r.imported(fsm.Path(collection))
	case n < 48:
		r.write(r.declare(collection))
	case n < 49:
		r.destroy(collection)
	case n < 52:
		r.injectFault(pick(r.dice, r.nodes...))
	case n < 57:
		r.batch(collection)
	case n < 61:
		r.pages(entries, r.bounds(r.historyQuery()), pick(r.dice, "alice", "alice", "bob"))
	default:
		q, group := r.query(r.declared[collection])
		list, user := collection+"/records", pick(r.dice, "alice", "alice", "alice", "alice", "bob", "carol")
		r.compare(user, "HEAD "+list+"?"+r.bounds(q).Encode(), "")
		filters := maps.Clone(q)
		maps.DeleteFunc(filters, func(name string, _ []string) bool { return name == "_sort" || name == "_limit" || name == "_fields" })
		r.compare(user, "GET "+list+"?"+filters.Encode()+"&_group="+group+pick(r.dice, "", "", "", "&_sum=c"), "")
		r.pages(list, q, user)
	}
	for _, n := range r.nodes {
		r.work(n)
	}
}

func (r *run) work(n *node) {
	if r.oneIn(3) {
		n.catchUp()
	}
	if n.manager == nil {
		if r.oneIn(10) {
			r.must(n.store.Flush())
			n.crash()
			n.open(true)
		}
		return
	}
	for range pick(r.dice, 0, 1, 2, 4, 8, 16, 100) {
		n.workers.Step(r.IntN(2))
	}
	r.must(n.workers.Err)
}

// imported does what only imports and the server itself can: any times, entries about nothing, and
// entries that leave no tombstone.
func (r *run) imported(collection fsm.Path) {
	switch r.IntN(12) {
	case 0:
		r.apply(fsm.Op{Type: fsm.OpPutSystemRow, Path: fsm.Path(entries).Child(r.id()), Data: []byte(`{"resource_name":"collection","collection_id":"c","uri":"` + main + `"}`)})
	case 1:
		op := fsm.Op{Type: fsm.OpDropSystemRows, Path: entries}
		r.plain.read(func(v *fsm.View) {
			r.must(v.Scan(entries, fsm.ScanOptions{}, func(o *fsm.Object) bool { op.Members = append(op.Members, o.Path.ID()); return len(op.Members) < 5 }))
		})
		r.apply(op)
	case 2:
		r.apply(fsm.Op{Type: fsm.OpPurgeTombstones, Path: collection + "/records", LastModified: r.now, HasTime: true})
	default:
		data, err := canon.Canonical([]byte(toJSON(r.data())), canon.Limits{})
		r.must(err)
		op := fsm.Op{Type: fsm.OpPut, Path: collection.Child("records").Child(r.id()), Data: data, HasTime: true, Exact: true}
		r.plain.read(func(v *fsm.View) {
			old, _ := v.Get(op.Path)
			op.LastModified = pick(r.dice, old.LastModified, r.past(), -5)
		})
		r.apply(op)
	}
}

func (r *run) destroy(collection string) {
	switch r.IntN(6) {
	case 0:
		r.apply(fsm.Op{Type: fsm.OpFlush})
	case 1:
		r.write("DELETE "+bucket, "")
	case 2:
		r.write("DELETE "+collection, "")
	default:
		r.compare("alice", "DELETE "+entries+"?_limit=3&"+r.historyQuery().Encode(), "")
		return
	}
	r.seen["cascades and flushes"]++
	r.create()
}

func (r *run) injectFault(n *node) {
	what := pick(r.dice, "restarts", "crashes", "downgrades", "snapshots")
	if from := pick(r.dice, r.plain, r.nodes[0], r.nodes[1]); what == "snapshots" {
		if from == n {
			return
		}
		r.write(r.change(main))
		r.write("PUT "+bucket, "")
		from.catchUp()
		n.install(from)
	} else {
		if what != "crashes" {
			r.must(n.store.Flush())
		}
		n.crash()
		n.open(what != "downgrades")
	}
	r.seen[what]++
}

func (r *run) bounds(q url.Values) url.Values {
	for _, name := range []string{"_since", "_before"} {
		if r.oneIn(7) {
			q.Set(name, fmt.Sprint(r.past()))
		}
	}
	return q
}

// batch reads and deletes between its own writes.
func (r *run) batch(collection string) {
	var parts []any
	add := func(line, body string) {
		method, path, _ := strings.Cut(line, " ")
		parts = append(parts, map[string]any{"method": method, "path": path, "body": json.RawMessage(body)})
	}
	if r.oneIn(40) {
		add("DELETE "+collection, "{}")
	}
	if parts != nil || r.oneIn(8) {
		add(r.declare(collection))
	}
	for range 4 {
		if !r.oneIn(4) {
			add(r.change(collection))
		}
		q, _ := r.query(r.declared[collection])
		add(fmt.Sprintf(pick(r.dice, "GET %s", "GET %s&_limit=3", "HEAD %s", "DELETE %s&_limit=1"), collection+"/records?"+r.bounds(q).Encode()), "{}")
	}
	r.compare("alice", "POST /batch", toJSON(map[string]any{"requests": parts}))
	r.seen["batches"]++
}

// pages follows the tokens of the node that scans, and compares its first page with naive.
func (r *run) pages(list string, q url.Values, user string) {
	q.Set("_limit", pick(r.dice, "1", "2", "3", "5", "10", "50"))
	for page, next := 0, q.Encode(); next != "" && page < 5; page++ {
		got := r.compare(user, "GET "+list+"?"+next, "")
		if got.Status == 200 && list != entries && page == 0 {
			if ids, want := idsOf(got), r.naive(fsm.Path(list), next, user); ids != want {
				r.t.Fatalf("%s?%s for %s differs from a scan: %s, want %s", list, next, user, ids, want)
			}
		}
		if _, next, _ = strings.Cut(header(got, "Next-Page"), "?"); r.oneIn(10) {
			r.write(r.change(main))
		}
	}
}

func idsOf(r *protocol.Response) (ids string) {
	data, _ := canon.Value(r.Body).Get("data")
	data.Elements(func(o canon.Value) bool {
		id, _ := o.Get("id")
		ids += string(id)
		return true
	})
	return ids
}

// naive tests every object of a list, without any of the short cuts that a node takes.
func (r *run) naive(list fsm.Path, raw, user string) (ids string) {
	options := query.Options{Now: int64(r.now)}
	if text, ok := r.declared[string(list.List())]["search"]["text"].([]string); ok {
		options.SearchName, options.SearchFields = "search", words.NewFields(text)
	}
	q, err := query.Parse(raw, options)
	r.must(err)
	page := q.NewPage(0)
	r.plain.read(func(v *fsm.View) {
		r.must(v.Scan(list, fsm.ScanOptions{Tombstones: true}, func(o *fsm.Object) bool {
			if (user == "alice" || slices.Contains(o.ACL.Map()["read"], r.principals[user])) && q.Match(plan.QueryObject(o)) {
				page.Add(plan.QueryObject(o))
			}
			return true
		}))
	})
	objects, _ := page.Objects()
	for _, o := range objects {
		ids += toJSON(o.ID)
	}
	return ids
}

var token = regexp.MustCompile(`_token=[^"&]*`) // has a random part

func essence(r *protocol.Response) string {
	return fmt.Sprintln(r.Status, header(r, "ETag"), header(r, "Total-Objects"), header(r, "Next-Page") != "", idsOf(r), string(token.ReplaceAll(r.Body, nil)))
}

// compare sends a request to all nodes, and returns the answer of the one without indexes.
func (r *run) compare(user, line, body string) *protocol.Response {
	for _, n := range r.nodes {
		n.catchUp()
	}
	request := r.request(user, line, body)
	want := r.plain.do(request)
	for _, n := range r.nodes {
		got := n.do(request)
		how := header(got, protocol.QueryHeader)
		if essence(got) != essence(want) || got.Status >= 500 {
			line, _ = url.QueryUnescape(line)
			r.t.Fatalf("%s for %s differs from a scan (%s)\n%.2000s\n got %.1000s\nwant %.1000s\nindexes %s", line, user, how, body, essence(got), essence(want), toJSON(r.declared))
		}
		r.seen["answers"]++
		r.seen["answers from an index"] += strings.Count(how, "index=")
		r.seen["answers while an index was half built"] += strings.Count(how, "building=")
		r.seen["answers that are refusals"] += got.Status / 400
	}
	return want
}

// end checks the rows themselves, and that indexes have left no trace in the state.
func (r *run) end() {
	hashes := map[string]bool{}
	for _, n := range append(r.nodes, r.plain) {
		n.settle()
		n.read(func(v *fsm.View) {
			hash, err := v.Hash()
			r.must(err)
			if hashes[fmt.Sprint(hash, v.StateHash())] = true; n.manager != nil {
				r.must(index.CheckAll(v))
			}
		})
		if got := n.do(r.request("alice", "GET "+main+"/indexes", "")); got.Status != 200 || n.manager != nil && strings.Contains(string(got.Body), "building") {
			r.t.Errorf("not all indexes are built: %s", got.Body)
		}
	}
	if len(hashes) != 1 {
		r.t.Error("the states differ")
	}
}
