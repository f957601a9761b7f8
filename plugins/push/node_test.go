package push

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"quinto/api/auth/session"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/node"
	"quinto/node/importexport"
	"quinto/node/nodetest"
	"quinto/plugins/kit/outbound"
)

const tasks = "/buckets/family/collections/tasks"

// site is a cluster with a collection of alice, to which all users may write.
type site struct {
	t     *testing.T
	nodes []*node.Node
	vapid string
	alice string // her Authorization
}

func openSite(t *testing.T, nodes int) *site {
	t.Parallel()
	s := &site{t: t, nodes: nodetest.Start(t, nodetest.Nodes(nodes), nodetest.INI(`[app:main]
kinto.userid_hmac_secret = x
kinto.includes = quinto.plugins.push
multiauth.policies = basicauth
quinto.push_subject = ops@example.com
quinto.push_allow = 127.0.0.1/32
`)).Nodes}
	s.vapid, s.alice = text(s.do(200, "", "GET", "/", ""), "capabilities", "push", "vapid"), s.signIn("alice")
	s.create()
	eventually(t, "the notifier", func() bool { return read(s, func(v *fsm.View) bool { return len(must(v.Notifiers())) > 0 }) })
	return s
}

func (s *site) create() {
	s.do(201, s.alice, "PUT", "/buckets/family", "")
	s.do(201, s.alice, "PUT", tasks, `{"data":{"push":{"title":"{record_id}","body":"{action}: {data[title]}","url":"/#{collection_id}"}},"permissions":{"write":["system.Authenticated"]}}`)
}

func text(body string, path ...string) string {
	v, _ := canon.Value(body).GetPath(path...)
	s, _ := v.String()
	return s
}

// do sends a request, again while there is no leader.
func (s *site) do(status int, authorization, method, path, body string) (answer string) {
	s.t.Helper()
	key, got := rand.Text(), 0
	eventually(s.t, "a leader", func() bool {
		r := must(http.NewRequest(method, s.nodes[0].URL()+path[1:], strings.NewReader(body)))
		r.Header = http.Header{"Authorization": {authorization}, "Content-Type": {"application/json"}, "Idempotency-Key": {key}}
		r.Close = true
		a := must(http.DefaultClient.Do(r))
		defer a.Body.Close()
		got, answer = a.StatusCode, string(must(io.ReadAll(a.Body)))
		return got != http.StatusServiceUnavailable
	})
	if got != status {
		s.t.Errorf("%s %s: %d %s, want %d", method, path, got, answer, status)
	}
	return answer
}

func basic(user string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":x"))
}

func (s *site) signIn(user string) (token string) {
	eventually(s.t, "a token", func() bool { // a repeated answer has none
		token = text(s.do(201, basic(user), "POST", "/sessions", ""), "data", "token")
		return token != ""
	})
	return "Bearer " + token
}

func (s *site) subscribe(status int, authorization, endpoint string, k keys, lists ...string) string {
	s.t.Helper()
	body := must(json.Marshal(map[string]any{"data": map[string]any{"endpoint": endpoint, "keys": k, "lists": lists}}))
	return s.do(status, authorization, "PUT", "/push/"+idOf(endpoint), string(body))
}

// phone returns a device that has subscribed to tasks.
func (s *site) phone(authorization string, answers ...int) *phone {
	p := newPhone(s.t, s.vapid, answers...)
	s.subscribe(200, authorization, p.URL+"/device", keys{b64.EncodeToString(p.key.PublicKey().Bytes()), b64.EncodeToString(p.auth)}, tasks)
	return p
}

func (s *site) write(id string) {
	s.do(201, s.alice, "PUT", tasks+"/records/"+id, `{"data":{"title":"Milk"}}`)
}

func read[T any](s *site, f func(*fsm.View) T) (result T) {
	eventually(s.t, "a view", func() bool {
		v, err := s.nodes[0].Cluster().View(s.t.Context(), fsm.Freshness{})
		if err == nil {
			defer v.Close()
			result = f(v)
		}
		return err == nil
	})
	return result
}

// await waits until a list has so many rows.
func (s *site) await(list fsm.Path, rows int) {
	s.t.Helper()
	eventually(s.t, fmt.Sprint(rows, " rows in ", list), func() bool {
		return read(s, func(v *fsm.View) int { return len(must(paths(v, list))) }) == rows
	})
}

func (s *site) userID(authorization string) string {
	return text(s.do(200, authorization, "GET", "/", ""), "user", "id")
}

