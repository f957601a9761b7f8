package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"quinto/internal/servers"
)

// kind is one way to harm other users. To add one, add a row to the table.
type kind struct {
	name    string
	nobody  bool                     // needs no login
	account bool                     // the others have accounts, whose passwords take time to verify
	places  bool                     // it uses up the limit of webhooks, which many logins together can do: docs/reference/limits.md
	prepare func(a *attacker) error  // called once, before anything is measured; nil: nothing to do
	act     func(a *attacker, i int) // called repeatedly, on each connection; the answers do not matter. nil: see control
	pause   time.Duration            // after each act
}

// attacker is one connection of the attackers.
type attacker struct {
	*caller
	number  int      // number of the connection
	victims []string // principals of the other users
	mark    string   // position in the feed of changes before the preparation
}

// The objects that the attackers own. All of them may write these.
const (
	owned   = "/buckets/abuse"
	list    = owned + "/collections/c"
	records = list + "/records"
)

// connections is how many connections attack at the same time, whether they share a login or
// not.
const connections = 20

var (
	fields   = each(50, ",", func(i int) string { return fmt.Sprintf(`"k%d":"%s"`, i, strings.Repeat("ab", 50)) })
	costly   = records + "?_limit=1&_sort=k1&" + each(49, "&", func(i int) string { return fmt.Sprintf("like_k%d=*a*b*a*b*", i) })
	large    = `{"data":{"text":"` + strings.Repeat("x", 900<<10) + `"}}`
	spaces   = strings.Repeat(" ", 4_000_000)
	numbers  = `{"data":{"a":[` + each(90_000, ",", func(int) string { return "0" }) + `]}}`
	patterns = `{"data":{"schema":{"type":"object","additionalProperties":{"anyOf":[` +
		each(200, ",", func(i int) string { return fmt.Sprintf(`{"pattern":"^(a|b|ab)*c{%d}$"}`, i%9+1) }) + `]}}}}`
)

