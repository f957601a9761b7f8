package main

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// What a recording has instead of the ports and the folder of one run.
const (
	recordedKinto    = "http://kinto.invalid"
	recordedProvider = "http://provider.invalid"
	recordedFolder   = "."
)

// movedWindow is how far from its scenario's start a time may be to follow from that start.
// Scenarios go up to 25 hours ahead. Other times are constants.
const movedWindow = 48 * time.Hour

var (
	pinnedKinto = regexp.MustCompile(`(?m)^kinto(?:\[.*\])?==(\S+)`)
	headerDate  = regexp.MustCompile(`\w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d GMT`)
	expiresPart = regexp.MustCompile(`"Expires":"[^"]*"`) // of an answer inside a batch
)

// worthHashing are the scenarios that are recorded although they hash passwords.
var worthHashing = []string{
	"accounts: an account owns what it makes",
	"accounts: a wrong password is nobody without another policy",
	"accounts: PATCH of the password",
}

// recording is what Kinto answered to one scenario.
type recording struct {
	digest  string    // of what was asked
	vars    variables // names and start of the scenario
	answers []Answer
}

// hashesPasswords reports whether a scenario makes a server run bcrypt, which takes a quarter of
// a second each time. Together they would take longer than all others, so few are recorded.
func (sc *Scenario) hashesPasswords() bool {
	return strings.Contains(sc.Settings, "kinto.plugins.accounts") && slices.ContainsFunc(sc.Requests, func(r *Request) bool {
		return r.User != "" || strings.Contains(string(r.Body), "password") && r.Status != http.StatusBadRequest
	})
}

// digest changes with everything that Kinto's recorded answers depend on.
func (sc *Scenario) digest(version string) string {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %q", version, iniText(sc.Settings, ""), versionFile)
	if sc.Alone {
		fmt.Fprint(h, "alone")
	}
	for _, r := range sc.Requests {
		fmt.Fprintf(h, "%q %q %q %q %q %q", r.Method, r.Target, r.User, r.Header, r.Body, r.Only)
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:6])
}

// recordings are the scenarios that are recorded, or should be.
type recordings struct {
	dir, version string
	scenarios    []*Scenario
	stale        []*Scenario // those without a recording of their present form
}

// loadRecordings gives each scenario its recording. The files have the form of scenario files,
// with the headers and the body of the answer below each request line.
func loadRecordings(o options, all []*Scenario) (*recordings, error) {
	pins, err := os.ReadFile(filepath.Join(o.root, "scripts", "tools", "requirements.in"))
	pin := pinnedKinto.FindSubmatch(pins)
	if pin == nil {
		return nil, errors.Join(errors.New("requirements.in names no version of Kinto"), err)
	}
	rs := &recordings{dir: filepath.Join(o.scenarios, "..", "recorded"), version: string(pin[1])}
	files, err := filepath.Glob(filepath.Join(rs.dir, "*.txt"))
	if err != nil {
		return nil, err
	}
	var script Script
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err = errors.Join(err, script.parse(file, text)); err != nil {
			return nil, err
		}
	}
	for _, sc := range all {
		if sc.Backend == "postgresql" || sc.hashesPasswords() && !slices.Contains(worthHashing, sc.Name) {
			continue
		}
		rs.scenarios = append(rs.scenarios, sc)
		i := slices.IndexFunc(script.Scenarios, func(old *Scenario) bool { return old.Name == sc.Name })
		if i < 0 || !sc.adopt(script.Scenarios[i], rs.version) {
			rs.stale = append(rs.stale, sc)
		}
	}
	return rs, nil
}

