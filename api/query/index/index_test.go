package index_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"quinto/api/protocol"
	"quinto/api/query/index"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

func (n *node) want(status int, text, user, line, body string) *protocol.Response {
	n.t.Helper()
	n.catchUp()
	r := n.do(n.request(user, line, body))
	if r.Status != status || !strings.Contains(string(r.Body), text) {
		n.t.Errorf("%s %s: %d %.500s\nwant %d with %s", line, body, r.Status, r.Body, status, text)
	}
	return r
}

// wantCost checks how a list is read, and that no more than so many objects or rows are.
func (n *node) wantCost(line, how string, most int) {
	n.t.Helper()
	cost := header(n.want(200, "", "alice", line, ""), protocol.QueryHeader)
	var read int
	if _, err := fmt.Sscanf(cost, how+" read=%d", &read); err != nil || read > most {
		n.t.Errorf("%s: %q, want %s with at most %d", line, cost, how, most)
	}
}

func declaring(indexes string) string { return `{"data":{"quinto":{"indexes":` + indexes + `}}}` }

const shopIndexes = `{"email":{"fields":["email"]},"status":{"fields":["status","price"]},"price":{"fields":["price"]},
	"shop":{"fields":["shop"],"count":true},"tag":{"fields":["tags"],"each":true},"search":{"text":["title"]}}`

func article(i int) fsm.Op {
	return fsm.Op{Type: fsm.OpPut, Path: fsm.Path(fmt.Sprint(records, "/r", i)), Data: fmt.Appendf(nil,
		`{"email":"u%d@example.org","status":"s%d","price":%d,"shop":%d,"tags":["t%d","all"],"title":"word%d other%d common"}`, i, i%4, i*7919%1000, i%10, i%100, i%50, i%7)}
}

func (n *node) fill(articles int) {
	ops := make([]fsm.Op, articles)
	for i := range ops {
		ops[i] = article(i)
	}
	n.append(ops...)
	n.catchUp()
}

func newShop(t testing.TB, indexes string, articles int) *node {
	n := newWorld(t).newNode(true)
	n.want(201, "", "alice", "PUT "+bucket, "")
	n.want(201, "", "alice", "PUT "+main, declaring(indexes))
	n.fill(articles)
	return n
}

func TestQueriesReadLittle(t *testing.T) {
	n := newShop(t, shopIndexes, 5000)
	n.settle()
	for _, c := range []struct {
		method, query, how string
		most               int
	}{
		{"GET", "email=u77@example.org", "email", 1},
		{"GET", "in_email=u1@example.org,u2@example.org&_sort=price", "email", 2},
		{"GET", "shop=3&_since=0", "shop", 12},
		{"GET", "exclude_shop=0,1,2,3,4,5,6,7", "shop", 12},
		{"GET", "status=s1", "status", 50},
		{"GET", "min_price=998", "price", 10},
		{"GET", "_sort=price", "price", 25},
		{"GET", "_sort=shop", "shop", 12},
		{"GET", "_sort=-status,price", "status", 25},
		{"GET", "in_status=s1,s2&_sort=-price", "status", 50},
		{"GET", `contains_tags=["all","t7"]`, "tag", 12},
		{"GET", `any=[{"email":"u1@example.org"},{"price":5}]`, "email,price", 6},
		{"GET", "search=word7+other3", "search", 12},
		{"GET", "search=common&shop=2&_sort=-search", "shop,search", 12},
		{"GET", "_group=shop", "shop", 10},
		{"HEAD", "shop=7", "shop", 1},
		{"HEAD", "status=s0&lt_price=100", "status", 125},
		{"HEAD", "search=word7", "search", 100},
	} {
		line := c.method + " " + records + "?_limit=10&" + c.query
		n.wantCost(line, "index="+c.how, c.most)
		if _, next, ok := strings.Cut(header(n.want(200, "", "alice", line, ""), "Next-Page"), "?"); ok {
			n.wantCost("GET "+records+"?"+next, "index="+c.how, c.most)
		}
	}
	n.wantCost("GET "+records+"?_limit=10&_sort=price&like_title=nothing", "scan", 5400)
}

