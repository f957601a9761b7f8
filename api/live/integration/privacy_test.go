package integration_test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"quinto/node/nodetest"
	_ "quinto/plugins/history"
)

// The people in a story. The last two are members of one group each, and nothing else. Whatever
// they can read, everyone who joins the group can read in the history.
var cast = []string{"owner", "reader", "successor", "of g", "of team"}

// valueForm matches the values that a story writes. Each value is written once.
var valueForm = regexp.MustCompile(`V\d+-\d+V`)

// sight is what GET requests show to one person: values by URI.
type sight map[string]string

// story is a random sequence of sharing and hiding, in its own bucket, with groups in this bucket
// and in another one. After each step, every person requests everything.
type story struct {
	t      *testing.T
	seed   uint64
	chance *rand.Rand
	urls   []string // of the nodes
	ids    map[string]string

	bucket, other string // their URIs
	keeper        string // the current owner of the bucket
	wrote         int
	groups        map[string][]string        // members, by URI
	ever          map[string]map[string]bool // what GET requests have ever shown, by person
	sights        []map[string]sight         // what everyone sees after each step
	revisions     []string                   // the revision after each step
	times         []string
	calm          int  // the last step that could open or close more than one record
	ungrouped     bool // a group was deleted, and nobody knows any more who its members were
}

func newStory(t *testing.T, seed uint64, urls []string) *story {
	s := &story{t: t, seed: seed, chance: rand.New(rand.NewPCG(seed, 1)), urls: urls, ids: map[string]string{}, keeper: "owner",
		bucket: fmt.Sprintf("/buckets/s%d", seed), other: fmt.Sprintf("/buckets/t%d", seed), groups: map[string][]string{}, ever: map[string]map[string]bool{}}
	for _, who := range cast {
		var hello struct{ User struct{ ID string } }
		_, body, _ := s.ask(who, "GET", "/", "")
		if err := json.Unmarshal(body, &hello); err != nil {
			t.Fatal(err)
		}
		s.ids[who], s.ever[who] = hello.User.ID, map[string]bool{}
	}
	s.write("PUT", s.bucket, "", "")
	s.write("PUT", s.other, "", "")
	s.regroup(s.bucket+"/groups/g", "owner")
	s.regroup(s.other+"/groups/team", "owner")
	for _, c := range []string{"x", "y"} {
		s.write("PUT", s.collection(c), "", "")
	}
	s.look()
	return s
}

func (s *story) collection(id string) string { return s.bucket + "/collections/" + id }

