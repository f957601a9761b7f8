package rules_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"quinto/node/nodetest"
)

func check(condition string) string { return fmt.Sprintf(`"rules":{"check":[{"if":%q}]}`, condition) }

func TestEditorsChangeRecordsAndNothingElse(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("c", "")
	s.do(201, "ann", "PUT c/records/r", `{"permissions":{"read":[]}}`)
	s.do(200, "bob", "PATCH c/records/r", `{"data":{"a":1}}`)
	s.do(200, "own", "GET c/records/r", "", `"permissions":{}`)
	s.do(200, "bob", "GET "+bucket+"/history", "", `"a":1`, `!"resource_name":"group"`)
	s.do(200, "own", "GET /__access__?uri="+in+"c/records/r", "", "record:write")
	for _, request := range []string{"PATCH c/records/r", "PUT c/records/r", "POST c/records", "PATCH c", "DELETE c"} {
		s.do(403, "bob", request, `{"permissions":{"write":["basicauth:bob"]}}`)
	}
	s.do(403, "bob", "POST /invitations", `{"data":{"uri":"`+in+`c/records/r","right":"read"}}`)
	s.do(400, "own", "PATCH "+bucket, `{"permissions":{"record:write":["basicauth:bob"]}}`)
	s.do(200, "own", "PATCH "+bucket+"/groups/members", `{"data":{"members":["basicauth:bob"]}}`)
	s.do(403, "ann", "GET c/records/r", "")
	s.do(200, "bob", "DELETE c/records", "", `"id":"r"`)
}

func TestMistakesAreRefusedWithTheirPlace(t *testing.T) {
	t.Parallel()
	s := start(t)
	for declaration, says := range map[string]string{
		check("true &&\n  usr == 1"):                            "rules.check.0.if in body: line 2, column 3: undeclared reference to 'usr'",
		check("1 +"):                                            "line 1, column 4",
		check("id.matches('(?i)[B-\U0001e942]')"):               "beyond ASCII",
		check("now"):                                            "not bool",
		check("id + 1 == 2"):                                    "no matching overload",
		check("id.matches(new.a)"):                              "literal",
		check("id.matches('(')"):                                "missing closing",
		check("id.replace('', id) == ''"):                       "cost too much",
		check("new.get('a', 1) == 1"):                           "orValue",
		check(strings.Repeat("(", 500)):                         "recursion",
		`"rules":{"create":"false"}`:                            "rules.create",
		`"rules":{"set":{"id":"user"}}`:                         "rules.set.id",
		`"rules":{"check":[{"on":[],"if":"true"}]}`:             "check.0.on",
		`"rules":{"check":[{}]}`:                                "check.0.if",
		`"rules":{"read":"id"}`:                                 "not list",
		`"defaults":1`:                                          "defaults",
		`"unique":{"a":"a"}`:                                    "unique.a",
		`"refs":{"a":{"to":"../x"}}`:                            "refs.a.to",
		`"refs":{"a":{"to":"x","delete":null}}`:                 "refs.a.delete",
		`"refs":{"a":{"to":"x","add":{"n":"now"}}}`:             "only depend on new",
		`"expires":{"after_seconds":0}`:                         "after_seconds",
		`"expires":{"after_seconds":1},"refs":{"a":{"to":"c"}}`: "nothing can refuse",
	} {
		s.do(400, "own", "PUT c", `{"data":{"quinto":{`+declaration+`}}}`, says)
	}
}