var kinds = []kind{
	{name: control, nobody: true},
	{name: "costly filters", prepare: manyFields, act: func(a *attacker, _ int) { a.get(costly) }},
	{name: "batches of costly filters", prepare: manyFields, act: func(a *attacker, _ int) {
		a.batch(10, func(int) string { return part("GET", costly, "") })
	}},
	{name: "pages of large records", prepare: largeRecords, act: func(a *attacker, _ int) { a.get(records + "?_sort=-text") }},
	{name: "answers that nobody reads", prepare: largeRecords, act: func(a *attacker, _ int) { a.hold(5, a.head("GET", records, 0)) }},
	{name: "large records written", act: func(a *attacker, _ int) { a.put(fmt.Sprintf("%s/r%d", records, a.number), large) }},
	{name: "bodies of 90,000 values", act: func(a *attacker, _ int) { a.put(fmt.Sprintf("%s/r%d", records, a.number), numbers) }},
	{name: "schemas with costly patterns", prepare: func(a *attacker) error { return a.must("PUT", list, patterns) },
		act: func(a *attacker, _ int) { a.put(records+"/r", `{"data":{`+fields+`}}`) }},
	{name: "the most costly rules", prepare: func(a *attacker) error { return a.must("PUT", list, costlyRules("")) },
		act: func(a *attacker, i int) {
			if a.number%4 == 0 { // each is compiled anew
				a.put(fmt.Sprintf("%s/collections/r%d", owned, a.number), costlyRules(fmt.Sprint(a.number, "-", i)))
				return
			}
			a.batch(25, func(k int) string { return part("PUT", fmt.Sprintf("%s/r%d-%d", records, a.number, k), ruled) })
		}},
	{name: "groups of 1,000 made, and deleted with their bucket", act: func(a *attacker, i int) {
		bucket := fmt.Sprintf("/buckets/tree%d", a.number)
		a.put(bucket, "")
		a.batch(9, func(k int) string {
			return part("PUT", fmt.Sprintf("%s/groups/g%d-%d", bucket, i, k), members(1000, i*9+k))
		})
		if i%5 == 4 {
			a.ask("DELETE", bucket, "")
		}
	}},
	{name: "a group that everybody joins and leaves", act: func(a *attacker, i int) {
		a.put(fmt.Sprintf("%s/groups/g%d", owned, a.number), fmt.Sprintf(`{"data":{"members":[%q]}}`, []string{"system.Authenticated", "x"}[i%2]))
	}},
	{name: "thousands of groups that name the others", prepare: func(a *attacker) error { return a.name(3000, a.victims) },
		act: func(a *attacker, i int) {
			a.put(fmt.Sprintf("%s/groups/g%d", owned, a.number), fmt.Sprintf(`{"data":{"members":[%q]}}`, a.victims[i%len(a.victims)]))
		}},
	{name: "refused reads by a member of 3,000 groups", prepare: func(a *attacker) error { return a.name(3000, []string{"system.Authenticated"}) },
		act: func(a *attacker, i int) { a.get(fmt.Sprintf("/buckets/none%d-%d/collections/x/records", a.number, i)) }},
	{name: "long answers remembered with a write", prepare: largeRecords, act: func(a *attacker, i int) {
		a.batch(7, func(k int) string {
			if k == 0 {
				return part("PUT", records+"/s", fmt.Sprintf(`{"data":{"i":%d}}`, i))
			}
			return part("GET", records+"/r1", "")
		})
	}},
	{name: "costly batches that lose to small changes", prepare: func(a *attacker) error { return a.must("PUT", records+"/big", numbers) },
		act: func(a *attacker, i int) {
			if a.number < 2 {
				a.ask("PATCH", list, fmt.Sprintf(`{"data":{"i":%d}}`, i))
				return
			}
			patch := "[" + each(100, ",", func(k int) string { return fmt.Sprintf(`{"op":"replace","path":"/data/a/%d","value":%d}`, 89_999-k, i) }) + "]"
			a.batch(5, func(int) string {
				return fmt.Sprintf(`{"method":"PATCH","path":%q,"headers":{"Content-Type":"application/json-patch+json"},"body":%s}`, records+"/big", patch)
			})
		}},
	{name: "lists of 500 made and deleted", act: func(a *attacker, i int) {
		own := fmt.Sprintf("%s/collections/l%d", owned, a.number)
		a.put(own, "")
		for b := range 20 {
			a.batch(25, func(k int) string { return part("PUT", fmt.Sprintf("%s/records/r%d", own, b*25+k), `{"data":{"a":1}}`) })
		}
		a.ask("DELETE", own+[]string{"", "/records"}[i%2], "")
	}},
	{name: "own permissions on thousands of objects, listed", prepare: func(a *attacker) error {
		return a.fill(3000, func(i int) string { return part("PUT", fmt.Sprintf("%s/collections/p%d", owned, i), "") })
	}, act: func(a *attacker, _ int) { a.get("/permissions?_sort=-uri") }},
	{name: "a feed behind thousands of changed permissions", prepare: func(a *attacker) error {
		a.mark = a.feedMark()
		return a.fill(4800, func(i int) string {
			if i%2 == 0 {
				return part("PATCH", list, fmt.Sprintf(`{"data":{"n":%d}}`, i))
			}
			return part("PUT", fmt.Sprintf("%s/r%d", records, i%5), fmt.Sprintf(`{"data":{"n":%d}}`, i))
		})
	}, act: func(a *attacker, _ int) { a.get(owned + "/changes?_limit=1000&_since_revision=" + a.mark) }},
	{name: "private buckets made and deleted", act: func(a *attacker, _ int) {
		bucket := fmt.Sprintf("/buckets/private%d", a.number)
		a.put(bucket, "")
		a.ask("DELETE", bucket, "")
	}},
	{name: "webhooks hoarded", places: true, act: func(a *attacker, i int) {
		a.put(fmt.Sprintf("%s/collections/w%d-%d", owned, a.number, i%10), webhooks(10, fmt.Sprint(i)))
	}},
	{name: "tickets for streams hoarded", act: func(a *attacker, _ int) { a.ask("POST", "/stream-tickets", "") }},
	{name: "history with filters", prepare: manyFields, act: func(a *attacker, _ int) {
		a.get(owned + "/history?_limit=1&_sort=uri&like_user_id=*a*b*a*&like_uri=*z*")
	}},
	{name: "searches that find nothing", prepare: manyFields, act: func(a *attacker, _ int) { a.get("/__search__?q=abab+baba+ababababb") }},
	{name: "live streams of a busy record", act: func(a *attacker, i int) {
		if a.number > 0 {
			a.hold(100, a.head("GET", records, 0, "Accept: text/event-stream"))
			return
		}
		a.put(records+"/r", fmt.Sprintf(`{"data":{"i":%d}}`, i))
	}},
	{name: "feeds that wait", act: func(a *attacker, _ int) { a.hold(100, a.head("GET", "/changes?_wait=25", 0)) }},
	{name: "a flood of small writes", act: func(a *attacker, i int) { a.put(fmt.Sprintf("%s/r%d", records, i%100), `{"data":{"a":1}}`) }, pause: time.Millisecond},
	{name: "wrong passwords", nobody: true, account: true, act: func(a *attacker, i int) {
		a.hold(5, a.as(fmt.Sprintf("late0:wrong-%d-%d", a.number, i)).head("GET", "/", 0))
	}},
	{name: "bodies that are promised and do not come", nobody: true, act: func(a *attacker, _ int) {
		a.hold(50, "PUT /v1/buckets/q HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n")
	}},
	{name: "bodies of 4 MB from nobody", nobody: true, act: func(a *attacker, _ int) { a.put(owned, spaces) }, pause: 20 * time.Millisecond},
	{name: "silent connections", nobody: true, act: func(a *attacker, _ int) { a.hold(100, "") }},
	{name: "requests in a row, answers unread", nobody: true, act: func(a *attacker, _ int) { a.hold(1, strings.Repeat(a.head("GET", "/", 0), 500)) }},
}