// adopt takes the answers of a block of a recorded file, unless they answer other requests.
func (sc *Scenario) adopt(block *Scenario, version string) bool {
	rec := block.recorded
	if rec == nil || rec.digest != sc.digest(version) || len(block.Requests) != len(sc.Requests) {
		return false
	}
	header := http.Header{}
	for _, r := range block.Requests {
		header = header.Clone()
		for _, h := range r.Header {
			if header.Set(h[0], h[1]); h[1] == "-" {
				header.Del(h[0])
			}
		}
		rec.answers = append(rec.answers, Answer{Status: r.Status, Header: header, Body: r.Body})
	}
	sc.recorded = rec
	return true
}

// record runs the scenarios that have no recording, and writes all files again. The other
// scenarios keep their answers, so that the files only change where the scenarios did.
func record(ctx context.Context, o options, all []*Scenario, deviations []*Deviation) (int, error) {
	rs, err := loadRecordings(o, all)
	if err != nil {
		return 2, err
	}
	installed, err := filepath.Glob(filepath.Join(o.venv, "lib", "*", "site-packages", "kinto-"+rs.version+".dist-info"))
	if len(installed) == 0 {
		return 2, errors.Join(fmt.Errorf("%s does not have Kinto %s", o.venv, rs.version), err)
	}
	outcomes, err := runAll(ctx, o, rs.stale, deviations)
	if err != nil {
		return 2, err
	}
	files := map[string][]byte{}
	for _, sc := range rs.scenarios {
		if files[sc.File] == nil {
			files[sc.File] = fmt.Appendf(nil, "# Answers of Kinto %s, written by --record. See ../rules.md.\n", rs.version)
		}
		files[sc.File] = sc.appendRecording(files[sc.File], rs.version)
	}
	err = errors.Join(os.RemoveAll(rs.dir), os.Mkdir(rs.dir, 0o755))
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(rs.dir, name), text, 0o644))
	}
	if err != nil {
		return 2, err
	}
	return min(report(os.Stdout, outcomes, nil, o.verbose).unexplained, 1), nil
}

// keep makes a recording of Kinto's answers to one scenario. It leaves out what is never compared.
func (p *pair) keep(outcomes []Outcome) error {
	addresses := renaming(p.kinto.Base, recordedKinto, p.provider, recordedProvider, p.dir, recordedFolder)
	rec := &recording{vars: outcomes[0].vars}
	for _, o := range outcomes {
		a := o.Answers[0]
		if a.Err != nil && !errors.Is(a.Err, errNotInAnswer) { // what was never sent is not replayed
			return fmt.Errorf("scenario %q: %w", o.Scenario.Name, a.Err)
		}
		a = a.rewritten(addresses.Replace)
		expires := a.Header.Get("Expires") != "" || expiresPart.Match(a.Body)
		for name := range ignoredHeaders {
			if name != "Date" || !expires { // Expires counts from Date
				a.Header.Del(name)
			}
		}
		if tree, err := decodeJSON(a.Body); err == nil && o.Request.Only != nil {
			tree = only(tree, o.Request.Only)
			for _, key := range slices.Backward(o.Request.Only) {
				tree = map[string]any{key: tree}
			}
			if a.Body, err = json.Marshal(tree); err != nil {
				return err
			}
		}
		rec.answers = append(rec.answers, a)
	}
	outcomes[0].Scenario.recorded = rec
	return nil
}

// appendRecording appends the block of one scenario. An answer only lists the headers that
// differ from those of the answer before it.
func (sc *Scenario) appendRecording(text []byte, version string) []byte {
	rec := sc.recorded
	text = fmt.Appendf(text, "\nscenario %s\nrecorded: %s %s %d\n", sc.Name, sc.digest(version), rec.vars.suffix, rec.vars.now)
	var before map[string]string
	for i, a := range rec.answers {
		text = fmt.Appendf(text, "%s %s => %d\n", sc.Requests[i].Method, sc.Requests[i].Target, a.Status)
		header := flatHeader(a.Header)
		for _, name := range unionKeys(before, header) {
			old, was := before[name]
			if value, is := header[name]; !is {
				text = fmt.Appendf(text, "%s: -\n", name)
			} else if !was || value != old {
				text = fmt.Appendf(text, "%s: %s\n", name, value)
			}
		}
		before = header
		switch body := string(a.Body); {
		case body == "":
		case utf8.ValidString(body) && !strings.ContainsFunc(body, unicode.IsControl) && !strings.HasSuffix(body, " "):
			text = fmt.Appendf(text, "  %s\n", body)
		default:
			text = fmt.Appendf(text, "@base64 %s\n", base64.StdEncoding.EncodeToString(a.Body))
		}
	}
	return text
}

