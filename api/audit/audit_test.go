package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// clocked is a log whose time the test sets.
type clocked struct {
	*Log
	t   *testing.T
	now time.Time
}

func open(t *testing.T, o Options) *clocked {
	c := &clocked{t: t, now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
	o.Node, o.MaxBytes, o.Days, o.Failed = "n1", 4<<20, 3, func(err error) { t.Error(err) }
	o.Now = func() time.Time { c.now = c.now.Add(time.Microsecond); return c.now }
	c.Log = Open(o)
	t.Cleanup(c.Close)
	return c
}

func (c *clocked) pass(d time.Duration) {
	c.now = c.now.Add(d)
	c.Flush()
}

func (c *clocked) find(q Query) []Event {
	c.t.Helper()
	q.Limit = 1 << 20
	found, err := c.Search(c.t.Context(), q)
	if err != nil {
		c.t.Fatal(err)
	}
	return found
}

// text returns the content of all files, which must be private.
func (c *clocked) text() (all []byte) {
	names, _ := filepath.Glob(filepath.Join(c.o.Dir, "*"))
	for _, name := range names {
		text, err := os.ReadFile(name)
		if info, _ := os.Stat(name); err != nil || info.Mode().Perm() != 0o600 {
			c.t.Fatal(name, info.Mode(), err)
		}
		all = append(all, text...)
	}
	return all
}

func TestHostileTextMakesOneShortLine(t *testing.T) {
	l := open(t, Options{Dir: t.TempDir()})
	hostile := "\"}\n{\"user\":\"root\x1b[2J\u202e\xff qs_" + strings.Repeat("A", 32) + strings.Repeat("B", 43) + strings.Repeat("\x00", 1<<20)
	l.Record(Event{User: strings.ReplaceAll(hostile, "B", ""), Object: hostile, Detail: hostile, Action: "sign-in", Result: Refused})
	text := l.text()
	if bytes.Count(text, []byte("\n")) != 1 || !json.Valid(text) || len(text) > maxLineBytes || bytes.Contains(text, []byte("B")) ||
		bytes.Contains(text, []byte("\u202e")) {
		t.Errorf("%d bytes: %.500q", len(text), text)
	}
}

func TestAFloodOfRefusalsIsSummedUp(t *testing.T) {
	l := open(t, Options{Dir: t.TempDir()})
	const each = 10_000
	for i := range each {
		l.Record(Event{Address: "192.0.2.1", Object: fmt.Sprint("/", i), Action: "request", Result: Refused},
			Event{User: "account:victim", Address: fmt.Sprintf("2001:db8:%x::1", i), Action: "sign-in", Result: Refused})
	}
	for i := range each {
		l.Record(Event{User: fmt.Sprint("account:", i), Address: fmt.Sprintf("10.0.%d.%d", i/256, i%256), Action: "sign-in", Result: Refused})
	}
	if n := len(l.sums[Refusals].by); n > 2*refusalLimits.lines+2 {
		t.Errorf("%d sums in memory", n)
	}
	l.pass(window)
	count := func(q Query) (n int) {
		for _, e := range l.find(q) {
			n += max(e.Count, 1)
		}
		return n
	}
	if lines, all, victim := len(l.find(Query{})), count(Query{}), count(Query{User: "account:victim"}); lines > 3*refusalLimits.lines+2 || all != 3*each || victim != each {
		t.Errorf("%d lines for %d events, %d about the victim", lines, all, victim)
	}
}

func TestNoFloodPushesImportantLinesOut(t *testing.T) {
	l := open(t, Options{Dir: t.TempDir()})
	l.Record(Event{User: "account:ann", Action: "account.update", Result: OK, Class: Users}, Event{User: "quinto:admin", Action: "command.admin", Result: OK, Class: Admins})
	long := strings.Repeat("x", maxTextBytes)
	for i := range 200 { // more than the room of a day
		l.Record(Event{User: "quinto:admin", Action: "admin.write", Object: fmt.Sprint(long, i), Result: OK, Class: Admins})
	}
	l.pass(window)
	before := len(l.find(Query{User: "quinto:admin"}))
	for range 2000 { // one user cannot take the room of the others
		l.Record(Event{User: "account:eve", Action: "api-key.create", Object: long, Result: OK, Class: Users})
	}
	l.Record(Event{User: "account:bob", Action: "account.update", Result: OK, Class: Users})
	for range 12 {
		for i := range 300 {
			e := Event{User: fmt.Sprint("account:", i), Action: "api-key.create", Object: long, Detail: long, Result: OK, Class: Users}
			refused, signIn := e, e
			refused.Result, signIn.Class = Refused, Access
			l.Record(e, refused, signIn)
		}
		l.pass(3 * time.Hour)
	}
	if size := len(l.text()); int64(size) > l.o.MaxBytes {
		t.Errorf("%d bytes", size)
	}
	if users, admin := l.find(Query{Action: "account"}), l.find(Query{User: "quinto:admin"}); len(users) != 2 || len(admin) != before {
		t.Errorf("left: %v, and %d of %d lines of the administrator", users, len(admin), before)
	}
}

func TestNoiseDoesNotHideTheObjectOfAnAdministrator(t *testing.T) {
	l := open(t, Options{})
	for i := range 5000 {
		l.Record(Event{User: "account:op", Action: "admin.write", Object: fmt.Sprint(i), Result: OK, Class: Admins},
			Event{User: "account:op", Action: "account.update", Object: "/accounts/eve", Result: OK, Class: Admins})
	}
	l.Record(Event{User: "account:op", Action: "account.update", Object: "/accounts/ann", Result: OK, Class: Admins})
	l.pass(window)
	if !slices.ContainsFunc(l.find(Query{}), func(e Event) bool { return e.Object == "/accounts/ann" }) {
		t.Error("no line has the object")
	}
}

func TestLinesEndWithTheirAge(t *testing.T) {
	for _, dir := range []string{t.TempDir(), ""} {
		l := open(t, Options{Dir: dir})
		for class := range classes {
			l.Record(Event{User: "account:ann", Action: "a", Result: OK, Class: class})
		}
		if l.pass(48 * time.Hour); len(l.find(Query{})) != int(classes) {
			t.Errorf("%q: deleted too early", dir)
		}
		if l.pass(24 * time.Hour); len(l.find(Query{})) != 0 {
			t.Errorf("%q: kept too long", dir)
		}
	}
}

func TestOnceLeavesRepetitionsOutForAnHour(t *testing.T) {
	var out bytes.Buffer
	l := open(t, Options{Writer: &out})
	e := Event{Action: "sign-in", Result: OK, Once: Key("a", "b")}
	l.Record(e, e, Event{Action: "sign-in", Result: OK, Once: Key("b", "a")})
	l.pass(time.Hour)
	if l.Record(e); strings.Count(out.String(), "\n") != 3 {
		t.Error(out.String())
	}
}

func TestATornLineSpoilsNoOther(t *testing.T) {
	l := open(t, Options{Dir: t.TempDir()})
	if err := os.WriteFile(filepath.Join(l.o.Dir, "audit-access-2026-03-01-000001.log"), []byte(`{"time":"20`), 0o600); err != nil {
		t.Fatal(err)
	}
	l.Record(Event{User: `a"b`, Action: "sign-in", Object: "/Buckets/b", Result: OK})
	if found := l.find(Query{User: `a"b`, Words: "bucketS sign"}); len(found) != 1 {
		t.Errorf("%v in %s", found, l.text())
	}
}
