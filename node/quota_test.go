package node_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"quinto/node/nodetest"
	_ "quinto/plugins/defaultbucket"
	_ "quinto/plugins/history"
)

const quotaBytes = 200_000

// spender is a user of a node with a history and a quota.
type spender struct {
	*testing.T
	url string
}

func newSpender(t *testing.T, quota string) spender {
	t.Parallel()
	n := nodetest.Start(t, nodetest.INI(fmt.Sprintf("[app:main]\nincludes = kinto.plugins.history kinto.plugins.accounts kinto.plugins.default_bucket\n"+
		"multiauth.policies = account basicauth\nmultiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy\nuserid_hmac_secret = s\n"+
		"account_create_principals = system.Everyone\nquinto.quota_%s_bytes = %d\n", quota, quotaBytes))).Nodes[0]
	s := spender{t, strings.TrimSuffix(n.URL(), "/")}
	s.want(201, "PUT /buckets/b", "")
	s.want(201, "PUT /buckets/b/collections/c", "")
	return s
}

func (s spender) send(line, body string) (status int, answer, usage string) {
	method, path, _ := strings.Cut(line, " ")
	r, _ := http.NewRequestWithContext(s.Context(), method, s.url+path, strings.NewReader(body))
	if r.Header.Set("Content-Type", "application/json"); !strings.HasPrefix(path, "/accounts") {
		r.SetBasicAuth("eve", "")
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err.Error(), ""
	}
	defer resp.Body.Close()
	b, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(b), resp.Header.Get("Quinto-Quota")
}

func (s spender) want(status int, line, body string) string {
	s.Helper()
	got, answer, _ := s.send(line, body)
	if got != status {
		s.Errorf("%.80s: %d %.300s, want %d", line, got, answer, status)
	}
	return answer
}

// uses returns a number in the header Quinto-Quota of a bucket.
func (s spender) uses(bucket, name string) int {
	_, _, usage := s.send("GET /buckets/"+bucket+"?_quota=true", "")
	n, _ := strconv.Atoi(regexp.MustCompile(` ` + name + `=(\d+)`).FindStringSubmatch(usage)[1])
	return n
}

// untilFull calls write until that is refused, and returns how often it was not.
func (s spender) untilFull(most int, write func(i int) (line, body string)) (i int) {
	s.Helper()
	for ; i <= most; i++ {
		if status, answer, _ := s.send(write(i)); status == 507 {
			return i
		} else if status >= 300 {
			s.Fatal(status, answer)
		}
	}
	s.Fatalf("the quota takes more than %d writes", most)
	return i
}

func noise(bytes int) string {
	var b strings.Builder
	for b.Len() < bytes {
		b.WriteString(rand.Text())
	}
	return b.String()
}

func noisyNames(n int) string {
	names := make([]string, n)
	for i := range names {
		names[i] = noise(200)
	}
	b, _ := json.Marshal(names)
	return string(b)
}

const spent = "/buckets/b/collections/c/records"

func TestHistoryStaysWithinTheQuota(t *testing.T) {
	for _, quota := range []string{"user", "bucket"} {
		t.Run(quota, func(t *testing.T) {
			s := newSpender(t, quota)
			var writers sync.WaitGroup
			for w := range 4 {
				s.want(201, fmt.Sprint("PUT ", spent, "/r", w), "")
				writers.Go(func() {
					for range 10 {
						s.want(200, fmt.Sprint("PUT ", spent, "/r", w), `{"data":{"x":"`+noise(15_000)+`"}}`)
					}
				})
			}
			writers.Wait()
			s.want(200, "PATCH "+spent+"/r0", `{"data":{"newest":true}}`)
			if history := s.want(200, "GET /buckets/b/history", ""); len(history) > quotaBytes-60_000 || len(history) < 90_000 || !strings.Contains(history, "newest") {
				t.Errorf("a history of %d bytes", len(history))
			}
			// The history makes room, and so do the tombstones that its deletion leaves.
			s.want(200, "DELETE /buckets/b/history?_limit=2", "")
			s.want(201, "PUT "+spent+"/large", `{"data":{"x":"`+noise(130_000)+`"}}`)
			if stored, history := s.uses("b", "stored"), s.uses("b", "history"); stored > quotaBytes || history != 0 {
				t.Errorf("%d bytes, and %d of history", stored, history)
			}
		})
	}
}

func TestAnOldHistoryLeavesRoomForOtherBuckets(t *testing.T) {
	s := newSpender(t, "user")
	for _, bucket := range []string{"b", "other"} {
		s.send("PUT /buckets/"+bucket, "")
		for range 25 {
			s.want(200, "PUT /buckets/"+bucket, `{"data":{"x":"`+noise(10_000)+`"}}`)
		}
	}
	if old, other := s.uses("b", "history"), s.uses("other", "history"); min(old, other) < quotaBytes/4 || old+other+s.uses("b", "user-stored") > quotaBytes {
		t.Errorf("histories of %d and %d bytes", old, other)
	}
}