func TestWrongDeclarationsAreRefused(t *testing.T) {
	w := newWorld(t)
	w.flags["quinto.limit_indexes"] = "3"
	n := w.newNode(true)
	n.want(201, "", "alice", "PUT "+bucket, "")
	const one, each = `{"fields":["a"]}`, `{"fields":["a"],"each":true}`
	for indexes, text := range map[string]string{
		`[]`: "Must be an object", `{"x":1}`: "either fields or text", `{"_x":` + one + `}`: "begins with a letter",
		`{"x":{"fields":[]}}`: "data.quinto.indexes.x.fields", `{"x":{"fields":["a","b","c","d"]}}`: "1 to 3",
		`{"x":{"fields":[1]}}`: "is a text", `{"x":{"fields":["a","a"]}}`: "twice", `{"x":{"fields":["-a"]}}`: "minus",
		`{"x":{"fields":["last_modified"]}}`: "ends with it", `{"x":{"fields":["a"],"unique":true}}`: "Unknown option",
		`{"x":{"fields":["a"],"count":1}}`: "true or false", `{"x":{"text":["a"],"count":true}}`: "neither each nor count",
		`{"min_x":{"text":["a"]}}`: "another meaning", `{"x":{"text":["a"]},"y":{"text":["b"]}}`: "one text index",
		`{"x":` + each + `,"y":` + each + `,"z":` + each + `}`:              "with each",
		`{"w":` + one + `,"x":` + one + `,"y":` + one + `,"z":` + one + `}`: "quinto.limit_indexes",
	} {
		n.want(400, text, "alice", "PUT "+main, declaring(indexes))
	}
	n.append(fsm.Op{Type: fsm.OpPut, Path: main, Data: []byte(`{"quinto":{"indexes":"from an import"}}`)})
	n.want(200, "", "alice", "PATCH "+main, `{"data":{"title":"still writable"}}`)
	n.want(400, "", "alice", "PATCH "+main, declaring(`1`))
}

func TestStatusIsForReadersOfAllRecords(t *testing.T) {
	n := newShop(t, `{"shop":{"fields":["shop"]}}`, 10)
	n.want(200, `"state":"building"`, "alice", "GET "+main+"/indexes", "")
	n.settle()
	n.wantCost("GET "+records+"?shop=3", "index=shop", 1)
	n.want(200, `"queries":[{"shape":"shop","count":1}]`, "alice", "GET "+main+"/indexes", "")
	n.want(200, "", "alice", "PATCH "+main, `{"permissions":{"record:create":["system.Everyone"]}}`)
	n.want(403, "", "bob", "GET "+main+"/indexes", "")
	n.want(403, "", "bob", "GET "+main+"x/indexes", "")
	n.want(404, "", "alice", "GET "+main+"x/indexes", "")
}

func TestHistoryGetsAnIndexWhenItIsAsked(t *testing.T) {
	n := newShop(t, "null", 1)
	for range 1000 {
		n.append(fsm.Op{Type: fsm.OpPut, Path: records + "/r0", Data: []byte(`{}`)},
			fsm.Op{Type: fsm.OpAppendHistory, Path: records + "/r0", Data: []byte(`{"action":"update","date":1,"user_id":"u"}`)})
	}
	if n.settle(); len(n.rows()) > 0 {
		t.Error("a store without indexes has derived rows")
	}
	n.wantCost("GET "+entries+"?exclude_resource_name=record", "scan", 1002)
	n.settle()
	n.wantCost("GET "+entries+"?exclude_resource_name=record", "index=resource_name", 2)
}

// rows returns the keys and values of all derived rows.
func (n *node) rows() (all [][2][]byte) {
	n.read(func(v *fsm.View) {
		it, err := v.Rows([]byte{fsm.FirstDerivedSpace}, nil)
		n.must(err)
		for it.First(); it.Valid(); it.Next() {
			all = append(all, [2][]byte{bytes.Clone(it.Key()), bytes.Clone(it.Value())})
		}
		n.must(it.Close())
	})
	return all
}

