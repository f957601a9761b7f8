package plan_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"quinto/api/internal/apitest"
	"quinto/fsm"
)

// follow reads a list and all its next pages, and returns the ids on each page.
func follow(c *apitest.Client, line string) (pages []string) {
	c.T.Helper()
	for method, _, _ := strings.Cut(line, " "); line != ""; {
		r := c.Want(200, "", "alice", line, "")
		pages = append(pages, apitest.IDs(c.T, r.Body))
		next, more := strings.CutPrefix(r.Get("Next-Page"), "http://example.org/v1")
		if line = ""; more {
			line = method + " " + next
		}
	}
	return pages
}

// TestPagesEndByBytes checks that a client that follows Next-Page gets each record once and in
// order, whatever the size of the records.
func TestPagesEndByBytes(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"quinto.limit_page_bytes": "2000"})
	c.WithRecords(0)
	var all []string
	for i := range 40 {
		id := fmt.Sprintf("r%02d", i)
		all = append(all, id)
		c.Want(201, "", "alice", "PUT "+records+"/"+id, fmt.Sprintf(`{"data":{"n":%d,"odd":%v,"x":%q}}`, i*7%40, i%2 == 1, strings.Repeat("x", i*i%1500)))
	}
	since := c.Do("alice", "GET "+records+"/r09", "").Get("ETag")
	c.Want(200, "", "alice", "DELETE "+records+"/r20", "")
	live := slices.Delete(slices.Clone(all), 20, 21)
	odd := slices.DeleteFunc(slices.Clone(all), func(id string) bool { return (id[2]-'0')%2 == 0 })
	for query, want := range map[string][]string{
		"_sort=last_modified":                         live,
		"_sort=id":                                    live,
		"_sort=id&_limit=5":                           live,
		"_sort=id&_fields=n":                          live,
		"_sort=last_modified&odd=true":                odd,
		"_sort=id&odd=true":                           odd,
		"_sort=id&in_id=r01,r39,r38,r37":              {"r01", "r37", "r38", "r39"},
		"_sort=id&_since=" + since:                    all[10:],
		"_sort=last_modified&_since=" + since:         append(slices.Clone(live[10:]), "r20"),
		"_sort=-last_modified&_since=" + since:        reversed(append(slices.Clone(live[10:]), "r20")),
		"_sort=odd,-last_modified&min_n=0&odd=true":   reversed(odd),
		"_sort=-last_modified&_before=" + since + "&": reversed(all[:9]),
	} {
		pages := follow(c, "GET "+records+"?"+query)
		if got := strings.Join(pages, " "); got != strings.Join(want, " ") {
			t.Errorf("%s:\n%s, want\n%s", query, got, want)
		}
		if len(pages) == 1 && len(want) > 20 && !strings.Contains(query, "_fields") {
			t.Errorf("%s: one page", query)
		}
	}
	if r := c.Do("alice", "HEAD "+records, ""); r.Get("Total-Records") != "39" {
		t.Errorf("HEAD: %v", r.Header)
	}
	if r := c.Do("alice", "HEAD "+records+"?odd=true", ""); r.Get("Total-Records") != "20" {
		t.Errorf("HEAD: %v", r.Header)
	}
}

func TestDeleteEndsWhereThePageOfGetEnds(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"quinto.limit_page_bytes": "2000", "paginate_by": "8"})
	c.WithRecords(0)
	for _, query := range []string{"", "odd=true", "_sort=n", "_sort=-id", "_sort=x"} {
		for i := range 30 {
			c.Do("alice", fmt.Sprintf("PUT %s/r%02d", records, i), fmt.Sprintf(`{"data":{"n":%d,"odd":%v,"x":%q}}`, i*7%30, i%2 == 1, strings.Repeat("x", i*i)))
		}
		listed := follow(c, "GET "+records+"?"+query)
		if deleted := follow(c, "DELETE "+records+"?"+query); len(listed) < 3 || !slices.Equal(deleted, listed) {
			t.Errorf("%s: deleted %q, listed %q", query, deleted, listed)
		}
	}
	// The first page only has tombstones.
	c.Want(201, "", "alice", "PUT "+records+"/z", "{}")
	c.Want(200, `{"data":[]}`, "alice", "DELETE "+records+"?_since=0&_sort=id", "")
}

func reversed(ids []string) []string {
	out := slices.Clone(ids)
	slices.Reverse(out)
	return out
}