func TestAllThatIsKeptCountsForTheQuota(t *testing.T) {
	id := strings.Repeat("x", 500)
	for name, c := range map[string]struct {
		most  int
		write func(s spender, i int) (line, body string)
	}{
		"permissions": {10, func(_ spender, i int) (string, string) {
			return fmt.Sprint("PUT ", spent, "/r", i), `{"permissions":{"read":` + noisyNames(100) + `}}`
		}},
		"members": {3, func(_ spender, i int) (string, string) {
			return fmt.Sprint("PUT /buckets/b/groups/g", i), `{"data":{"members":` + noisyNames(100) + `}}`
		}},
		"tombstones with long ids": {200, func(s spender, i int) (string, string) {
			s.send(fmt.Sprint("DELETE ", spent, "/", id, i-1), "")
			return fmt.Sprint("PUT ", spent, "/", id, i), ""
		}},
		"tombstones of collections": {200, func(s spender, i int) (string, string) {
			s.send(fmt.Sprint("DELETE /buckets/b/collections/", id, i-1), "")
			return fmt.Sprint("PUT /buckets/b/collections/", id, i), ""
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSpender(t, "user")
			if s.untilFull(c.most, func(i int) (string, string) { return c.write(s, i) }) == 0 {
				t.Error("nothing fits")
			}
			s.want(200, "DELETE /buckets/b", "")
			s.want(201, "PUT /buckets/b", `{"data":{"x":"`+noise(quotaBytes-2000)+`"}}`)
		})
	}
}

func TestDeletedBucketsHaveAnEnd(t *testing.T) {
	s, bucket := newSpender(t, "user"), "/buckets/"+strings.Repeat("x", 500)
	s.untilFull(21, func(i int) (string, string) {
		s.send(fmt.Sprint("DELETE ", bucket, i-1), "")
		return fmt.Sprint("PUT ", bucket, i), ""
	})
	// They take no room from the buckets that he has, and their ids can be used again.
	s.want(201, "PUT "+spent+"/r", `{"data":{"x":"`+noise(quotaBytes-8000)+`"}}`)
	s.want(201, "PUT "+bucket+"0", "")
}

// The name of a deleted group stays reserved, also after its bucket is deleted.
func TestDeletedGroupsHaveAnEnd(t *testing.T) {
	s := newSpender(t, "user")
	s.untilFull(41, func(i int) (string, string) {
		if s.send("DELETE /buckets/b/groups", ""); i == 20 {
			s.want(200, "DELETE /buckets/b", "")
			s.want(201, "PUT /buckets/b", "")
		}
		return fmt.Sprint("PUT /buckets/b/groups/g", i), ""
	})
	s.want(201, "PUT /buckets/b/collections/c", "")
}

func TestIndexesCountForTheQuota(t *testing.T) {
	s := newSpender(t, "user")
	const indexes = `{"data":{"quinto":{"indexes":{"a":{"fields":["tags","a"],"each":true,"count":true},"search":{"text":["a"]}}}}}`
	record := func(i int) (string, string) {
		return fmt.Sprint("PUT ", spent, "/r", i), `{"data":{"tags":[1,2,3],"a":"` + noise(2000) + `"}}`
	}
	s.want(200, "PUT /buckets/b/collections/c", indexes)
	with := s.untilFull(20, record)
	s.want(200, "PUT /buckets/b/collections/c", `{"data":{}}`)
	if without := s.untilFull(100, record); without < 3*with {
		t.Errorf("%d records with indexes, %d without", with, without)
	}
	s.want(507, "PUT /buckets/b/collections/c", indexes) // charged for the records that are there
}

// What a trade frees depends on all records, so it loses to each write of one. It is planned again
// until nothing else is on its way.
func TestIndexesCanBeTradedOnABusyCollection(t *testing.T) {
	s := newSpender(t, "user")
	var writers sync.WaitGroup
	var done atomic.Bool
	for w := range 8 {
		writers.Go(func() {
			for i := 0; !done.Load(); i++ {
				s.send(fmt.Sprint("PUT ", spent, "/r", w), `{"data":{"a":"`+noise(100+i%200)+`"}}`)
			}
		})
	}
	for range 10 {
		for _, data := range []string{`"quinto":{"indexes":{"f":{"fields":["a"],"count":true}}}`, `"quinto":{"indexes":{"t":{"text":["a"]}}}`, `"x":"` + noise(1000) + `"`} {
			s.want(200, "PUT /buckets/b/collections/c", `{"data":{`+data+`}}`)
		}
	}
	done.Store(true)
	writers.Wait()
}

// A read of the personal bucket creates what it reads. Kinto's issue 1225 was a 507 for that.
func TestAFullQuotaLetsThePersonalBucketBeRead(t *testing.T) {
	s, list := newSpender(t, "user"), "/buckets/default/collections/new/records"
	s.want(201, "PUT "+spent+"/r", `{"data":{"x":"`+strings.Repeat("x", quotaBytes-s.uses("b", "stored")-700)+`"}}`)
	s.want(200, "GET /buckets/default/collections/new", "")
	s.want(404, "GET "+list+"/r", "")
	s.want(507, "PUT "+list+"/r", "")
	all := s.want(200, "GET "+list, "") + s.want(200, "POST /batch", `{"requests":[{"method":"GET","path":"`+list+`"},{"method":"DELETE","path":"`+spent+`/r"}]}`)
	if strings.Count(all, `{"data":[]}`) != 2 || s.uses("b", "user-buckets") != 1 {
		t.Errorf("%s, with %d buckets", all, s.uses("b", "user-buckets"))
	}
}

func TestAccountsAreSmall(t *testing.T) {
	s := newSpender(t, "user")
	s.want(413, "PUT /accounts/a", `{"data":{"password":"a long password","x":"`+noise(9000)+`"}}`)
	s.want(413, "PUT /accounts/a", `{"data":{"password":"a long password"},"permissions":{"read":`+noisyNames(50)+`}}`)
	s.want(201, "PUT /accounts/a", `{"data":{"password":"a long password","x":"`+noise(4000)+`"}}`)
}