func TestAFaultIsFoundAndMended(t *testing.T) {
	for _, c := range []struct {
		name, index string
		corrupt     func(b fsm.Batch, rows [][2][]byte) error
	}{
		{"a row is missing", `{"fields":["shop"]}`, func(b fsm.Batch, r [][2][]byte) error { return b.Delete(r[0][0]) }},
		{"a row is left", `{"fields":["shop"]}`, func(b fsm.Batch, r [][2][]byte) error { return b.Set(append(r[0][0], 'x'), r[0][1]) }},
		{"a count is wrong", `{"fields":["shop"],"count":true}`, func(b fsm.Batch, r [][2][]byte) error { return b.Delete(r[1][0]) }},
		{"a word is missing", `{"text":["status"]}`, func(b fsm.Batch, r [][2][]byte) error { return b.Delete(r[1][0]) }},
	} {
		n := newShop(t, `{"x":`+c.index+`}`, 1)
		n.settle()
		rows := n.rows()
		n.must(n.state.Derive(func(_ *fsm.View, b fsm.Batch) error { return c.corrupt(b, rows) }))
		for seed := range uint64(2) {
			n.must(n.manager.CheckSome(seed))
			n.settle()
		}
		if faults := n.manager.Stats().Faults; faults != 1 || len(n.rows()) != len(rows) {
			t.Errorf("%s: %d faults and %d rows, want 1 and %d", c.name, faults, len(n.rows()), len(rows))
		}
	}
}

func TestAnIndexCannotHoldUpApply(t *testing.T) {
	n := newShop(t, `{"tag":{"fields":["tags"],"each":true,"count":true},"shop":{"fields":["shop"]}}`, 0)
	n.settle()
	for i := range 200 {
		tags := []int{}
		for j := range index.MaxElements {
			tags = append(tags, 100*i+j)
		}
		n.append(fsm.Op{Type: fsm.OpPut, Path: article(i).Path, Data: []byte(`{"tags":` + toJSON(tags) + `}`)})
	}
	n.wantCost("GET "+records+"?contains_tags=101", "index=tag", 1) // each had a transaction of its own
	n.want(200, "", "alice", "DELETE "+records+"?not_id=r1", "")
	n.wantCost("GET "+records+"?contains_tags=101", "scan", 200)
	n.want(200, `"state":"building"`, "alice", "GET "+main+"/indexes", "")
	n.settle()
	n.wantCost("GET "+records+"?contains_tags=101", "index=tag", 1)
	if got := n.manager.Stats().Overloads; got != 1 {
		t.Errorf("%d overloads", got)
	}
}

func TestManyOrdinaryRecordsCannotHoldUpApply(t *testing.T) {
	var all []string
	for i := range index.MaxIndexes {
		all = append(all, fmt.Sprintf(`"i%d":{"fields":["a.a.a.a.a","a.a.a.a.b","a.a.a.a.c"]}`, i))
	}
	n := newShop(t, "{"+strings.Join(all, ",")+"}", 0)
	n.settle()
	data := []byte(`{"a":{"a":{"a":{"a":{"a":1,"b":1,"c":1}}}},"z":"` + strings.Repeat("z", 4000) + `"}`)
	for i := range 500 {
		if n.append(fsm.Op{Type: fsm.OpPut, Path: article(i).Path, Data: data}); i%100 == 99 {
			n.catchUp()
		}
	}
	before := n.manager.Stats().Overloads
	n.want(200, "", "alice", "DELETE "+records+"?not_id=r0", "")
	if got := n.manager.Stats().Overloads; before != 0 || got != 1 {
		t.Errorf("%d overloads before the DELETE, and %d after it", before, got)
	}
	n.settle()
	n.wantCost("GET "+records+"?a.a.a.a.a=1", "index=i0", 1)
}

func TestIndexesCatchUpWithALargeRecord(t *testing.T) {
	n := newShop(t, `{"shop":{"fields":["shop","a.b.c.d.e","a.b.c.d.f"],"count":true}}`, 100)
	n.settle()
	rows := len(n.rows())
	for _, shop := range []string{"77", "78"} {
		n.append(fsm.Op{Type: fsm.OpPut, Path: records + "/r3", Data: []byte(`{"shop":` + shop + `,"z":"` + strings.Repeat("z", 900_000) + `"}`)})
	}
	for range 2 { // before and after the worker
		n.want(200, `"id":"r3"`, "alice", "GET "+records+"?shop=78", "")
		n.want(200, `"data":[]`, "alice", "GET "+records+"?shop=77", "")
		n.wantCost("GET "+records+"?shop=3", "index=shop", 10)
		if got := header(n.want(200, "", "alice", "HEAD "+records+"?shop=3", ""), "Total-Objects"); got != "9" {
			t.Errorf("a count of %s", got)
		}
		n.settle()
	}
	if built := n.manager.Stats(); built.Overloads != 1 || built.Built != 100 || len(n.rows()) != rows+1 {
		t.Errorf("%+v, and %d rows after %d", built, len(n.rows()), rows)
	}
	n.want(200, "", "alice", "PUT "+main, declaring(`{"new":{"fields":["shop"]}}`))
	n.settle()
	n.wantCost("GET "+records+"?shop=78", "index=new", 1)
}