// ruled is a record for which costlyRules use up all steps and all bytes.
var ruled = `{"data":{"text":"` + strings.Repeat("a", 3000) + `","a":[` + each(25, ",", func(int) string { return "0" }) + `]}}`

// costlyRules returns a collection with as many rules of as many operators as are accepted.
func costlyRules(mark string) string {
	const slow = `!new.text.matches('[ab]{990}c') && new.a.all(x, new.a.all(y, x == y))`
	return `{"data":{"quinto":{"rules":{"set":{"x":"` + slow + `"},"check":[{"if":"` + slow + `"},` + each(31, ",", func(i int) string {
		return fmt.Sprintf(`{"if":"id != '%s %d' && %s"}`, mark, i, each(70, "&&", func(int) string { return "new == new" }))
	}) + `]}}}}`
}

// each joins n texts.
func each(n int, by string, text func(i int) string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = text(i)
	}
	return strings.Join(all, by)
}

func members(n, from int) string {
	return `{"data":{"members":[` + each(n, ",", func(i int) string { return fmt.Sprintf(`"%x-%x"`, from, i) }) + `]}}`
}

// webhooks returns metadata with n webhooks that reach no receiver.
func webhooks(n int, note string) string {
	secret := "whsec_" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("s", 32)))
	return fmt.Sprintf(`{"data":{"note":%q,"quinto":{"webhooks":{%s}}}}`, note, each(n, ",", func(i int) string {
		return fmt.Sprintf(`"h%d":{"url":"https://127.0.0.1:9/","secret":%q}`, i, secret)
	}))
}

// part returns one request of a batch.
func part(method, path, body string) string {
	if body == "" {
		body = "{}"
	}
	return fmt.Sprintf(`{"method":%q,"path":%q,"body":%s}`, method, path, body)
}

// ask sends a request and ignores the answer.
func (a *attacker) ask(method, path, body string) { _, _, _ = a.do(method, path, body) }

func (a *attacker) get(path string) { a.ask(http.MethodGet, path, "") }

func (a *attacker) put(path, body string) { a.ask(http.MethodPut, path, body) }

func (a *attacker) batch(n int, request func(i int) string) {
	_, _, _ = a.do(http.MethodPost, "/batch", `{"requests":[`+each(n, ",", request)+`]}`)
}

// hold opens n connections and sends text on each. It reads nothing, and closes them after a
// while.
func (a *attacker) hold(n int, text string) {
	for range n {
		c := a.as("")
		defer c.drop()
		if c.send(text) != nil {
			break
		}
	}
	_ = servers.Sleep(a.ctx, 3*time.Second)
}

// fill sends n requests in batches.
func (a *attacker) fill(n int, request func(i int) string) error {
	for from := 0; from < n; from += 25 {
		batch := each(min(25, n-from), ",", func(i int) string { return request(from + i) })
		if err := a.must(http.MethodPost, "/batch", `{"requests":[`+batch+`]}`); err != nil {
			return err
		}
	}
	return nil
}

// own creates the objects that the attackers own.
func (a *attacker) own(names []string) error {
	all := each(len(names), ",", func(i int) string { return fmt.Sprintf("%q", names[i]) })
	if err := a.must(http.MethodPut, owned, `{"permissions":{"write":[`+all+`]}}`); err != nil {
		return err
	}
	return a.must(http.MethodPut, list, "")
}

// feedMark returns the current position in the feed of changes, or "" after an error.
func (a *attacker) feedMark() string {
	var page struct{ Next string }
	if answer, err := a.insist(http.MethodGet, "/changes", ""); err != nil || json.Unmarshal(answer, &page) != nil {
		return ""
	}
	return page.Next
}

// name creates n groups with these members.
func (a *attacker) name(n int, who []string) error {
	body := `{"data":{"members":[` + each(len(who), ",", func(i int) string { return fmt.Sprintf("%q", who[i]) }) + `]}}`
	return a.fill(n, func(i int) string { return part("PUT", fmt.Sprintf("%s/groups/n%d", owned, i), body) })
}

func manyFields(a *attacker) error {
	return a.fill(2000, func(i int) string { return part("PUT", fmt.Sprintf("%s/r%d", records, i), `{"data":{`+fields+`}}`) })
}

func largeRecords(a *attacker) error {
	for i := range 40 {
		if err := a.must(http.MethodPut, fmt.Sprintf("%s/r%d", records, i), large); err != nil {
			return err
		}
	}
	return nil
}