// again returns the variables for a run that starts now. The start moves by whole seconds, so
// that each Last-Modified stays the instant of its ETag.
func (rec *recording) again() variables {
	by := time.Since(time.UnixMilli(rec.vars.now)).Truncate(time.Second)
	return variables{suffix: rec.vars.suffix, now: rec.vars.now + by.Milliseconds()}
}

// answer returns what Kinto would have answered to request i, had the scenario started at
// vars.now with this OpenID provider.
func (rec *recording) answer(i int, vars variables, provider string) Answer {
	a := rec.answers[i].rewritten(renaming(recordedProvider, provider).Replace)
	start := time.UnixMilli(rec.vars.now)
	by := time.UnixMilli(vars.now).Sub(start)
	if date, err := http.ParseTime(a.Header.Get("Date")); err == nil {
		// Expires counts from the request, however long the scenario has taken until then.
		late := func(text string) string { return moved(text, date, time.Since(date)-by) }
		a.Body = []byte(expiresPart.ReplaceAllStringFunc(string(a.Body), late))
		if expires := a.Header.Get("Expires"); expires != "" {
			a.Header.Set("Expires", late(expires))
		}
	}
	return a.rewritten(func(text string) string { return moved(text, start, by) })
}

// lead returns how far the times in an answer are ahead of the clock. A request that writes n
// objects takes a list up to n milliseconds ahead. A running Kinto is so slow that this is over
// before the next request; beside a recording, the runner waits.
func lead(a Answer) time.Duration {
	var most time.Duration
	for _, digits := range millis.FindAllString(string(a.Body), -1) {
		ms, _ := strconv.ParseInt(digits, 10, 64)                         // cannot fail, because of the pattern
		if ahead := time.Until(time.UnixMilli(ms)); ahead < time.Second { // more was chosen by the scenario
			most = max(most, ahead)
		}
	}
	return most
}

// moved adds by to the times near start in a text, both milliseconds and dates of HTTP.
func moved(text string, start time.Time, by time.Duration) string {
	text = millis.ReplaceAllStringFunc(text, func(digits string) string {
		ms, err := strconv.ParseInt(digits, 10, 64)
		if err != nil || time.UnixMilli(ms).Sub(start).Abs() > movedWindow {
			return digits
		}
		return strconv.FormatInt(ms+by.Milliseconds(), 10)
	})
	return headerDate.ReplaceAllStringFunc(text, func(date string) string {
		at, err := http.ParseTime(date)
		if err != nil || at.Sub(start).Abs() > movedWindow {
			return date
		}
		return at.Add(by).UTC().Format(http.TimeFormat)
	})
}

// rewritten returns a copy of an answer, with change applied to each header and to the body.
func (a Answer) rewritten(change func(string) string) Answer {
	out := Answer{Status: a.Status, Header: http.Header{}, Body: []byte(change(string(a.Body)))}
	for name, value := range flatHeader(a.Header) {
		out.Header.Set(name, change(value))
	}
	return out
}

// renaming replaces addresses, also inside a query. It takes pairs of an old and a new one.
func renaming(pairs ...string) *strings.Replacer {
	var all []string
	for pair := range slices.Chunk(pairs, 2) {
		if pair[0] != "" {
			all = append(all, pair[0], pair[1], url.QueryEscape(pair[0]), url.QueryEscape(pair[1]))
		}
	}
	return strings.NewReplacer(all...)
}