// TestListsOfABatchShareAPage checks that all lists in a batch share the limit of one page, so that
// its answer cannot get too large.
func TestListsOfABatchShareAPage(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"quinto.limit_page_bytes": "4000"})
	c.WithRecords(20)
	read, short := fmt.Sprintf(`{"path":"/v1%s"}`, records), regexp.MustCompile(`\{"data":\[\{"n":20,[^{}]*\}\]\}`)
	for _, last := range []string{read, `{"method":"PUT","path":"/v1/buckets/other"}`} {
		body := c.Want(200, "Next-Page", "alice", "POST /batch", `{"requests":[`+strings.Repeat(read+",", 9)+last+`]}`).Body
		if !short.Match(body) || len(body) > 4000+10*900 {
			t.Errorf("%d bytes: %.2000s", len(body), body)
		}
	}
}

// tokensOfDeletes returns requests for the second page of a DELETE, each with a token of its own. The
// pages have only tombstones, so they stay as they are.
func tokensOfDeletes(c *apitest.Client, count int) (lines []string) {
	c.T.Helper()
	c.WithRecords(2)
	c.Want(200, "", "alice", "DELETE "+records, "")
	for range count {
		next := c.Want(200, "", "alice", "DELETE "+records+"?_since=0&_limit=1", "").Get("Next-Page")
		lines = append(lines, "DELETE "+strings.TrimPrefix(next, "http://example.org/v1"))
	}
	return lines
}

// Tokens were once stored in 4,096 places, where a new one overwrote an older one.
func TestOthersDoNotEndTheTokenOfADelete(t *testing.T) {
	c, _ := apitest.New(t, nil)
	tokens := tokensOfDeletes(c, 500)
	for _, status := range []int{200, 400} {
		for _, next := range tokens {
			c.Want(status, "", "alice", next, "")
		}
	}
}

func TestTokenOfADeleteExpires(t *testing.T) {
	c, n := apitest.New(t, nil)
	next := tokensOfDeletes(c, 1)[0]
	n.Advance(10 * time.Minute)
	c.Want(400, "has expired", "alice", next, "")
}

func TestTokenOfADeleteWorksOnceInABatch(t *testing.T) {
	c, _ := apitest.New(t, nil)
	next := tokensOfDeletes(c, 1)[0]
	parts := apitest.PartsOf(t, c.Want(200, "", "alice", "POST /batch", apitest.BatchOf(next, next)))
	if parts[0].Status != 200 || parts[1].Status != 400 {
		t.Errorf("%+v", parts)
	}
}

// The second request is decided while the first is on its way. Its page has only tombstones, so
// nothing but the token is in conflict.
func TestTokenOfADeleteWorksOnceAtTheSameTime(t *testing.T) {
	c, n := apitest.New(t, nil)
	next := tokensOfDeletes(c, 1)[0]
	n.BeforePropose = func() {
		n.BeforePropose = nil
		other := apitest.Client{T: t, Service: apitest.NewService(t, n, nil)}
		other.Want(200, "", "alice", next, "")
	}
	c.Want(400, "already used", "alice", next, "")
}

// The table is soon full, and stays so. Then it must neither grow, nor make requests wait for each other.
func TestAFullTableOfUsedTokens(t *testing.T) {
	c, n := apitest.New(t, nil)
	const list, rows, inRow = fsm.Path("/pagination/all/used"), 4096, 8
	full := make([]fsm.Txn, rows)
	for i := range full {
		data := `{"digests":[` + strings.Repeat(`"old",`, inRow-1) + `"old"]}`
		full[i] = fsm.Txn{Now: 1, Ops: []fsm.Op{{Type: fsm.OpPutSystemRow, Path: list.Child(fmt.Sprintf("%03x", i)), Data: []byte(data)}}}
	}
	n.ApplyAll(t, full)
	tokens := tokensOfDeletes(c, 100)
	left := tokens
	n.Proposed, n.BeforePropose = 0, func() { // all are decided before one is applied
		if len(left) > 0 {
			next, other := left[0], apitest.Client{T: t, Service: apitest.NewService(t, n, nil)}
			left = left[1:]
			other.Want(200, "", "alice", next, "")
		}
	}
	if n.BeforePropose(); n.Proposed > len(tokens)+20 { // about one shares its row
		t.Errorf("%d proposals for %d requests", n.Proposed, len(tokens))
	}
	for _, next := range tokens {
		c.Want(400, "already used", "alice", next, "")
	}
	v, err := n.Machine.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	kept := 0
	err = v.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
		kept += strings.Count(string(o.Data), ",") + 1
		return true
	})
	if err != nil || kept != rows*inRow {
		t.Errorf("%d tokens, %v", kept, err)
	}
}
