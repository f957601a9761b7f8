package rules_test

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quinto/cmd/command"
	"quinto/node/nodetest"
)

const empty = `"data":[]`

func TestAUniqueValueHasOneRecord(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("c", `"unique":{"u":["a","o.b"]}`)
	s.batch("bob", "201 409 201 201 200 201 200 200", `PUT c/records/x {"a":1,"o":{"b":2}}`, `PUT c/records/y {"a":1.0,"o":{"b":2}}`,
		`PUT c/records/n1 {"a":1}`, `PUT c/records/n2 {"a":1}`, `PATCH c/records/x {"a":"1"}`, `PUT c/records/y {"a":1,"o":{"b":2}}`,
		"DELETE c/records/y", `PATCH c/records/x {"a":1}`)
	s.do(409, "root", "POST c/records", `{"data":{"a":1,"o":{"b":2}}}`, `"errno":122`, `"record":"x"`)
	s.do(200, "own", "PATCH c", `{"permissions":{"record:create":["basicauth:eve"]}}`)
	s.do(409, "eve", "POST c/records", `{"data":{"a":1,"o":{"b":2}}}`, `"field":"a,o.b"`, `!"x"`)
	s.do(403, "bob", "GET c/constraints", "")
	s.do(200, "own", "DELETE c", "")
	s.declare("c", `"unique":{"u":["a","o.b"]}`)
	s.do(201, "bob", "POST c/records", `{"data":{"a":1,"o":{"b":2}}}`)
}

func TestABuildListsClashesAndSurvivesARestart(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("c", "")
	s.fill("c", `{"a":#}`)
	s.do(201, "bob", "PUT c/records/twin", `{"data":{"a":7}}`)
	s.batch("own", "200 200", `PATCH c {"quinto":{"unique":{"a":["a"]}}}`, `PATCH c/records/r299 {"moved":true}`)
	s.Stop(0)
	s.Start(0)
	s.soon("c/constraints", `"state":"ready","violations":[{"record":"twin","with":"r7"}]`)
	s.batch("bob", "409 200 200 409", `POST c/records {"a":299}`, `PATCH c/records/twin {"b":1}`, "DELETE c/records/r7", `POST c/records {"a":7}`)
	s.do(200, "own", "GET c/constraints", "", `"violations":[]`)
}

func TestReferencesFollowTheirTargets(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("t", "")
	s.batch("bob", "201 201", "PUT t/records/a", "PUT t/records/b")
	for _, mode := range []string{"refuse", "cascade", "null"} {
		s.declare(mode, `"refs":{"to":{"to":"t","delete":"`+mode+`","add":{"n":"1"}}},`+check("user != 'quinto:server'"))
		s.fill(mode, `{"to":"a"}`)
	}
	s.batch("bob", "400 400 400 201 409 409", `POST null/records {"to":"none"}`, `POST null/records {"to":["a"]}`, `POST null/records {"to":""}`,
		`PUT cascade/records/other {"to":"b"}`, "DELETE t/records/a", "DELETE t/records")
	s.do(200, "bob", "GET t/records/a", "", `"n":900`)
	s.do(409, "own", "DELETE t", "")
	// A new record with the same id inherits neither the references nor their counts.
	s.batch("bob", "200 200 201 201 201 200", "DELETE refuse/records", "DELETE t/records/a", "PUT t/records/a",
		`PUT cascade/records/new {"to":"a"}`, `PUT cascade/records/r1 {"to":"a"}`, "DELETE cascade/records/r1")
	s.soon("cascade/records?like_id=r*", empty)
	s.soon("null/records?to=a", empty)
	s.do(200, "bob", "GET cascade/records", "", `"other"`, `"new"`)
	s.do(200, "bob", "GET t/records?n=1", "", `"a"`, `"b"`)
	s.do(200, "bob", "GET "+bucket+"/history?collection_id=cascade&action=delete", "", "quinto:server")
	s.do(200, "own", "DELETE "+bucket+"/collections", "")
}

// Its job would not move to another cell.
func TestBucketDoesNotFreezeHalfwayThroughACascade(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("c", `"refs":{"up":{"to":"c","delete":"cascade"}}`)
	s.batch("bob", "201", "PUT c/records/top")
	s.fill("c", `{"up":"top"}`)
	s.batch("bob", "200", "DELETE c/records/top")
	freeze := append([]string{"freeze", filepath.Base(bucket)}, s.Flags(0)...)
	for i := 0; i < 600 && command.Main(t.Context(), freeze, io.Discard, io.Discard) != 0; i++ {
		time.Sleep(100 * time.Millisecond)
	}
	s.run(0, "frozen", "writes get 503")
	s.do(200, "bob", "GET c/records", "", empty)
}

