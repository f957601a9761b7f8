package push

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/mailer"
)

// metadata is the member of a collection that has its templates.
const metadata = "push"

// The parts of a message are cut to these bytes. JSON doubles them at most, so a message stays
// below 3,000 bytes, which every push service takes.
const (
	maxTitle = 200
	maxBody  = 900
	maxURL   = 300
)

// message is what a service worker gets.
type message struct {
	Title string `json:"title"`
	Body  string `json:"body,omitempty"`
	URL   string `json:"url"`
	Tag   string `json:"tag"` // the same for all of a collection
}

func (m message) encode() []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(m) // strings always have a JSON form
	return bytes.TrimSpace(b.Bytes())
}

// templates say what is sent about a collection.
type templates struct {
	Title, Body, URL string
	Actions          []string
}

var defaults = templates{Title: "{collection_id}", Body: "Something new", URL: "/", Actions: []string{"create", "update"}}

// templatesOf reads the metadata of a collection. With a refusal it returns the defaults.
func templatesOf(collection canon.Value) (templates, error) {
	text, ok := collection.Get(metadata)
	if !ok {
		return defaults, nil
	}
	var t templates
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if len(text) > maxBodyBytes || d.Decode(&t) != nil || max(len(t.Title), len(t.Body), len(t.URL)) > MaxTemplateBytes {
		return defaults, invalid("data."+metadata, fmt.Sprintf("allowed are title, body and url of up to %d bytes each, and a list of actions", MaxTemplateBytes))
	}
	if slices.ContainsFunc(t.Actions, func(a string) bool { return a != "create" && a != "update" && a != "delete" }) {
		return defaults, invalid("data."+metadata+".actions", "allowed are create, update and delete")
	}
	if !staysHere(t.URL) {
		return defaults, invalid("data."+metadata+".url", "a path of the application is needed, such as /tasks")
	}
	if t.Actions == nil {
		t.Actions = defaults.Actions
	}
	t.Title, t.Body, t.URL = cmp.Or(t.Title, defaults.Title), cmp.Or(t.Body, defaults.Body), cmp.Or(t.URL, defaults.URL)
	return t, nil
}

// BeforeCommit refuses templates that cannot be used. What a collection had before the plugin was
// loaded may stay.
func (p *Push) BeforeCommit(_ context.Context, c *plugins.Change) error {
	if c.Kind != "collection" || c.New == nil {
		return nil
	}
	if c.Old != nil {
		before, _ := canon.Value(c.Old.Data).Get(metadata)
		if after, _ := canon.Value(c.New.Data).Get(metadata); bytes.Equal(before, after) {
			return nil
		}
	}
	_, err := templatesOf(c.New.Data)
	return err
}

// staysHere reports whether a link cannot lead to another site. Users write it, and people trust a
// notification as they trust the application. Browsers read a backslash as a slash.
func staysHere(link string) bool {
	u, err := url.Parse(link)
	return err == nil && u.Scheme == "" && !strings.HasPrefix(link, "//") && !strings.Contains(link, `\`)
}

// dotSegments counts "." and ".." in the path of a link. No escape keeps a browser from following
// them, so a value must not add one.
func dotSegments(link string) (n int) {
	if end := strings.IndexAny(link, "?#"); end >= 0 {
		link = link[:end]
	}
	for segment := range strings.SplitSeq(link, "/") {
		if segment == "." || segment == ".." {
			n++
		}
	}
	return n
}

func (t templates) wants(e *fsm.Event) bool { return slices.Contains(t.Actions, e.Action.String()) }

// fill returns the message about a change of a record.
func (t templates) fill(d *plugins.Delivery) message {
	values := maps.Collect(canon.Value(plugins.ShortPayload(d)).Each)
	if record := cmp.Or(d.New, d.Old); record != nil {
		if _, encrypted := canon.Value(record.Data).Get("jwe"); encrypted {
			t.Title, t.Body = defaults.Title, defaults.Body
		} else {
			values["data"] = record.Data
		}
	}
	text := func(template string, most int) string {
		return mailer.OneLine(strings.ToValidUTF8(mailer.FormatWith(template, values, most, readable), ""))
	}
	m := message{cmp.Or(text(t.Title, maxTitle), text(defaults.Title, maxTitle)), text(t.Body, maxBody), "", newsOf(d.Event.Path.Parent()).ID()}
	if strings.LastIndex(t.URL, "{") == 0 && strings.Index(t.URL, "}") == len(t.URL)-1 { // the value is the link, and no part of one
		m.URL = text(t.URL, maxURL+utf8.UTFMax)
	} else {
		m.URL = link(t.URL, values)
	}
	if m.URL == "" || len(m.URL) > maxURL || !staysHere(m.URL) || dotSegments(m.URL) > dotSegments(t.URL) {
		m.URL = defaults.URL
	}
	return m
}

// readable returns a value as people read it: nothing for null and for a field that the record lacks,
// and commas between the parts of a list. Other unknown placeholders stay, so that typos show.
func readable(field string, v canon.Value) string {
	if v == nil && !strings.HasPrefix(field, "data[") {
		return "{" + field + "}"
	}
	var parts []string
	v.Leaves(func(_ canon.Place, leaf canon.Value) bool {
		if text, ok := leaf.String(); ok {
			parts = append(parts, text[:min(len(text), maxBody)])
		} else if string(leaf) != "null" {
			parts = append(parts, string(leaf))
		}
		return len(parts) < maxBody
	})
	return strings.Join(parts, ", ")
}

// link fills in the template of a link. If it gets too long, the longest values are cut, so that the
// others and the rest of the template stay.
func link(template string, values map[string]canon.Value) string {
	texts := map[string]string{} // a value can be large, so it is read once for all attempts
	with := func(most int) string {
		return mailer.FormatWith(template, values, maxURL+1, func(field string, v canon.Value) string {
			if _, known := texts[field]; !known {
				texts[field] = readable(field, v)
			}
			return escaped(field, texts[field], most)
		})
	}
	return mailer.OneLine(with(sort.Search(maxURL, func(most int) bool { return len(with(most+1)) > maxURL })))
}

// escaped returns a text for any part of a URL: as many whole letters as fit into most bytes. A plus
// would only be a space in its query.
func escaped(field, text string, most int) string {
	var b strings.Builder
	for _, letter := range text {
		one := strings.ReplaceAll(url.QueryEscape(string(letter)), "+", "%20")
		if field == "uri" && letter == '/' {
			one = "/"
		}
		if b.Len()+len(one) > most {
			break
		}
		b.WriteString(one)
	}
	return b.String()
}