func TestWhatExpressionsSee(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("c", "")
	s.do(201, "ann", "PUT c/records/r", `{"data":{"same":{"a":[1]},"gone":1}}`)
	for expression, want := range map[string]string{
		"[user, id, new.id, shares, now > 1]":                                    `["basicauth:bob","r","r",false,true]`,
		"[shares ? now : null, ?optional.ofNonZeroValue(''), strings.quote(id)]": `[null,"\"r\""]`,
		"changed.filter(f, f != 'n')":                                            `["gone","text"]`,
		"[member('members'), member('managers'), member('../members')]":          `[true,false,false]`,
		"[get('c', 'r').gone, get('c', 'none'), get('c/records', 'r')]":          `[1,null,null]`,
		"[new.n * 2, double(new.n) * 1.25, new.?no.orValue(7), ?new.?no]":        `[4,2.5,7]`,
		"{'b': new.text.trim().lowerAscii(), 'a': new['same'] == old.same}":      `{"a":true,"b":"hi"}`,
		"[new.text.matches('^ H'), new.same.a.map(x, x + 1), has(new.no)]":       `[true,[2],false]`,
	} {
		s.do(200, "own", "POST /__try__", fmt.Sprintf(`{"as":"basicauth:bob","method":"PUT","path":"%sc/records/r",
			"body":{"data":{"same":{"a":[1.0]},"n":2.0,"text":" Hi"}},"quinto":{"rules":{"set":{"x":%q}}}}`, in, expression), `"x":`+want)
	}
	s.do(200, "own", "GET c/records/r", "", `"gone":1`)
	s.do(403, "bob", "POST /__try__", `{"method":"DELETE","path":"`+in+`c/records/r"}`)
}

func TestEachExpressionEnds(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, expression := range []string{
		"new.a.all(x, new.a.all(y, new.a.all(z, true)))",
		"new.a.all(x, [new] == [new]) || true",
		"[new.a]" + strings.Repeat(".map(x, [x,x,x,x,x,x,x,x])", 12) + ".all(x, x == x)",
		"[new.text]" + strings.Repeat(".map(x, x+x+x+x+x)", 12) + ".size() > 0",
		"new.a.all(x, new.text != null)",
		"new.text.matches('(a|b){300}c')",
		"new.a.all(x, get('c', string(x)) == null)",
	} {
		s.declare("c", check(expression))
		s.do(403, "bob", "POST c/records", `{"data":{"text":"`+strings.Repeat("a", 100_000)+`","a":[`+strings.Repeat("1,2,3,4,5,", 200)+`6]}}`, "more than")
	}
}

func TestRulesSeeTheBatchAndShowNothingOfOtherRecords(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("keys", "")
	s.declare("c", check("new == null ? id != 'b' : new[get('keys', 'k').name]"))
	s.batch("bob", "403 201 201 201 403 200 200", `PUT c/records/a {"secret":true}`, `PUT keys/records/k {"name":"secret"}`,
		`PUT c/records/b {"secret":true}`, `PUT c/records/a {"secret":true}`, "DELETE c/records", "GET c/records/a", "GET c/records/b")
	s.do(403, "bob", "POST c/records", "", `"rule":"check.0"`, "!secret")
	s.do(201, "root", "POST c/records", "")

	s.do(200, "own", "PATCH "+bucket, `{"permissions":{"collection:create":["basicauth:eve"],"group:create":["basicauth:eve"]}}`)
	s.do(403, "eve", "PUT mine", `{"data":{"quinto":{"rules":{"set":{"x":".get('keys', 'k')"}}}}}`, "writer of the bucket")
	s.do(403, "eve", "PUT mine", `{"data":{"quinto":{"refs":{"x":{"to":"keys"}}}}}`, "writer of the bucket")
	s.do(200, "own", "DELETE keys", "")
	s.do(403, "eve", "PUT keys", "", "A rule names")
	for _, rules := range []string{check("member('later')"), check("['a', 'later'].exists(g, member(g))"), `"rules":{"read":"['@later']"}`, `"rules":{"read":"['/buckets/b/groups/later']"}`} {
		s.declare("c", rules)
		s.do(403, "eve", "PUT "+bucket+"/groups/later", "", "A rule names")
	}
	s.do(201, "eve", "PUT keys", "")
}

