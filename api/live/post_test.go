package live

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"quinto/api/protocol"
	"quinto/fsm"
)

// openPost opens targets as lists 1, 2 and so on. A target is a path, perhaps with "@" and an event
// id.
func openPost(t *testing.T, h *Hub, p Post, targets ...string) *Mux {
	t.Helper()
	for i, target := range targets {
		p.Lists = append(p.Lists, List{int32(i + 1), target})
	}
	m, refusal := h.OpenPost(t.Context(), from("127.0.0.1"), func(ctx context.Context, _, target string) (*Stream, *protocol.Response) {
		r := &Request{Request: from("127.0.0.1"), Socket: true, Snapshot: true}
		var id string
		if r.Path, id, r.Resumes = strings.Cut(target, "@"); r.Resumes {
			r.Since, _ = ParseEventID(id)
		}
		return h.Open(ctx, r)
	}, p)
	if refusal != nil {
		t.Fatalf("%s", refusal.Body)
	}
	return m
}

func post(t *testing.T, h *Hub, p Post, targets ...string) net.Conn {
	t.Helper()
	server, client := pair(t)
	openPost(t, h, p, targets...).Start(server, nil)
	client.SetReadDeadline(time.Now().Add(time.Minute))
	return client
}

// message is [n,event]. Its name is such as "1 start".
type message got

func (m *message) UnmarshalJSON(b []byte) error {
	var n int
	err := json.Unmarshal(b, &[]any{&n, &struct{ Event, ID, Data any }{&m.name, &m.id, &m.data}})
	m.name = fmt.Sprint(n, " ", m.name)
	return err
}

// polled reads the answer of a poll. names has those of all messages but the heartbeats.
func polled(t *testing.T, c net.Conn) (all []message, names string) {
	t.Helper()
	var answer struct{ Data []message }
	text, err := io.ReadAll(c)
	if err != nil || json.Unmarshal(text, &answer) != nil {
		t.Fatalf("%.300q: %v", text, err)
	}
	for _, m := range answer.Data {
		if m.name != "0 heartbeat" {
			names += m.name + ", "
		}
	}
	return answer.Data, strings.TrimSuffix(names, ", ")
}

func newest(t *testing.T, h *Hub) string {
	v, err := h.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	return h.NewestID(v, bob).String()
}

var patient = Post{Poll: true, Wait: time.Hour}

func TestPostedListsAsEventStream(t *testing.T) {
	n, h := begin(t)
	n.write(put(list+"/a", `{"text":"two\nlines"}`))
	lines := bufio.NewScanner(post(t, h, Post{}, list, "/buckets/private"))
	expect := func(names ...string) (m message) {
		t.Helper()
		for len(names) > 0 {
			lines.Scan()
			data, ok := strings.CutPrefix(lines.Text(), "data: ")
			if m = (message{}); !ok || json.Unmarshal([]byte(data), &m) != nil || !lines.Scan() || lines.Text() != "" {
				t.Fatalf("%q: %v", data, lines.Err())
			}
			if m.name == names[0] {
				names = names[1:]
			} else if m.name != "0 heartbeat" {
				t.Fatalf("%+v, want %s", m, names[0])
			}
		}
		return m
	}
	expect("2 refused", "1 start", "1 snapshot", "1 ready")
	joined(t, h, 1)
	n.write(put(list+"/b", "{}"))
	change := expect("1 change")
	for range 2 * (MaxPings + 1) { // its client answers no pings, and need not
		beatAll(h)
	}
	if beat := expect("0 heartbeat"); beat.id != change.id {
		t.Errorf("%+v after %+v", beat, change)
	}
	go h.Close(t.Context())
	if expect("0 end"); lines.Scan() {
		t.Errorf("%q after the end", lines.Text())
	}
}

