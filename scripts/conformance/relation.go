package main

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"time"
)

// timeWindow is the maximum distance from the scenario's clock of a number that counts as a time
// from the server. Times outside it (1500000000000, the year 2100) were chosen by the scenario,
// or follow from such a choice, and are compared exactly.
const timeWindow = int64(time.Hour / time.Millisecond)

var (
	millis     = regexp.MustCompile(`\d{13}`)
	uuidForm   = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)
	uuidInside = regexp.MustCompile(strings.Trim(uuidForm.String(), "^$"))
	hashForm   = regexp.MustCompile(`^\$2b\$12\$[./A-Za-z0-9]{53}$`) // hash of a password, as Kinto's accounts store it
	nameForm   = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_-]{7}$`)
	pythonSet  = regexp.MustCompile(`one of \['[^\]]*'\]`)
	loginState = regexp.MustCompile(`state=[0-9a-f]{16,}`)
	pageToken  = regexp.MustCompile(`_token=[^&"]+`)
	isoDate    = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}\+00:00`)
)

// place says where a value was found. Times of different lists in one answer may be in the same
// millisecond.
type place struct {
	request string // label
	field   string
	list    string // the list that the time comes from
}

// isHistory reports whether a list has its own clock, independent of the objects that it is
// about.
func isHistory(list string) bool { return strings.HasSuffix(list, "/history") }

func (p place) String() string { return p.request + " " + p.field }

// timePair is one time on each of the two servers.
type timePair struct {
	a, b int64
	at   place
}

// relations remembers, for one scenario, which times and ids of the two servers correspond. A
// generated id gets a symbol when it is first seen. Corresponding times must have the same
// order: each must be equal to, before or after earlier times on both servers.
type relations struct {
	static    string // all texts that the scenario itself chose
	now       int64  // milliseconds
	generated bool   // the scenario was generated, so messages may contain anything
	jsonb     bool   // the reference stores JSON in PostgreSQL: see asJSONB
	bases     [2][]string
	pairs     []timePair
	known     map[[2]int64]bool
	ids       [2]map[string]string
}

func newRelations(static string, now int64, baseA, baseB string) *relations {
	return &relations{
		static: static, now: now, bases: [2][]string{{baseA}, {baseB}},
		known: map[[2]int64]bool{}, ids: [2]map[string]string{{}, {}},
	}
}

// learnIDs gives a symbol to every generated id in an answer: a member "id" in the format of a
// generator that the scenario did not choose.
func (r *relations) learnIDs(side int, node any) {
	switch at := node.(type) {
	case []any:
		for _, item := range at {
			r.learnIDs(side, item)
		}
	case map[string]any:
		for _, key := range sortedKeys(at) {
			if id, ok := at[key].(string); ok && (key == "id" || key == "password" && hashForm.MatchString(id)) {
				r.learnID(side, id)
			}
			if location, ok := at[key].(string); ok && key == "location" { // of a file
				r.learnID(side, uuidInside.FindString(location))
			}
			r.learnIDs(side, at[key])
		}
	}
}

func (r *relations) learnID(side int, id string) {
	form := "name"
	switch {
	case r.ids[side][id] != "" || strings.Contains(r.static, id):
		return
	case uuidForm.MatchString(id):
		form = "uuid4"
	case hashForm.MatchString(id):
		form = "bcrypt"
	case !nameForm.MatchString(id):
		return
	}
	r.ids[side][id] = fmt.Sprintf("‹id#%d %s›", len(r.ids[side])+1, form)
}

// isServerTime tells times of a server from numbers that the scenario chose.
func (r *relations) isServerTime(ms int64) bool {
	return ms > r.now-timeWindow && ms < r.now+timeWindow && !strings.Contains(r.static, strconv.FormatInt(ms, 10))
}

// normal replaces the addresses, ids and times of one side with symbols, and returns the times
// in their order.
func (r *relations) normal(side int, text string) (string, []int64) {
	for _, base := range r.bases[side] {
		text = strings.ReplaceAll(strings.ReplaceAll(text, base, "‹base›"), url.QueryEscape(base), "‹base›")
	}
	text = loginState.ReplaceAllString(text, "state=‹state›")
	text = pageToken.ReplaceAllString(text, "_token=‹token›")
	text = pythonSet.ReplaceAllStringFunc(text, sortedSet)
	text = isoDate.ReplaceAllString(text, "‹date›") // in an entry of the history
	for id, symbol := range r.ids[side] {
		text = strings.ReplaceAll(text, id, symbol)
	}
	var times []int64
	text = millis.ReplaceAllStringFunc(text, func(digits string) string {
		ms, err := strconv.ParseInt(digits, 10, 64)
		if err != nil || !r.isServerTime(ms) {
			return digits
		}
		times = append(times, ms)
		return "‹time›"
	})
	return text, times
}

// sortedSet sorts a set that Python has printed. Kinto prints sets in random order.
func sortedSet(text string) string {
	items := strings.Split(strings.TrimSuffix(strings.TrimPrefix(text, "one of ["), "]"), ", ")
	sort.Strings(items)
	return "one of [" + strings.Join(items, ", ") + "]"
}

// same compares one value of both sides. If the last result is empty, they match. Otherwise, the
// two texts show the difference.
func (r *relations) same(at place, a, b string) (string, string, bool) {
	textA, timesA := r.normal(0, a)
	textB, timesB := r.normal(1, b)
	if textA != textB {
		return textA, textB, false
	}
	for i := range timesA {
		if sayA, sayB, ok := r.relate(at, timesA[i], timesB[i]); !ok {
			return sayA, sayB, false
		}
	}
	return "", "", true
}

// relate compares the order of a and b with all earlier times, and remembers them.
func (r *relations) relate(at place, a, b int64) (string, string, bool) {
	if r.known[[2]int64{a, b}] {
		return "", "", true
	}
	r.known[[2]int64{a, b}] = true
	earlier := r.pairs
	r.pairs = append(r.pairs, timePair{a: a, b: b, at: at})
	for _, p := range earlier {
		signA, signB := cmp.Compare(a, p.a), cmp.Compare(b, p.b)
		// Two lists have two clocks, which may both be ahead. So two times from one batch have
		// no order, and neither have the time of an entry in the history and that of its object.
		twoClocks := p.at.list != at.list && (p.at.request == at.request || isHistory(p.at.list) || isHistory(at.list))
		if signA != signB && !twoClocks {
			return relationText(signA, a-p.a, p.at), relationText(signB, b-p.b, p.at), false
		}
	}
	return "", "", true
}

// learnTime remembers a time that was computed from earlier answers and sent.
func (r *relations) learnTime(label string, a, b int64) {
	if !r.known[[2]int64{a, b}] {
		r.known[[2]int64{a, b}] = true
		r.pairs = append(r.pairs, timePair{a: a, b: b, at: place{request: label, field: "(sent)"}})
	}
}

func relationText(sign int, by int64, at place) string {
	word := [...]string{"before", "equal to", "after"}[sign+1]
	return fmt.Sprintf("%s the time of request %s (%+d ms)", word, at, by)
}

// httpDate replaces a Last-Modified that has the time of the ETag. Any other date is returned
// unchanged.
func httpDate(date, etag string) string {
	ms, err := strconv.ParseInt(strings.Trim(etag, `"`), 10, 64)
	if err != nil {
		return date
	}
	if date == time.UnixMilli(ms).UTC().Format(http.TimeFormat) {
		return "‹instant of ETag›"
	}
	return date
}

// pageURL sorts the parameters of a Next-Page, because their order has no meaning.
func pageURL(text string) string {
	page, err := url.Parse(text)
	if err != nil {
		return text
	}
	params := strings.Split(strings.ReplaceAll(page.RawQuery, "%22", `"`), "&") // so that a time after it is recognised
	sort.Strings(params)
	page.RawQuery = strings.Join(params, "&")
	return page.String()
}