func TestOnlyOthersWhoMayReadAreTold(t *testing.T) {
	s := openSite(t, 1)
	bob, removed, signedOut, unsubscribed := s.signIn("bob"), s.signIn("eve"), s.signIn("bob"), s.signIn("bob")
	reader := s.phone(bob, 201)
	silent := []*phone{s.phone(unsubscribed, 201), s.phone(s.alice, 201), s.phone(removed, 201), s.phone(signedOut, 201)}
	s.do(201, s.alice, "PUT", "/buckets/family/groups/g", `{"data":{"members":["`+s.userID(bob)+`"]}}`)
	s.do(200, s.alice, "PATCH", tasks, `{"permissions":{"write":[],"read":["/buckets/family/groups/g"]}}`)
	s.do(200, signedOut, "DELETE", "/sessions/current", "")
	s.do(200, unsubscribed, "DELETE", "/push/"+idOf(silent[0].URL+"/device"), "")
	s.write("first")
	if m := reader.await("first"); m.Body != "create: Milk" || m.URL != "/#tasks" || m.Tag == "" {
		t.Errorf("%+v", m)
	}
	for i := range 30 {
		s.write(fmt.Sprint("r", i))
	}
	s.do(200, s.alice, "DELETE", tasks+"/records/first", "") // not among the default actions
	reader.await("r29")
	s.await(allNews.List(), 0)
	s.await(audience(tasks), 2)
	for i, p := range silent {
		if len(p.requests()) > 0 {
			t.Errorf("device %d was told", i)
		}
	}

	var export strings.Builder
	if err := read(s, func(v *fsm.View) error { return importexport.Export(t.Context(), v, nil, nil, &export) }); err != nil || strings.Contains(export.String(), "/push") {
		t.Errorf("%v: %s", err, &export)
	}
	s.do(200, s.alice, "DELETE", "/buckets/family", "") // the next owner of the name gets no subscribers
	s.create()
	s.await(audience(tasks), 0)
	id := s.userID(bob)
	must(s.nodes[0].Write(t.Context(), func(v *fsm.View) ([]fsm.Op, error) { return session.Forget(id, v) }))
	s.await(subscriptions.Of(id), 0)
}

func TestAnswersOfPushServices(t *testing.T) {
	s := openSite(t, 1)
	bob := s.signIn("bob")
	s.phone(bob, 404)
	s.phone(bob, 410)
	good, small, busy, broken := s.phone(bob, 201), s.phone(bob, 413, 201), s.phone(bob, 429, 201), s.phone(bob, 500, 201)
	s.write("r")
	if m := small.await("r"); m.Body != "" {
		t.Errorf("after a 413: %+v", m)
	}
	broken.await("r")
	busy.await("r")
	if at := busy.requests(); at[1].Sub(at[0]) < time.Second {
		t.Errorf("Retry-After is ignored: %v", at)
	}
	s.await(allNews.List(), 0)
	if n := len(good.requests()); n != 1 {
		t.Errorf("served %d times", n)
	}
	s.await(subscriptions.Of(s.userID(bob)), 4)
	s.await(audience(tasks), 4)
}

// Users choose their endpoints, so without a slot they could take all file descriptors.
func TestConnectionsToPushServicesTakeSlots(t *testing.T) {
	s := openSite(t, 1)
	stalled := s.phone(s.signIn("bob"), hang)
	s.write("first")
	stalled.awaitRequest()
	eventually(t, "a slot", func() bool { taken, _ := outbound.Connections().Counts(); return taken > 0 })
}

func TestRefusalsInARowEndASubscription(t *testing.T) {
	s := openSite(t, 1)
	refusing := s.phone(s.signIn("bob"), 400, 201, 403)
	for i := range 2 + MaxRefusals {
		s.write(fmt.Sprint("r", i))
		eventually(t, "a request", func() bool { return len(refusing.requests()) > i })
	}
	s.await(audience(tasks), 0)
}