func TestCyclesEnd(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("c", `"refs":{"up":{"to":"c","delete":"cascade","add":{"n":"1"}}}`)
	s.batch("bob", "201 201 201 200 200", `PUT c/records/a {"up":"a"}`, `PUT c/records/b {"up":"a"}`, `PUT c/records/c {"up":"b"}`, `PATCH c/records/a {"up":"c"}`, "DELETE c/records/b")
	s.soon("c/records", empty)
	s.batch("bob", "201 201 200 404", "PUT c/records/x", `PUT c/records/y {"up":"x"}`, "DELETE c/records", "GET c/records/x")
	s.declare("c", `"refs":{"up":{"to":"c","add":{"n":"new.n"}}}`)
	s.do(400, "bob", "PUT c/records/z", `{"data":{"up":"z","n":1}}`, "cannot take")
}

func TestCountersApplyTheDifference(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.do(201, "own", "PUT p", `{"data":{"schema":{"properties":{"stock":{"minimum":0}}}}}`)
	s.batch("own", "201 201", `PUT p/records/mug {"stock":77}`, `PUT p/records/cap {"stock":5}`)
	s.declare("o", `"refs":{"p":{"to":"p","add":{"stock":"-new.count"}}}`)
	s.do(400, "bob", "POST o/records", `{"data":{"p":"mug","count":100}}`, "cannot take", "!23")
	s.batch("bob", "201 400 200 201 400 200", `PUT o/records/a {"p":"mug","count":70}`, `PUT o/records/b {"p":"mug","count":8}`,
		`PATCH o/records/a {"count":4}`, `PUT o/records/b {"p":"mug","count":8}`, `PATCH o/records/b {"count":"x"}`, `PATCH o/records/a {"p":"cap"}`)
	s.do(200, "own", "GET p/records", "", `"stock":69,`, `"stock":1,`)
	s.do(200, "own", "PATCH p/records/mug", `{"data":{"a":1},"add":{"stock":-9,"a":0.5,"b":2}}`, `"stock":60`, `"a":1.5`, `"b":2`)
	for _, add := range []string{`{"stock":-61}`, `{"stock":"1"}`, `{"id":1}`, `[]`, `null`, `{"b":9007199254740990}`} {
		s.do(400, "own", "PATCH p/records/mug", `{"add":`+add+`}`)
	}
	s.do(400, "own", "PUT p/records/mug", `{"add":{"a":1}}`)
}

func TestACounterOnlyAnswersForItsOwnField(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("o", `"refs":{"p":{"to":"p","add":{"stock":"-1"}}}`)
	s.batch("own", "201 201 200 201 400", "PUT p", `PUT p/records/mug {"stock":1,"a":1}`,
		`PUT p {"schema":{"required":["b"],"properties":{"a":{"type":"string"},"stock":{"minimum":0}}}}`, `POST o/records {"p":"mug"}`, `POST o/records {"p":"mug"}`)
	s.do(400, "own", "PATCH p", `{"data":{"quinto":{"refs":{"a":{"to":"o","delete":"null"}}}}}`, "can become null")
}

func TestManyDeletionsShareAJob(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("t", "")
	s.fill("t", `{"n":#}`)
	const ref = `{"to":"t","delete":"cascade"}`
	s.declare("c", `"refs":{"a":`+ref+`,"b":`+ref+`,"c":`+ref+`,"d":`+ref+`}`)
	s.fill("c", `{"a":"r#"}`)
	s.do(200, "bob", "DELETE t/records?not_n=7", "")
	s.soon("c/records?not_a=r7", empty)
	s.do(200, "bob", "GET c/records/r7", "")
}

func TestASharedJobSparesWhatDangledBefore(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("t", "")
	s.declare("c", "")
	s.fill("t", "{}")
	s.batch("bob", "200 201 201 201", "DELETE t/records/r9", `PUT c/records/x {"a":""}`, `PUT c/records/y {"a":"none"}`, `PUT c/records/z {"a":"r9"}`)
	const ref = `{"to":"t","delete":"cascade","add":{"n":"1"}}`
	s.declare("c", `"refs":{"a":`+ref+`,"b":`+ref+`,"c":`+ref+`,"d":`+ref+`}`)
	s.fill("c", `{"a":"r1"}`)
	s.batch("bob", "201 200 201 201", `PUT c/records/twice {"a":"r0","b":"r0"}`, "DELETE t/records", `PUT t/records/r0 {"n":0}`, "PUT t/records/r9")
	s.soon("c/records?a=r1", empty)
	s.do(200, "bob", "GET c/records", "", `"x"`, `"y"`, `"z"`, "!twice")
	s.do(200, "bob", "GET t/records/r0", "", `"n":0`)
}

func TestADefaultThatClashesBlocksNoEdit(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.batch("own", "201 201 200 201 200", "PUT c", "PUT c/records/old",
		`PUT c {"schema":{"properties":{"a":{"default":1}}},"quinto":{"defaults":true,"unique":{"a":["a"]}}}`, "PUT c/records/new", `PATCH c/records/old {"b":1}`)
	s.do(200, "own", "GET c/constraints", "", `{"record":"old","with":"new"}`)
}

