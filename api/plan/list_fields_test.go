package plan_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
)

// hostileKeys are keys that mean something else in a query, or that Kinto cannot name.
var hostileKeys = []string{"due-date", "US Gross", " a ", "", "a,b", "a.b", "No.", "U.S.A. a.m. p.m.", `"q"`, `27" x`, `a\`, "-n", "+n",
	"_x", "_limit", "min_n", "any_x", "none", "search", "@type", "$ref", "a&b=c%", "[0]", "ราคาสินค้า", "नाम", "a\x00b", "a\nb", strings.Repeat("é", 200)}

func toJSON(v any) string {
	text, _ := json.Marshal(v) // of plain values
	return string(text)
}

// exactName returns the name that only means this key.
func exactName(key string) string { return strings.ReplaceAll(toJSON(key), ".", `\u002e`) }

func TestEachFieldCanBeFilteredSortedGroupedAndIndexed(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(0)
	for _, n := range []int{2, 3, 1} {
		data := map[string]any{"a": map[string]int{"b": 9}}
		for _, key := range hostileKeys {
			data[key] = n
		}
		c.Want(201, "", "alice", fmt.Sprintf("PUT %s/r%d", records, n), toJSON(map[string]any{"data": data}))
	}
	for _, key := range hostileKeys {
		name := url.QueryEscape(exactName(key))
		c.Want(200, "", "alice", "PATCH /buckets/b/collections/c",
			fmt.Sprintf(`{"data":{"quinto":{"indexes":{"i":{"fields":[%s]},"words":{"text":[%[1]s]}}}}}`, toJSON(exactName(key))))
		finds(c, "alice", name+"=2", "r2")
		finds(c, "alice", "words=3", "r3")
		finds(c, "alice", "min_"+name+"=2&_sort="+name, "r2 r3")
		if pages := follow(c, "GET "+records+"?_limit=2&_sort=-"+name); strings.Join(pages, "|") != "r3 r2|r1" {
			t.Errorf("sorted by %q: %q", key, pages)
		}
		var rows struct{ Data []map[string]any }
		r := c.Want(200, "", "alice", "GET "+records+"?id=r2&_fields="+name, "")
		if err := json.Unmarshal(r.Body, &rows); err != nil || rows.Data[0][key] != 2.0 {
			t.Errorf("only %q: %s", key, r.Body)
		}
		r = c.Want(200, `"sum":3,`, "alice", "GET "+records+"?_group="+name+"&_sum="+name, "")
		if err := json.Unmarshal(r.Body, &rows); err != nil || toJSON(rows.Data[2]["group"]) != toJSON(map[string]int{key: 3}) {
			t.Errorf("grouped by %q: %s", key, r.Body)
		}
	}
	c.Want(200, `{"data":[]}`, "alice", "DELETE "+records+`?none=[{"has_due-date":true}]`, "")
}

// randomQuery returns a query with hostile names, which need not be valid.
func randomQuery(r *rand.Rand, keys []string) string {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	name := func() string { key := pick(keys...); return pick(key, toJSON(key), exactName(key)) }
	query := url.Values{}
	for range r.IntN(3) {
		filter := pick("", "eq_", "not_", "min_", "lt_", "in_", "exclude_", "has_", "contains_") + name()
		if r.IntN(3) == 0 {
			query.Add(pick("any", "all", "none"), fmt.Sprintf("[{%s:%s}]", toJSON(filter), pick("0", "1", "1", "[1,2]")))
		} else {
			query.Add(filter, pick("0", "1", "1", "1,2"))
		}
	}
	for _, p := range [][2]string{{"_sort", pick("", "-") + name() + "," + name()}, {"_limit", pick("1", "3")}, {"_since", "1"}} {
		if r.IntN(2) == 0 {
			query.Add(p[0], p[1])
		}
	}
	return query.Encode()
}

// Alice may delete all records. Bob may read all, and delete those with an even number.
func TestDeleteRemovesExactlyWhatGetListed(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(0)
	bob, r := apitest.UserOf(t, c, "bob"), rand.New(rand.NewPCG(33, 1))
	live := func() []string {
		return strings.Fields(apitest.IDs(t, c.Want(200, "", "alice", "GET "+records, "").Body))
	}
	deletions := 0
	for range 200 {
		keys := []string{hostileKeys[r.IntN(len(hostileKeys))], hostileKeys[r.IntN(len(hostileKeys))]}
		var requests []map[string]any
		for _, n := range r.Perm(8)[:6] { // the others stay as they are, perhaps deleted
			requests = append(requests, map[string]any{"method": "PUT", "path": fmt.Sprintf("%s/r%d", records, n), "body": map[string]any{
				"data": map[string]int{keys[r.IntN(2)]: r.IntN(3), keys[r.IntN(2)]: r.IntN(3)}, "permissions": map[string]any{[]string{"write", "read"}[n%2]: []string{bob}}}})
		}
		c.Want(200, "", "alice", "POST /batch", toJSON(map[string]any{"requests": requests}))
		user, query, before := []string{"alice", "bob"}[r.IntN(2)], randomQuery(r, keys), live()
		listed, deleted := c.Do(user, "GET "+records+"?"+query, ""), c.Do(user, "DELETE "+records+"?"+query, "")
		var want []string
		switch {
		case deleted.Status == 200 && listed.Status == 200:
			want = slices.DeleteFunc(strings.Fields(apitest.IDs(t, listed.Body)), func(id string) bool {
				return !slices.Contains(before, id) || user == "bob" && id[1]%2 == 1
			})
		case deleted.Status != 400 || listed.Status != 400 && !strings.Contains(query, "search"): // see checkMeaning
			t.Fatalf("%s, %s: GET %d, DELETE %d", user, query, listed.Status, deleted.Status)
		}
		after := live()
		gone := slices.DeleteFunc(before, func(id string) bool { return slices.Contains(after, id) })
		if slices.Sort(want); !slices.Equal(slices.Sorted(slices.Values(gone)), want) {
			t.Fatalf("%s, %s: deleted %q, listed %q", user, query, gone, want)
		}
		deletions += min(1, len(gone))
	}
	if deletions < 50 {
		t.Errorf("only %d queries deleted something", deletions)
	}
}

func TestStreamsAndFeedsRefuseUnknownParameters(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(0)
	for _, target := range []string{"/changes?_since_revison=1", "/buckets/b/changes?status=open", records + "?_snapshots=true", "/buckets/b?status=open", "/buckets/b?_limit=1"} {
		if _, _, refusal := c.Service.Watch(t.Context(), apitest.Request("alice", "GET "+target, ""), "", 0); refusal == nil || refusal.Status != 400 {
			t.Errorf("%s: %v", target, refusal)
		}
	}
}

func TestRequestsWithoutFiltersRefuseUnknownParameters(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(0)
	const one = records + "/r"
	etag := c.Want(201, "", "alice", "PUT "+one, `{"data":{"status":"new"}}`).Get("ETag")
	for request, says := range map[string]string{
		"DELETE " + one + "?status=old":                      `"name":"status"`,
		"DELETE " + one + "?status=old;":                     "not well formed",
		"DELETE " + one + "?last_modified=%zz":               "not well formed",
		"DELETE " + one + "?last_modified=1&last_modified=2": "more than once",
		"DELETE " + one + "?data=true":                       `"name":"data"`,
		"DELETE /buckets/b/collections/c?status=old":         `"name":"status"`,
		"DELETE " + records + "?_consistency=bad":            `"name":"_consistency"`,
		"PUT " + one + "?_foo":                               `"name":"_foo"`,
		"PATCH " + one + "?_fields=status":                   `"name":"_fields"`,
		"POST " + records + "?id=r":                          `"name":"id"`,
		"GET " + one + "?_field=status":                      "This request can have: _fields",
		"GET " + one + "?_quota=true":                        `"name":"_quota"`,
		"GET /buckets/b?_quota=yes":                          "true or false",
		"POST /batch?transaction=true":                       `"name":"transaction"`,
		"POST /sessions?short=1":                             "true or false",
		"DELETE /sessions/current?all=true":                  `"name":"all"`,
		"GET /buckets/b/collections/c/indexes?state=ready":   `"name":"state"`,
		"GET /__access__?uri=/buckets/b&principle=x":         `"name":"principle"`,
	} {
		c.Want(400, says, "alice", request, `{"data":{}}`)
	}
	c.Want(200, `"status":400`, "alice", "POST /batch", `{"requests":[{"method":"DELETE","path":"`+one+`?status=old"}]}`)
	c.Want(401, "", "", "DELETE "+one+"?status=old", "")
	if now := c.Want(200, "new", "alice", "GET "+one+`?_expected="1"&_=2&_fields=a&_fields=status`, "").Get("ETag"); now != etag {
		t.Errorf("the record has changed: %s, then %s", etag, now)
	}
	c.Want(200, "", "alice", "DELETE "+one+"?last_modified=1&_expected=1", "")
}

func TestDeleteOfAListRefusesAConditionInItsBody(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(2)
	for _, body := range []string{`{"filter":{"n":1}}`, `["r1"]`, `{"data":{"n":1}}`} {
		c.Want(400, "not from a body", "alice", "DELETE "+records, body)
	}
	c.Want(400, "not from a body", "alice", "DELETE "+records, "n=1", "content-type", "application/x-www-form-urlencoded")
	c.Want(200, `"status":400`, "alice", "POST /batch", `{"requests":[{"method":"DELETE","path":"`+records+`","body":{"data":{"id":"r1"}}}]}`)
	c.Want(200, `"deleted":true`, "alice", "DELETE "+records, "{}")
}

func TestKintosRulesIgnoreWhatItsOwnTestsSend(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"quinto.accounts_as_kinto": "true"})
	c.WithRecords(1)
	c.Want(200, "", "alice", "GET "+records+"/r1?data=x", "")
	c.Want(400, "", "alice", "DELETE "+records+"/r1?status=old", "")
	c.Want(400, "", "alice", "DELETE "+records, `{"ids":["r2"]}`)
	c.Want(200, `"deleted":true`, "alice", "DELETE "+records, `{"data":{"foo":"bar"}}`)
}
