package search

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"quinto/api/auth"
	"quinto/api/config"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/store"
	"quinto/plugins"
)

// machine is a state with what a test puts into it.
type machine struct {
	*fsm.FSM
	t testing.TB
}

func newMachine(t testing.TB) *machine {
	t.Helper()
	st, err := store.Open(store.Options{FS: vfs.NewMem(), Dir: "state", MemTableBytes: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	m, err := fsm.Open(st)
	if err != nil {
		t.Fatal(err)
	}
	return &machine{m, t}
}

func (m *machine) apply(ops ...fsm.Op) {
	m.t.Helper()
	out := m.ApplyBatch([]*raft.Log{{Index: m.Applied() + 1, Term: 1, Type: raft.LogCommand,
		Data: fsm.EncodeGroup("test", [][]byte{fsm.EncodeTxn(&fsm.Txn{Now: 1, Ops: ops})})}})
	if err, failed := out[0].(error); failed {
		m.t.Fatal(err)
	}
}

func (m *machine) view() *fsm.View {
	v, err := m.View()
	if err != nil {
		m.t.Fatal(err)
	}
	return v
}

func newPlanner(t testing.TB, flags map[string]string) *plan.Planner {
	t.Helper()
	c, err := config.Load(config.Options{Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.New(plan.Options{Config: c})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// row is a hit, as tests compare it.
type row struct {
	at   fsm.Timestamp
	path fsm.Path
}

// found searches to the end, one request after the other. change sets what the test needs of each.
func (m *machine) found(p *plan.Planner, user, words string, change func(*Search)) (all []row, requests int) {
	m.t.Helper()
	next := ""
	for {
		v := m.view()
		r := &protocol.Request{Query: url.Values{"q": {words}, "_token": {next}}.Encode()}
		s, err := New(r, p, v, m.who(user, v), "secret")
		if err != nil {
			m.t.Fatal(err)
		}
		change(s)
		result, err := s.Run(context.Background(), func() bool { return false }, func(b []byte) {
			var h struct {
				URI     string
				Last    fsm.Timestamp `json:"last_modified"`
				Matches []struct{ Text []string }
			}
			if err := json.Unmarshal(b, &h); err != nil || len(h.Matches) == 0 {
				m.t.Errorf("%v: %s", err, b)
			}
			all = append(all, row{h.Last, fsm.Path(h.URI)})
		})
		s.Close()
		if err != nil {
			m.t.Fatal(err)
		}
		if requests++; requests > 1000 {
			m.t.Fatalf("the search does not end: %+v", s.from)
		}
		if next = result.Next; next == "" {
			return all, requests
		}
	}
}

func (m *machine) who(user string, v *fsm.View) *auth.Identity {
	who, err := auth.WithGroups(user, v)
	if user == "" {
		who, err = auth.Identify(context.Background(), nil, "", v, nil)
	}
	if err != nil {
		m.t.Fatal(err)
	}
	return who
}

// naive reads everything, and asks for each record whether the user may GET it.
func (m *machine) naive(p *plan.Planner, user string, words []string) (all []row) {
	m.t.Helper()
	v := m.view()
	defer v.Close()
	who := m.who(user, v).On(v)
	err := v.Lists(func(list fsm.Path, _ fsm.ListInfo) bool {
		if !strings.HasSuffix(string(list), "/records") {
			return true
		}
		err := v.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
			may, err := p.Within(context.Background(), v).May(who, "read", o.Path)
			if err != nil {
				m.t.Fatal(err)
			}
			text := strings.ToLower(o.Path.ID() + " " + string(o.Data))
			if may && !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, strings.ToLower(w)) }) {
				all = append(all, row{o.LastModified, o.Path})
			}
			return true
		})
		return err == nil
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return all
}

func newest(a, b row) int {
	if a.at != b.at {
		return int(b.at - a.at)
	}
	if a.path.List() != b.path.List() {
		return strings.Compare(string(a.path), string(b.path))
	}
	return strings.Compare(string(b.path), string(a.path))
}

// Whoever searches gets exactly the records that he may GET one by one, each once, and the newest
// first, wherever the answers end.
func TestSearchFindsWhatItsUserMayRead(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
	if text := os.Getenv("QUINTO_SEED"); text != "" {
		seed, _ = strconv.ParseUint(text, 10, 64)
	}
	t.Logf("QUINTO_SEED=%d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	users := []string{"basicauth:ann", "basicauth:bob", "basicauth:cat", ""}
	words := []string{"Apple", "pear", "plum", "fig", "x1"}
	settings := []map[string]string{nil, nil, {"record_read_principals": "basicauth:bob"}, {"bucket_read_principals": "basicauth:ann"}}
	for range 12 {
		m, p := newMachine(t), newPlanner(t, settings[rnd.IntN(len(settings))])
		total := plant(m, rnd, words)
		for _, user := range users {
			wanted := []string{words[rnd.IntN(len(words))], words[rnd.IntN(len(words))]}[:1+rnd.IntN(2)]
			want := m.naive(p, user, wanted)
			slices.SortFunc(want, newest)
			limit, lists, rows, hurry := 1+rnd.IntN(20), []int{1, 3, maxLists}[rnd.IntN(3)], 1+rnd.IntN(20), rnd.IntN(2) == 0
			got, requests := m.found(p, user, strings.ToUpper(strings.Join(wanted, " ")), func(s *Search) {
				s.limit, s.lists, s.mostRows = limit, lists, rows
				if hurry {
					s.time = 0
				}
			})
			if lists < maxLists { // then only some collections are sorted together
				slices.SortFunc(got, newest)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("%q searches %q in %d records, limit %d, lists %d, rows %d, hurry %t, %d requests:\ngot  %v\nwant %v",
					user, wanted, total, limit, lists, rows, hurry, requests, got, want)
			}
		}
	}
}

// plant makes a random tree, with random permissions.
func plant(m *machine, rnd *rand.Rand, words []string) (records int) {
	groups := []string{"/buckets/b0/groups/g", "/buckets/b1/groups/g"}
	principals := append([]string{"basicauth:ann", "basicauth:bob", plugins.Everyone, plugins.Authenticated}, groups...)
	acl := func(one int) fsm.ACL {
		if rnd.IntN(one) > 0 {
			return fsm.NewACL(nil)
		}
		permission := []string{"read", "write", "record:create"}[rnd.IntN(3)]
		return fsm.NewACL(map[string][]string{permission: {principals[rnd.IntN(len(principals))]}})
	}
	put := func(path string, data string, acl fsm.ACL, members ...string) {
		m.apply(fsm.Op{Type: fsm.OpPut, Path: fsm.Path(path), Data: []byte(data), ACL: acl, Members: members,
			LastModified: fsm.Timestamp(1 + rnd.IntN(30)), HasTime: true, Exact: true})
	}
	for b := range 4 {
		bucket := fmt.Sprintf("/buckets/b%d", b)
		put(bucket, `{}`, acl(4))
		put(bucket+"/groups/g", `{}`, fsm.NewACL(nil), "basicauth:cat")
		for c := range rnd.IntN(4) {
			collection := fmt.Sprintf("%s/collections/c%d", bucket, c)
			put(collection, `{}`, acl(4))
			for r := range rnd.IntN(40) {
				path := fmt.Sprintf("%s/records/x%d", collection, r)
				put(path, fmt.Sprintf(`{"a":{"b":["%s"]},"c":"my %ss"}`, words[rnd.IntN(4)], words[rnd.IntN(4)]), acl(5))
				if records++; rnd.IntN(8) == 0 {
					m.apply(fsm.Op{Type: fsm.OpDelete, Path: fsm.Path(path)})
				}
			}
		}
	}
	return records
}
