package push

import (
	"context"
	"crypto/ecdh"
	"errors"
	"os"
	"strings"
	"testing"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/outbound"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var exampleKeys = keys{"BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4", "BTBZMqHH6r4Tts7J_aSIgg"}

func TestExampleOfRFC8291(t *testing.T) {
	own := must(ecdh.P256().NewPrivateKey(must(b64.DecodeString("yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw"))))
	got := must(exampleKeys.sealWith(own, must(b64.DecodeString("DGv6ra1nlYgDCS1FRnbzlw")), []byte("When I grow up, I want to be a watermelon")))
	const want = "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A_yl95bQpu6cVPT" +
		"pK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN"
	if b64.EncodeToString(got) != want {
		t.Error(b64.EncodeToString(got))
	}
}

// The key is in every browser that has subscribed, and the rows are on disks.
func TestKeyAndRowsNeverChange(t *testing.T) {
	at := subscriptions.Of("account:bob").Child(idOf("https://push.example/1"))
	ops := []fsm.Op{must(subscriptions.Put(at, subscription{"account:bob", "/sessions/u/tokens/1", "https://push.example/1", keys{"p", "a"}, []fsm.Path{tasks}}))}
	ops = append(ops, audiences.PutEmpty(deviceAt(at).in(tasks)))
	ops = append(ops, must(allNews.Put(newsOf(tasks), news{[]notice{{7, 8, tasks + "/records/r", "a", message{"t", "b", "/", "g"}, []device{"d"}}}})))
	got := must(newVAPID("secret", "")).public + "\n"
	for _, op := range ops {
		got += string(op.Path) + " " + string(op.Data) + "\n"
	}
	if want, _ := os.ReadFile("testdata/rows.golden"); got != string(want) {
		t.Errorf("\n%s", got)
	}
}

func TestSubject(t *testing.T) {
	for text, want := range map[string]string{"ops@example.com": "mailto:ops@example.com", "mailto:ops@example.com": "mailto:ops@example.com", "https://example.com/us": "https://example.com/us",
		"": "", "ops@localhost": "", "https://localhost:8888": "", "https://mac.local": "", "http://example.com": "", "Ops <ops@example.com>": ""} {
		if got, err := readSubject(text); got != want || (err == nil) != (want != "") {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

func TestOnlyPublicServicesAreCalled(t *testing.T) {
	settings := map[string]string{"userid_hmac_secret": "x", "quinto.push_subject": "ops@example.com"}
	p := must(plugins.Registered().Load(context.Background(), plugins.Settings{Use: Name, Lookup: func(name string) (string, bool) { return settings[name], true }})).(*Push)
	for _, endpoint := range []string{"", "http://example.com/", "https://127.0.0.1/", "https://[::ffff:10.0.0.1]/", "http://169.254.169.254/", "https://a:b@example.com/",
		"https://:443/", "file:///etc/passwd", "https://example.com/" + strings.Repeat("x", MaxEndpointBytes)} {
		if _, err := p.parseEndpoint(endpoint); err == nil {
			t.Errorf("%.60q is allowed", endpoint)
		}
	}
	if _, err := p.client.Get("https://localhost:1/"); !errors.Is(err, outbound.ErrNotPublic) {
		t.Errorf("a name with a private address: %v", err)
	}
	p.hosts = []string{"*.push.example"}
	for endpoint, ok := range map[string]bool{"https://Web.push.example/1": true, "https://web.push.example.evil.example/": false} {
		if _, err := p.parseEndpoint(endpoint); (err == nil) != ok {
			t.Errorf("%s: %v", endpoint, err)
		}
	}
}

func TestMessages(t *testing.T) {
	fill := func(data string) message {
		return templates{Title: "{data[x]}", Body: "{data[x]}", URL: "{data[x]}"}.fill(&plugins.Delivery{
			Event: &fsm.Event{Action: fsm.ActionCreate, Path: tasks + "/records/r"}, New: &fsm.Object{Data: []byte(data)}})
	}
	for _, letter := range []string{`\"`, "<", `x\u0001`, `x\u2028`, `\ud800`, "€"} {
		if text := fill(`{"x":"` + strings.Repeat(letter, 4000) + `"}`).encode(); len(text) > 3000 {
			t.Errorf("%s: %d bytes", letter, len(text))
		}
	}
	for _, link := range []string{"https://evil.example", " //evil.example", `/\\evil.example`, "javascript:x"} {
		if m := fill(`{"x":"` + link + `"}`); m.URL != "/" {
			t.Errorf("%s: %+v", link, m)
		}
	}
	if m := fill(`{"jwe":"a.b","x":"plain"}`); m.Title != "tasks" || m.Body != "Something new" || m.URL == "plain" {
		t.Errorf("%+v", m)
	}
}

func TestValuesAreEscapedInLinksAndReadableInTexts(t *testing.T) {
	d := &plugins.Delivery{Event: &fsm.Event{Action: fsm.ActionCreate, Path: tasks + "/records/r"}, New: &fsm.Object{Data: []byte(
		`{"done":true,"dots":"..","link":"/a?b=c%20d","long":"` + strings.Repeat(`\u20ac`, 99) + `","none":null,"tags":["a",2],"x":"Salt & 5%+/#?"}`)}}
	for template, want := range map[string]string{
		"/{data[x]}?q={data[x]}":          "/Salt%20%26%205%25%2B%2F%23%3F?q=Salt%20%26%205%25%2B%2F%23%3F",
		"/#{uri}":                         "/#" + string(tasks) + "/records/r",
		"{data[link]}":                    "/a?b=c%20d",
		"/a/{data[long]}/b":               "/a/" + strings.Repeat("%E2%82%AC", 32) + "/b",
		"/?q={data[long]}&id={record_id}": "/?q=" + strings.Repeat("%E2%82%AC", 32) + "&id=r",
		"/?q={data[long]}":                "/?q=" + strings.Repeat("%E2%82%AC", 32),
		"/tasks/{data[dots]}/edit":        "/",
		"/tasks?q={data[dots]}":           "/tasks?q=..",
		"../tasks/{record_id}":            "../tasks/r",
		"/{data[missing]}/evil.example":   "/",
	} {
		if got := (templates{URL: template}).fill(d).URL; got != want {
			t.Errorf("%s: %s", template, got)
		}
	}
	m := templates{Title: "{data[missing]}", Body: "{data[x]}|{data[none]}|{data[done]}|{data[tags]}|{typo}"}.fill(d)
	if m.Title != "tasks" || m.Body != "Salt & 5%+/#?||true|a, 2|{typo}" {
		t.Errorf("%+v", m)
	}
}

func TestOwnChangesDoNotHideThoseOfOthers(t *testing.T) {
	var n *news
	for i, author := range []string{"c", "a", "b", "b"} {
		n = n.with(notice{Revision: fsm.Revision(i + 1), Author: author})
	}
	if len(n.Notices) != 2 || n.notBy("a").Revision != 4 || n.notBy("b").Revision != 2 || n.notBy("c").Revision != 4 {
		t.Errorf("%+v", n)
	}
}