// ask sends a request to a random node.
func (s *story) ask(who, method, path, body string) (int, []byte, http.Header) {
	s.t.Helper()
	r, err := http.NewRequest(method, strings.TrimSuffix(s.urls[s.chance.IntN(len(s.urls))], "/")+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set("Authorization", as(fmt.Sprint(who, s.seed)))
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode >= 500 {
		s.t.Fatalf("%s %s: %d %s %v", method, path, res.StatusCode, b, err)
	}
	return res.StatusCode, b, res.Header
}

// write changes something as the keeper: it writes a new value and, if they are not empty,
// permissions as JSON.
func (s *story) write(method, path, data, permissions string) http.Header {
	s.t.Helper()
	return s.writeAs(s.keeper, method, path, data, permissions)
}

func (s *story) writeAs(who, method, path, data, permissions string) http.Header {
	s.t.Helper()
	body := ""
	if method != "DELETE" {
		s.wrote++
		body = fmt.Sprintf(`{"data":{"v":"V%d-%dV"%s}`, s.seed, s.wrote, data)
		if permissions != "" {
			body += `,"permissions":` + permissions
		}
		body += "}"
	}
	_, answer, header := s.ask(who, method, path, body)
	if found := regexp.MustCompile(`"last_modified":(\d+)`).FindSubmatch(answer); found != nil {
		s.times = append(s.times, string(found[1]))
	}
	return header
}

func (s *story) regroup(path, by string, members ...string) {
	guest := "of g"
	if strings.HasPrefix(path, s.other) {
		guest = "of team"
	}
	all := []string{s.ids[guest]}
	for _, m := range members {
		all = append(all, s.ids[m])
	}
	text, _ := json.Marshal(all) // of texts
	s.writeAs(by, "PUT", path, `,"members":`+string(text), "")
	s.groups[path] = append(members, guest)
}

// look requests everything as every person.
func (s *story) look() {
	s.t.Helper()
	paths := []string{s.bucket, s.bucket + "/collections", s.bucket + "/groups", s.collection("x"), s.collection("x") + "/records",
		s.collection("y"), s.collection("y") + "/records", s.other, s.other + "/groups"}
	var batch struct {
		Requests []map[string]string `json:"requests"`
	}
	for _, p := range paths {
		batch.Requests = append(batch.Requests, map[string]string{"path": p})
	}
	text, _ := json.Marshal(batch) // of texts
	now := map[string]sight{}
	for _, who := range cast {
		_, body, header := s.ask(who, "POST", "/batch", string(text))
		var answers struct {
			Responses []struct {
				Status int
				Body   struct{ Data json.RawMessage }
			}
		}
		if err := json.Unmarshal(body, &answers); err != nil || len(answers.Responses) != len(paths) {
			s.t.Fatalf("%s %v", body, err)
		}
		now[who] = sight{}
		for i, a := range answers.Responses {
			if a.Status == http.StatusOK {
				now[who].add(s.t, paths[i], a.Body.Data)
			}
		}
		for v := range maps.Values(now[who]) {
			s.ever[who][v] = true
		}
		if who == cast[0] {
			s.revisions = append(s.revisions, header.Get("Quinto-Revision"))
		}
	}
	s.sights = append(s.sights, now)
}

func (g sight) add(t *testing.T, path string, data json.RawMessage) {
	type object struct{ ID, V string }
	var all []object
	if data[0] != '[' {
		var one object
		if err := json.Unmarshal(data, &one); err != nil {
			t.Fatal(err)
		}
		g[path] = one.V
		return
	}
	if err := json.Unmarshal(data, &all); err != nil {
		t.Fatal(err)
	}
	for _, o := range all {
		g[path+"/"+o.ID] = o.V
	}
}

func pick[T any](s *story, some ...T) T { return some[s.chance.IntN(len(some))] }

// readers returns read permissions for a random person.
func (s *story) readers(some ...string) string {
	if who := pick(s, some...); who != "" {
		return `{"read":["` + who + `"]}`
	}
	return `{"read":[]}`
}

// step makes one random change.
func (s *story) step() {
	s.t.Helper()
	who := pick(s, "reader", "successor")
	id, c := s.ids[who], s.collection(pick(s, "x", "y"))
	record := c + "/records/" + pick(s, "r1", "r2")
	team := s.other + "/groups/team"
	n := s.chance.IntN(100)
	if n >= 45 {
		s.calm = len(s.sights)
	}
	switch {
	case n < 28:
		s.write("PUT", record, "", "")
	case n < 35:
		s.write("DELETE", record, "", "")
	case n < 45:
		s.write("PATCH", record, "", s.readers(id, "", team))
	case n < 60:
		s.write("PATCH", c, "", s.readers(id, "", s.bucket+"/groups/g", team, "system.Authenticated"))
	case n < 67:
		s.write("PATCH", s.bucket, "", s.readers("", "", id))
	case n < 75:
		s.regroup(s.bucket+"/groups/g", s.keeper, pick(s, nil, []string{who})...)
	case n < 82:
		s.regroup(team, "owner", pick(s, nil, []string{who})...)
	case n < 84:
		s.write("DELETE", s.bucket+"/groups/g", "", "")
		delete(s.groups, s.bucket+"/groups/g")
		s.ungrouped = true
	case n < 88:
		s.writeAs("owner", "DELETE", s.other, "", "")
		delete(s.groups, team)
		s.ungrouped = true
	case n < 92:
		s.writeAs("owner", "PUT", s.other, "", "")
		s.regroup(team, "owner", who)
	case n < 98: // created again, perhaps by another person
		s.write("PATCH", s.bucket, "", `{"collection:create":["`+id+`"]}`)
		s.look()
		s.write("DELETE", c, "", "")
		s.look()
		s.writeAs(pick(s, s.keeper, who), "PUT", c, "", "")
		s.calm = len(s.sights)
	default:
		s.write("DELETE", s.bucket, "", "")
		s.look()
		s.keeper = who
		s.write("PUT", s.bucket, "", "")
		s.write("PUT", s.collection("x"), "", "")
		delete(s.groups, s.bucket+"/groups/g")
		s.calm, s.ungrouped = len(s.sights), true
	}
	s.look()
}

// ways returns all answers that show a person the past, by name.
func (s *story) ways(who string) map[string]string {
	s.t.Helper()
	get := func(path string) string {
		_, body, _ := s.ask(who, "GET", path, "")
		return string(body)
	}
	since := "?_since_revision=" + s.revisions[0]
	all := map[string]string{"feed of the server": get("/changes" + since + "&_limit=1000"), "feed of the bucket": get(s.bucket + "/changes" + since + "&_limit=1000"),
		"history": get(s.bucket + "/history"), "history of records": get(s.bucket + "/history?resource_name=record&_sort=uri")}
	for _, c := range []string{"x", "y"} {
		all["list of "+c] = get(s.collection(c) + "/records?_since=0")
		all["changeset of "+c] = get(s.collection(c) + `/changeset?_expected=0&_since=%220%22`)
		for range 4 {
			all["snapshot of "+c] += get(s.bucket + "/snapshot/collections/" + c + "@" + pick(s, s.times...))
		}
	}
	return all
}

// checkShown checks that a person is not shown anything from the past that he could not see at the
// time.
func (s *story) checkShown(who string, ways map[string]string) (shown int) {
	s.t.Helper()
	for _, name := range slices.Sorted(maps.Keys(ways)) {
		for _, v := range valueForm.FindAllString(ways[name], -1) {
			if shown++; !s.ever[who][v] && !(fromHistory(name) && s.inGroup(who, v)) {
				s.t.Errorf("story %d: %s is shown %s in %s, but no GET ever showed it to him", s.seed, who, v, name)
			}
		}
	}
	return shown
}

// fromHistory reports whether the answer called name shows entries of the history, which can be
// shared with groups.
func fromHistory(name string) bool {
	return strings.HasPrefix(name, "history") || strings.HasPrefix(name, "snapshot")
}

// inGroup reports whether a group to which the person belongs now could see a value.
func (s *story) inGroup(who, v string) bool {
	for _, members := range s.groups {
		if slices.Contains(members, who) && s.ever[members[len(members)-1]][v] {
			return true
		}
	}
	return false
}

// miss finds changes that a feed since a step leaves out without saying so. The feed must have
// everything that the person could see without interruption. Since the last step that opened or
// closed more than one record, it must also have everything that he sees now.
func (s *story) miss(who, feed string, since int) {
	s.t.Helper()
	if strings.Contains(feed, `"reset":true`) {
		return
	}
	last := len(s.sights) - 1
	for uri, v := range s.sights[last][who] {
		if !strings.HasPrefix(uri, s.bucket) {
			continue // the other bucket has its own feed
		}
		if since >= s.calm && s.sights[since][who][uri] != v && !strings.Contains(feed, v) {
			s.t.Errorf("story %d: %s sees %s of %s, but the feed since step %d of %d does not have it: %s", s.seed, who, v, uri, since, last, feed)
		}
		for at := last; at > since; at-- {
			had, was := s.sights[at-1][who][uri]
			if !was {
				break
			}
			replaced := s.ungrouped && s.sights[at][who][uri] != v // and the feed has the change that replaced it
			if is := s.sights[at][who][uri]; is != had && !replaced && !strings.Contains(feed, is) {
				s.t.Errorf("story %d: the feed of %s since step %d of %d leaves out %s of %s: %s", s.seed, who, since, last, is, uri, feed)
			}
		}
	}
}

// follow reads streams of the past until each of them has shown the latest change.
func (s *story) follow(who string) map[string]string {
	s.t.Helper()
	streams := map[string]*eventStream{}
	x := s.collection("x")
	for _, path := range []string{s.bucket, x, x + "/records", x + "/records/r1"} {
		url := strings.TrimSuffix(s.urls[s.chance.IntN(len(s.urls))], "/") + path + "?_since_revision=" + s.revisions[0]
		if l := listen(s.t, url, fmt.Sprint(who, s.seed), ""); l.status == http.StatusOK {
			streams["stream of "+strings.TrimPrefix(path, s.bucket)] = l
		}
	}
	open := `{"read":["system.Authenticated"]}`
	s.write("PUT", x+"/records/r1", `,"end":true`, open)
	revision, err := strconv.ParseUint(s.write("PUT", x+"/records/end", `,"end":true`, open).Get("Quinto-Revision"), 10, 64)
	if err != nil {
		s.t.Fatal(err)
	}
	s.look()
	all := map[string]string{}
	for name, l := range streams {
		for done := false; !done; {
			select {
			case e, more := <-l.events:
				c := change{}
				if more && e.Event != "heartbeat" {
					c = e.change(s.t)
				}
				all[name] += e.Event + " " + string(e.Data) + "\n"
				done = !more || e.Event == "end" || c.Data["end"] == true || e.Event == "reset" && c.Revision >= revision-1
			case <-time.After(time.Minute):
				s.t.Fatalf("story %d: the %s of %s does not continue after %s", s.seed, name, who, all[name])
			}
		}
		l.cancel()
	}
	return all
}

// tell plays a story and checks the result.
func (s *story) tell() (shown int) {
	s.t.Helper()
	for range 22 {
		s.step()
	}
	for _, who := range []string{"owner", "reader", "successor"} {
		ways := s.ways(who)
		shown += s.checkShown(who, ways)
		s.miss(who, ways["feed of the server"], 0)
		s.miss(who, ways["feed of the bucket"], 0)
		if s.calm < len(s.sights)-1 {
			_, recent, _ := s.ask(who, "GET", s.bucket+"/changes?_since_revision="+s.revisions[s.calm], "")
			s.miss(who, string(recent), s.calm)
		}
	}
	who := pick(s, "owner", "reader", "successor")
	return shown + s.checkShown(who, s.follow(who))
}

// privacySettings are the settings of the nodes on which stories run.
const privacySettings = "kinto.includes = kinto.plugins.history kinto_changes\n"

// Nobody is shown anything from the past that no GET ever showed him. A user who could see an
// object all the time gets every change of it, or is told to start again. QUINTO_STORIES sets the
// number of random stories, and QUINTO_SEED the first seed. `make soak ONLY=privacy` runs thousands.
func TestPrivacyOfThePast(t *testing.T) {
	url, _, _ := liveNode(t, privacySettings)
	tellStories(t, 24, url)
}

// The same with random nodes of a cluster of three.
func TestPrivacyThroughThreeNodes(t *testing.T) {
	if os.Getenv("QUINTO_STORIES") == "" {
		t.Skip("a part of `make soak ONLY=privacy`")
	}
	n := nodetest.Start(t, nodetest.Nodes(3), nodetest.INI("[app:main]\nkinto.userid_hmac_secret = a\nmultiauth.policies = basicauth\n"+privacySettings)).Nodes
	tellStories(t, 24, n[0].URL(), n[1].URL(), n[2].URL())
}

func tellStories(t *testing.T, count uint64, urls ...string) {
	given := func(name string, otherwise uint64) uint64 {
		if n, err := strconv.ParseUint(os.Getenv(name), 10, 64); err == nil {
			return n
		}
		return otherwise
	}
	first, shown := given("QUINTO_SEED", 1), 0
	count = given("QUINTO_STORIES", count)
	for seed := first; seed < first+count && !t.Failed(); seed++ {
		shown += newStory(t, seed, urls).tell()
	}
	t.Logf("%d stories from seed %d on, through %d nodes: the past was shown %d times", count, first, len(urls), shown)
}

// A record is hidden, changed and opened again before a stream looks. The stream must not show the
// hidden version, but tell the client to start again.
func TestStreamDoesNotShowHiddenVersions(t *testing.T) {
	url, records, _ := liveNode(t, "")
	bob, coll := hello(t, url, "bob"), "/buckets/b/collections/c"
	open := `{"permissions":{"read":["` + bob + `"]}}`
	do(t, 200, "alice", "PATCH", url+coll[1:], open)
	for _, path := range []string{records, url + coll[1:], url + "changes"} {
		s := listen(t, path, "bob", "")
		s.next("start")
		do(t, 200, "alice", "POST", url+"batch", `{"requests":[{"method":"PATCH","path":"`+coll+`","body":{"permissions":{"read":[]}}},`+
			`{"method":"PUT","path":"`+coll+`/records/r","body":{"data":{"v":"secret"}}},{"method":"PUT","path":"`+coll+`/records/r","body":{"data":{"v":"clean"}}},`+
			`{"method":"PATCH","path":"`+coll+`","body":`+open+`}]}`)
		for reset := false; !reset; {
			e, c := s.next("change", "reset")
			if reset = e.Event == "reset"; c.Data["v"] == "secret" || c.Data["v"] == "clean" || reset && c.Reason != "permissions" {
				t.Errorf("%s: %s", path, e.Data)
			}
		}
		do(t, 200, "alice", "PUT", records+"/r", `{"data":{"v":"last"}}`)
		for v := any(nil); v != "last"; {
			_, c := s.next("change", "reset")
			v = c.Data["v"]
		}
		s.cancel()
	}
}

// auditor is the id of the user "auditor" on a node from liveNode.
const auditor = "148ced7895be7aececa711f08fdbc62c2e3b29d6e761f2ee5df33053cc51a355"

// An entry of the history can be read by users who could read the object when the entry was
// written, by members of groups that could, by users who may write the bucket, and by those named
// in the settings. The same holds for old versions in a snapshot.
func TestWhoReadsTheHistory(t *testing.T) {
	url, records, _ := liveNode(t, "kinto.includes = kinto.plugins.history\nkinto.history_read_principals = "+
		"basicauth:"+auditor+"\n")
	bucket, bob, carol := url+"buckets/b", hello(t, url, "bob"), hello(t, url, "carol")
	if id := hello(t, url, "auditor"); id != "basicauth:"+auditor {
		t.Fatalf("the auditor is %s", id)
	}
	do(t, 201, "alice", "PUT", bucket+"/groups/g", "")
	do(t, 201, "alice", "PUT", records+"/r", `{"data":{"v":"private"}}`)
	do(t, 200, "alice", "PUT", records+"/r", `{"data":{"v":"for g"},"permissions":{"read":["/buckets/b/groups/g"]}}`)
	old := regexp.MustCompile(`"last_modified":(\d+)`).FindSubmatch(do(t, 200, "alice", "GET", records+"/r", ""))[1]
	do(t, 200, "alice", "PUT", records+"/r", `{"data":{"v":"hidden"},"permissions":{"read":[]}}`)
	do(t, 403, "bob", "GET", bucket+"/history", "")
	do(t, 200, "alice", "PATCH", bucket, `{"permissions":{"read":["`+bob+`"]}}`)
	do(t, 200, "alice", "PUT", records+"/r", `{"data":{"v":"for readers"}}`)
	do(t, 200, "alice", "PUT", bucket+"/groups/g", `{"data":{"members":["`+carol+`"]}}`)
	check := func(who, path string, want ...string) {
		t.Helper()
		var got []string
		body := string(do(t, 200, who, "GET", path, ""))
		for _, v := range []string{"private", "for g", "hidden", "for readers"} {
			if strings.Contains(body, `"v":"`+v+`"`) {
				got = append(got, v)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s is shown %q, want %q: %s", who, got, want, body)
		}
	}
	check("alice", bucket+"/history", "private", "for g", "hidden", "for readers")
	check("auditor", bucket+"/history", "private", "for g", "hidden", "for readers")
	check("bob", bucket+"/history", "for readers")
	check("carol", bucket+"/history", "for g")
	then := bucket + "/snapshot/collections/c@" + string(old)
	check("alice", then, "for g")
	check("bob", then)
	do(t, 200, "alice", "DELETE", bucket+"/history", "")
	check("bob", bucket+"/history")
	do(t, 403, "carol", "GET", bucket+"/history", "")
}

// If a stranger deletes objects that only he could see, no other user has to start again. If he
// deletes objects that he had shared with a user, that user has to start again, although he sees no
// more of them.
func TestStrangersDoNotResetOthers(t *testing.T) {
	url, _, _ := liveNode(t, "")
	bob, carol := hello(t, url, "bob"), hello(t, url, "carol")
	feed := func(who, at string) (reset bool, next string) {
		t.Helper()
		var page struct {
			Reset bool
			Next  string
		}
		if err := json.Unmarshal(do(t, 200, who, "GET", url+"changes?_since_revision="+at, ""), &page); err != nil {
			t.Fatal(err)
		}
		return page.Reset, page.Next
	}
	var begin string
	// remove creates a bucket with a record that has these permissions, and deletes the bucket.
	remove := func(permissions string) {
		t.Helper()
		_, begin = feed("alice", "")
		do(t, 201, "mallory", "PUT", url+"buckets/m", "")
		do(t, 201, "mallory", "PUT", url+"buckets/m/collections/c", "")
		do(t, 201, "mallory", "PUT", url+"buckets/m/collections/c/records/r", `{"permissions":`+permissions+`}`)
		do(t, 200, "mallory", "DELETE", url+"buckets/m", "")
	}
	remove("{}")
	if reset, _ := feed("bob", begin); reset {
		t.Error("bob has to start over for what only a stranger saw")
	}
	s := listen(t, url+"changes", "bob", "")
	s.next("start")
	remove(`{"read":["` + carol + `"]}`)
	for who, want := range map[string]bool{"bob": false, "carol": true, "alice": false} {
		if got, _ := feed(who, begin); got != want {
			t.Errorf("%s has to start over: %v", who, got)
		}
	}
	remove(`{"read":["` + bob + `"]}`)
	e, c := s.next("change", "reset")
	if e.Event == "change" { // the creation of the record
		e, c = s.next("change", "reset")
	}
	if e.Event != "reset" || c.Reason != "deleted" {
		t.Errorf("%s", e.Data)
	}
}