func TestReadersFollowTheRecord(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("c", `"rules":{"read":"has(new.public) ? ['system.Everyone'] : [new.assignee] + ['@managers']"}`)
	s.do(201, "ann", "PUT c/records/p", `{"data":{"public":true}}`)
	s.do(200, "", "GET c/records/p", "")
	s.do(201, "ann", "PUT c/records/r", `{"data":{"assignee":"basicauth:eve"}}`)
	s.do(200, "eve", "GET c/records", "", `"id":"r"`)
	s.do(403, "ann", "PATCH c/records/r", `{"data":{"assignee":"system.Everyone"}}`)
	s.do(403, "ann", "PATCH c/records/r", `{"data":{"assignee":"/buckets/hers/groups/all"}}`)
	s.do(403, "own", "PATCH c/records/r", `{"permissions":{"read":["basicauth:joe"]}}`)
	s.do(403, "own", "PATCH c/records/r", `{"permissions":{"write":["system.Everyone"]}}`)
	s.do(200, "own", "GET c/records/r", "", `"read":["/buckets/b/groups/managers","basicauth:eve"]`)
	s.do(200, "root", "PUT c/records/r", `{"data":{}}`)
	s.do(403, "eve", "GET c/records/r", "")
}

func TestANewRequiredFieldBlocksNobody(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("c", `"defaults":true,`+check("old == null || changed.all(f, f == 'a')"))
	s.do(201, "ann", "PUT c/records/r", "")
	s.do(200, "own", "PATCH c", `{"data":{"schema":{"required":["o"],"properties":{"o":{"default":{},"properties":{"n":{"default":3}}}}}}}`)
	s.do(200, "ann", "PATCH c/records/r", `{"data":{"a":1}}`, `"o":{"n":3}`)
	s.do(201, "ann", "POST c/records", `{"data":{"o":{"n":null}}}`, `"o":{"n":null}`)
}

func TestCountersAndGetSeeDefaults(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.batch("own", "201 201 201 201 201", "PUT t", "PUT c", "PUT t/records/a", "PUT t/records/b", `PUT c/records/r {"to":"a"}`)
	const schema = `"schema":{"properties":{"n":{"default":10}}},"quinto":{"defaults":true`
	s.do(200, "own", "PUT t", `{"data":{`+schema+`}}}`)
	s.do(200, "own", "PUT c", `{"data":{`+schema+`,"refs":{"to":{"to":"t","add":{"n":"new.n"}}},`+check("get('t', 'a').n == 10")+`}}}`)
	s.do(200, "own", "PATCH c/records/r", `{"add":{"n":1}}`, `"n":11`)
	s.do(200, "own", "GET t/records/a", "", `"n":11`)
}

func TestARecordCannotPassForATombstone(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.declare("c", check("new != null && !('schema' in changed)"))
	s.batch("bob", "201 400 400 403", `PUT c/records/r {"deleted":false}`, `PATCH c/records/r {"deleted":true}`,
		`PATCH c/records/r {"deleted":[]}`, `PATCH c/records/r {"schema":1}`)
}

func TestTheGatekeeperSeesPermissionsAndTheBatch(t *testing.T) {
	t.Parallel()
	questions := make(chan string, 100)
	gate := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		questions <- string(body)
	}))
	defer gate.Close()
	with := []nodetest.Option{nodetest.Setting("event_listeners", "g")}
	for name, value := range map[string]string{"use": "quinto.gatekeeper", "url": gate.URL, "secret": "whsec_" + strings.Repeat("c2Vj", 12), "exempt_principals": "basicauth:own"} {
		with = append(with, nodetest.Setting("event_listeners.g."+name, value))
	}
	s := start(t, with...)
	s.declare("c", `"rules":{"set":{"at":"now"},"read":"['system.Everyone']"}`)
	s.batch("bob", "403 201 404", `PATCH c {"secret":1}`, "PUT c/records/a", `PATCH c/records/none {"later":1}`)
	if len(questions) != 1 {
		t.Fatalf("%d questions", len(questions))
	}
	if q := <-questions; !has(q, `"new_permissions":{"read":["system.Everyone"]}`, "groups/members", `"index":1`, `"status":403`, `"later":1`, "!secret") {
		t.Error(q)
	}
}