func TestOneBudgetForAllListsOfATransaction(t *testing.T) {
	n := newShop(t, `{}`, 0)
	var ops []fsm.Op
	for i := range 12 {
		collection := fmt.Sprint(main, i)
		n.want(201, "", "alice", "PUT "+collection, declaring(`{"x":{"fields":["a.b.c.d.e"]}}`))
		ops = append(ops, fsm.Op{Type: fsm.OpPut, Path: fsm.Path(collection + "/records/r"), Data: []byte(`{"z":"` + strings.Repeat("z", 500_000) + `"}`)})
	}
	n.settle()
	n.append(ops...)
	if n.catchUp(); n.manager.Stats().Overloads != 9 {
		t.Errorf("%d of 12 lists are behind", n.manager.Stats().Overloads)
	}
}

func TestRowsOfAnArrayStayWithinTheirCharge(t *testing.T) {
	n := newShop(t, `{"tag":{"fields":["tags","a","b"],"each":true}}`, 0)
	n.settle()
	tags, before := make([]int, index.MaxElements), len(n.rows())
	for i := range tags {
		tags[i] = i
	}
	n.want(201, "", "alice", "PUT "+records+"/r", toJSON(map[string]any{"data": map[string]any{"tags": tags, "a": long, "b": long}}))
	n.want(200, `"id":"r"`, "alice", "GET "+records+"?contains_tags=7", "")
	if rows := len(n.rows()) - before; rows != 1 {
		t.Errorf("%d rows", rows)
	}
}

// The time of a query must not tell what is in records that the sender may not read.
func TestReaderOfAPartGetsNoIndex(t *testing.T) {
	n := newShop(t, shopIndexes, 3000)
	n.want(200, "", "alice", "PATCH "+main, `{"permissions":{"record:create":["system.Everyone"]}}`)
	var shared []fsm.Op
	for i := range 500 { // too many to be read one by one
		shared = append(shared, article(i))
		shared[i].ACL = fsm.NewACL(map[string][]string{"read": {plugins.Everyone}})
	}
	n.append(shared...)
	n.settle()
	for _, q := range []string{"email=u77@example.org", "min_price=998", "_sort=price", "contains_tags=t7", "search=word7", "_group=shop", "shop=1&_sum=price"} {
		for _, method := range []string{"GET ", "HEAD "} {
			n.want(200, "", "bob", method+records+"?"+q, "")
		}
	}
	n.want(200, "", "bob", "DELETE "+records+"?shop=1", "")
	n.want(200, "r77", "bob", "POST /batch", `{"requests":[{"method":"GET","path":"`+records+`?shop=7"}]}`)
	search := func(user string) {
		s, refused := n.service.Search(t.Context(), n.request(user, "GET /__search__?q=word7", ""))
		if refused != nil {
			t.Fatalf("%s", refused.Body)
		}
		defer s.Close()
		_, err := s.Run(t.Context(), func() bool { return false }, func([]byte) {})
		n.must(err)
	}
	used := func() bool {
		return bytes.Contains(n.want(200, "", "alice", "GET "+main+"/indexes", "").Body, []byte("shape"))
	}
	if search("bob"); used() {
		t.Error("an index has served a reader of a part")
	}
	if search("alice"); !used() {
		t.Error("no index has served a reader of all")
	}
}

func TestSearchWithoutItsIndexDeletesNothing(t *testing.T) {
	n := newShop(t, `{}`, 2)
	for _, q := range []string{`none=[{"search":"word1"}]`, `any=[{"none":[{"all":[{"search":"word1"}]}]}]`, `search=word1`, `not_search=word1`,
		`exclude_search=word1`, `any=[{"search":"word1"}]`} {
		n.want(400, "search", "alice", "DELETE "+records+"?"+q, "")
	}
	n.want(400, "text index", "alice", "GET "+records+`?none=[{"search":"word1"}]`, "")
	n.want(200, `"data":[]`, "alice", "GET "+records+"?search=word1", "")
	n.want(200, `"data":[]`, "alice", "DELETE "+records+"?eq_search=word1", "")

	// Another name would become a field once somebody removes the index.
	n.want(200, "", "alice", "PUT "+main, declaring(`{"words":{"text":["title"]}}`))
	n.want(200, `"id":"r1"`, "alice", "GET "+records+"?words=word1", "")
	n.want(400, "eq_words", "alice", "DELETE "+records+"?words=word1", "")
	n.want(400, "eq_words", "alice", "GET "+records+`?none=[{"words":"word1"}]`, "")
	n.want(200, `"id":"r0"`, "alice", "DELETE "+records+`?none=[{"search":"word1"}]`, "")
	n.want(200, "", "alice", "GET "+records+"/r1", "")
}