// Devices that fail or hang delay nobody. The next leader serves them, and only them.
func TestNextLeaderServesWhoIsLeft(t *testing.T) {
	s := openSite(t, 3)
	carol, dave := s.signIn("carol"), s.signIn("dave")
	stuck, away, good := s.phone(s.signIn("eve"), hang), s.phone(carol, 500), s.phone(s.signIn("bob"), 201)
	for _, id := range []string{"first", "second"} {
		s.write(id)
		good.await(id)
		stuck.awaitRequest()
	}
	stuck.answer(500)
	eventually(t, "who is left", func() bool {
		return read(s, func(v *fsm.View) bool {
			row := must(v.Get(newsOf(tasks)))
			return len(must(allNews.Decode(&row)).Notices[0].Only) == 2
		})
	})
	served, forgotten := len(good.requests()), subscriptions.Of(s.userID(dave))
	s.subscribe(200, dave, "http://127.0.0.1:1/", exampleKeys)
	s.do(200, dave, "DELETE", "/sessions/current", "")

	var leader int
	eventually(t, "a leader", func() bool {
		leader = slices.IndexFunc(s.nodes, func(n *node.Node) bool { return n.Cluster().IsLeader() })
		return leader >= 0
	})
	s.nodes[leader].Close()
	s.nodes = slices.Delete(slices.Clone(s.nodes), leader, leader+1)
	for _, p := range []*phone{stuck, away} {
		p.answer(201)
		p.await("second")
	}
	s.await(allNews.List(), 0)
	if n := len(good.requests()); n != served {
		t.Errorf("served %d times, and %d before", n, served)
	}
	s.write("third")
	good.await("third")
	s.await(forgotten, 0) // a leader begins with a sweep
}

func TestSubscribing(t *testing.T) {
	s := openSite(t, 1)
	const endpoint, private = "http://127.0.0.1:1/device", "/buckets/family/collections/private"
	bob := s.signIn("bob")
	s.subscribe(401, "", endpoint, exampleKeys)
	s.subscribe(403, basic("bob"), endpoint, exampleKeys)
	key := s.do(201, basic("bob"), "POST", "/sessions", `{"data":{"name":"k","grants":[{"uri":"/buckets/other","right":"write"}]}}`)
	s.subscribe(403, "Bearer "+text(key, "data", "token"), endpoint, exampleKeys, tasks)
	s.subscribe(400, bob, "https://10.0.0.1/", exampleKeys)
	s.subscribe(400, bob, endpoint, keys{exampleKeys.Auth, exampleKeys.Auth})
	s.subscribe(400, bob, endpoint, exampleKeys, "/accounts/alice")
	s.subscribe(400, bob, endpoint, exampleKeys, slices.Repeat([]string{tasks}, MaxLists+1)...)
	s.subscribe(400, bob, endpoint, exampleKeys, tasks+strings.Repeat("x", 5000))
	s.do(400, bob, "PUT", "/push/other", `{"data":{"endpoint":"`+endpoint+`"}}`)
	s.do(400, bob, "PUT", "/push/other", `[`)
	s.do(404, bob, "DELETE", "/push/%00", "")
	s.do(401, "", "GET", "/push", "")
	for _, push := range []string{`true`, `{"titel":"x"}`, `{"actions":["read"]}`, `{"url":"https://example.com"}`} {
		s.do(400, s.alice, "PUT", private, `{"data":{"push":`+push+`}}`)
	}

	s.do(201, s.alice, "PUT", private, `{"permissions":{"record:create":["system.Authenticated"]}}`)
	answer := s.subscribe(200, bob, endpoint, exampleKeys, tasks, private, private+"2")
	if text(answer, "data", "refused", private) != "permissions" || text(answer, "data", "refused", private+"2") != "permissions" {
		t.Error(answer)
	}
	before := read(s, (*fsm.View).Revision)
	if s.subscribe(200, bob, endpoint, exampleKeys, tasks); read(s, (*fsm.View).Revision) != before {
		t.Error("the same subscription is written again")
	}
	id := idOf(endpoint)
	if got := s.do(200, bob, "GET", "/push", ""); got != fmt.Sprintf(`{"data":[{"id":%q,"endpoint":%q,"lists":[%q]}]}`, id, endpoint, tasks) {
		t.Error(got)
	}
	s.do(404, s.alice, "DELETE", "/push/"+id, "")
	s.subscribe(200, bob, endpoint, exampleKeys)
	s.await(audience(tasks), 0)

	var all sync.WaitGroup
	for i := range 2 * PerUser {
		all.Go(func() { s.subscribe(200, bob, fmt.Sprint(endpoint, i), exampleKeys, tasks) })
	}
	all.Wait()
	s.await(subscriptions.Of(s.userID(bob)), PerUser)
	s.await(audience(tasks), PerUser)
}

func TestErasedNoticeIsDeleted(t *testing.T) {
	s := openSite(t, 1)
	stuck := s.phone(s.signIn("bob"), hang)
	s.write("hers")
	stuck.awaitRequest()
	s.await(allNews.List(), 1)
	alice := s.userID(s.alice)
	must(s.nodes[0].Write(t.Context(), func(*fsm.View) ([]fsm.Op, error) { return []fsm.Op{{Type: fsm.OpErase, Name: alice}}, nil }))
	s.await(allNews.List(), 0)
	stuck.answer(201)
}