func TestPollAnswersAtOnceIfThereIsNews(t *testing.T) {
	n, h := begin(t)
	old := newest(t, h)
	n.write(put(list+"/a", "{}"))
	now := list + "@" + newest(t, h)
	for target, want := range map[string]string{list: "2 snapshot", list + "@" + old: "2 change", list + "@1-00000000": "2 reset",
		"/buckets/private": "2 refused", "/" + strings.Repeat("x", MaxClientBytes): "2 refused"} {
		if _, names := polled(t, post(t, h, patient, now, target, now)); !strings.Contains(names, want) || !strings.Contains(names, "3 start") {
			t.Errorf("%.50s: %s", target, names)
		}
	}
	if _, names := polled(t, post(t, h, patient, slices.Repeat([]string{now}, MaxLists+1)...)); strings.Count(names, "refused") != 1 {
		t.Errorf("too many lists: %s", names)
	}
	if _, names := polled(t, post(t, h, Post{Poll: true}, now)); !strings.HasPrefix(names, "1 start") {
		t.Errorf("without waiting: %s", names)
	}
	if _, names := polled(t, post(t, h, Post{Poll: true})); names != "" {
		t.Errorf("without lists: %s", names)
	}
	eventually(t, "slots are kept", func() bool { return h.Streams() == 0 && h.queued.Load() == 0 })
}

func TestPollWaitsAndEndsWithAnIDForAllLists(t *testing.T) {
	n, h := begin(t)
	const other = "/buckets/b/collections/d"
	n.write(put(other, "{}"))
	since := "@" + newest(t, h)
	c := post(t, h, patient, list+since, other+"/records"+since)
	joined(t, h, 2)
	n.write(put("/buckets/b/collections/e", "{}"))
	n.write(put(list+"/a", "{}"))
	all, names := polled(t, c)
	if last := all[len(all)-1]; !strings.HasSuffix(names, "1 change") || last.name != "0 heartbeat" || last.id != newest(t, h) {
		t.Errorf("%+v", all)
	}

	joined(t, h, 0)
	c = post(t, h, patient, list+"@"+newest(t, h))
	joined(t, h, 1)
	go h.Close(t.Context())
	if _, names := polled(t, c); !strings.HasSuffix(names, "0 end") {
		t.Errorf("at a shutdown: %s", names)
	}
}

// Each answer has a limit, and ends where the next can go on: in a snapshot, and in a replay.
func TestPollsOfALargeListGetEachRecordOnce(t *testing.T) {
	n, h := begin(t)
	const records, size = 30, MaxPollBytes / 12
	empty := newest(t, h)
	for i := range records {
		n.write(put(fmt.Sprintf("%s/r%d", list, i), `{"text":"`+strings.Repeat("x", size)+`"}`))
	}
	for _, target := range []string{list + "@" + empty, list} {
		seen := map[string]bool{}
		for len(seen) < records {
			before := len(seen)
			all, names := polled(t, post(t, h, Post{Poll: true}, target))
			for _, m := range all {
				if id := m.data.Data.ID; id != "" {
					if seen[id] {
						t.Fatalf("%s twice", id)
					}
					seen[id] = true
				}
			}
			last := all[len(all)-1]
			if count := len(seen) - before; last.id == "" || count == 0 || count > 12 {
				t.Fatalf("%s: %s", target, names)
			}
			target = list + "@" + last.id
		}
	}
}

func TestPostsThatEndEarlyFreeAllSlots(t *testing.T) {
	n, h := begin(t)
	free := func(when string) {
		t.Helper()
		eventually(t, "slots are kept "+when, func() bool { return h.Streams() == 0 && h.queued.Load() == 0 })
		joined(t, h, 0)
	}
	for _, p := range []Post{{}, patient} {
		c := post(t, h, p, list, list)
		joined(t, h, 2)
		c.Close()
		free("after the client has left")
	}
	var ops []fsm.Op
	for i := range 5 {
		ops = append(ops, put(fmt.Sprintf("%s/r%d", list, i), `{"text":"`+strings.Repeat("x", 100<<10)+`"}`))
	}
	n.write(ops...)
	for _, p := range []Post{{}, patient} {
		c := post(t, h, p, list, list, list)
		c.Read(make([]byte, 100))
		c.Close()
		free("after it has left during a snapshot")

		m := openPost(t, h, p, list, list)
		server, _ := pair(t)
		server.Close()
		m.Start(server, []byte("head"))
		free("if the head cannot be sent")
	}
}