func TestTextIndexDoesNotGrowWithUpdates(t *testing.T) {
	n := newShop(t, `{"search":{"text":["title"]}}`, 0)
	for range 20 {
		n.fill(300)
		n.settle()
	}
	if rows := len(n.rows()); rows > 500 {
		t.Errorf("%d rows for 58 words", rows)
	}
}

func TestNothingIsBuiltOnAFullDisk(t *testing.T) {
	n := newShop(t, shopIndexes, 100)
	n.full = true
	if n.settle(); n.manager.Stats().Built != 0 || n.workers.Err == nil {
		t.Errorf("%+v, error %v", n.manager.Stats(), n.workers.Err)
	}
	n.full, n.workers = false, n.manager.Workers()
	n.settle()
	n.wantCost("HEAD "+records+"?shop=1", "index=shop", 1)
}

func TestIndexesOutliveARestartButNotARestore(t *testing.T) {
	n := newShop(t, shopIndexes, 100)
	n.settle()
	n.fill(10)
	restart := func() {
		n.must(n.store.Flush())
		n.crash()
		n.open(true)
	}
	restart()
	n.wantCost("HEAD "+records+"?shop=1", "index=shop", 1)
	h := n.store.Acquire()
	_, err := (&fsm.Restore{ClusterID: "test", Index: n.state.Applied(), Term: 1}).Apply(h.DB())
	h.Release()
	n.must(err)
	restart()
	n.wantCost("HEAD "+records+"?shop=1", "scan", 100)
	n.settle()
	n.wantCost("HEAD "+records+"?shop=1", "index=shop", 1)
}

func TestWorkersBuildBesideAWriter(t *testing.T) {
	n := newShop(t, shopIndexes, 500)
	n.manager.Start()
	defer n.manager.Close(context.Background())
	end := time.Now().Add(2 * time.Minute)
	for i := 0; i < 100 || bytes.Contains(n.want(200, "", "alice", "GET "+main+"/indexes", "").Body, []byte("building")); i++ {
		n.append(article(i * 31 % 500))
		for _, q := range []string{"contains_tags=all", "search=common", "min_shop=0"} {
			if got := header(n.want(200, "", "alice", "HEAD "+records+"?"+q, ""), "Total-Objects"); got != "500" || time.Now().After(end) {
				t.Fatalf("%s: %s records after %d writes", q, got, i)
			}
		}
	}
	n.read(func(v *fsm.View) { n.must(index.CheckAll(v)) })
}

var update = flag.Bool("update", false, "write testdata/rows.golden")

// Rows outlive the program. If they change, raise format in keys.go, so that nodes build them again.
func TestRowsAreAsOnOldDisks(t *testing.T) {
	n := newShop(t, `{"v":{"fields":["v"]},"tag":{"fields":["tags","shop"],"each":true,"count":true},"search":{"text":["title"]}}`, 2)
	for i, value := range index.SampleValues() {
		data, err := canon.Canonical([]byte(`{"v":`+value+`}`), canon.Limits{})
		n.must(err)
		n.append(fsm.Op{Type: fsm.OpPut, Path: article(i + 2).Path, Data: data})
	}
	n.settle()
	late := article(0)
	late.LastModified, late.HasTime = 5, true
	n.append(late)
	n.catchUp()
	rows := n.rows()
	got := fmt.Appendf(nil, "format %s\n", bytes.Fields(rows[len(rows)-1][1])[0])
	for _, r := range rows[:len(rows)-1] {
		got = fmt.Appendf(got, "%+q %+q\n", r[0], r[1])
	}
	if *update {
		n.must(os.WriteFile("testdata/rows.golden", got, 0o600))
	}
	if want, err := os.ReadFile("testdata/rows.golden"); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the rows have changed (%v):\n%s", err, got)
	}
}