func TestEditsAddNoEntriesToAFullBucket(t *testing.T) {
	t.Parallel()
	s := start(t, nodetest.Setting("quinto.quota_bucket_bytes", "250000"))
	s.declare("c", "")
	s.fill("c", `{"a":#,"b":null,"c":1}`)
	s.declare("c", `"unique":{"a":["a"],"b":["b"],"ac":["a","c"],"ca":["c","a"]}`)
	for i := range 290 { // no record grows, but these entries alone would fill the bucket
		s.send("own", fmt.Sprint("PATCH c/records/r", i), fmt.Sprintf(`{"data":{"b":%d}}`, i))
	}
	s.batch("own", "403 200", `PATCH c/records/r298 {"b":1}`, `PUT c/records/r299 {"a":299}`)
	s.do(200, "own", "DELETE c/records?max_a=290", "")
	s.soon("c/constraints", "ready", "!building")
	s.do(409, "bob", "POST c/records", `{"data":{"a":299}}`)
}

func TestAnErasureKeepsFinalRecordsAndRightSums(t *testing.T) {
	t.Parallel()
	s := start(t, nodetest.Setting("user-data_delete_principals", "basicauth:eve"))
	s.declare("t", "")
	s.batch("own", "201 201", "PUT t/records/a", `PUT t/records/big {"s":"`+strings.Repeat("x", 524100)+`"}`)
	s.do(201, "own", "PUT c", `{"data":{"quinto":{"refs":{"to":{"to":"t","add":{"n":"1"}}},`+check("old == null || id != 'final'")+`}},"permissions":{"record:create":["basicauth:eve"]}}`)
	s.batch("eve", "201 201", `PUT c/records/draft {"to":"a"}`, `PUT c/records/final {"to":"a"}`)
	const erasure = "/__user_data__/basicauth:eve"
	costly := strings.Repeat(`{"method":"POST","path":"`+in+`c/records","body":{"data":{"to":"big"},"permissions":{"write":["x:y"]}}},`, 8)
	s.do(200, "eve", "POST /batch", `{"requests":[`+costly+`{"method":"DELETE","path":"`+erasure+`"}]}`, `"status":202`)
	s.do(200, "eve", "DELETE "+erasure, "")
	s.do(200, "own", "GET c/records/final", "", "!eve")
	s.do(404, "own", "GET c/records/draft", "")
	s.do(200, "own", "GET t/records/a", "", `"n":1,`)
}

func TestRecordsExpire(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("c", `"expires":{"after_seconds":3600}`)
	s.fill("c", "{}")
	s.do(200, "bob", "PATCH c/records/r1", `{"data":{"last_modified":0}}`)
	for _, age := range []time.Duration{2 * time.Hour, 3 * time.Hour} {
		s.do(201, "root", "POST c/records", fmt.Sprintf(`{"data":{"old":true,"last_modified":%d}}`, time.Now().Add(-age).UnixMilli()))
		s.soon("c/records?old=true", empty)
	}
	s.do(200, "bob", "GET c/records/r1", "")
	s.declare("c", `"expires":{"after_seconds":1}`)
	s.soon("c/records", empty)
}

func TestNothingRefusesAnErasure(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.do(201, "own", "PUT t", `{"data":{"quinto":{"unique":{"a":["a"]},`+check("new != null")+`}},"permissions":{"record:create":["basicauth:eve"]}}`)
	s.declare("c", `"refs":{"to":{"to":"t"}}`)
	s.do(201, "eve", "PUT t/records/hers", `{"data":{"a":1}}`)
	s.do(201, "bob", "POST c/records", `{"data":{"to":"hers"}}`)
	s.do(200, "root", "DELETE /__user_data__/basicauth:eve", "")
	s.soon("c/records", `"to":null`)
	s.do(201, "own", "POST t/records", `{"data":{"a":1}}`)
}

func TestConstraintsSurviveAnImportAndARestore(t *testing.T) {
	t.Parallel()
	s, dir := start(t), t.TempDir()
	s.declare("t", `"unique":{"a":["a"]}`)
	s.declare("c", `"refs":{"to":{"to":"t","delete":"cascade","add":{"n":"1"}}}`)
	s.do(201, "bob", "PUT t/records/x", `{"data":{"a":1}}`)
	s.fill("c", `{"to":"x"}`)
	export, archive := filepath.Join(dir, "export"), filepath.Join(dir, "archive.qb")
	s.run(0, "export --to "+export)
	s.run(0, "backup --to "+archive)
	holds := func(s site) {
		s.do(200, "bob", "GET t/records/x", "", `"n":300`)
		s.do(200, "bob", "GET c/records/r0", "")
		s.batch("bob", "409 400 200", `POST t/records {"a":1}`, `POST c/records {"to":"y"}`, "DELETE t/records/x")
		s.soon("c/records", empty)
	}
	other := site{nodetest.Start(t), t}
	other.run(0, "import --from "+export)
	holds(other)
	other.run(0, "restore --bucket b --from "+archive)
	holds(other)
	s.do(200, "own", "DELETE "+bucket, "")
	s.run(0, "restore --bucket b --from "+archive)
	holds(s)
}
