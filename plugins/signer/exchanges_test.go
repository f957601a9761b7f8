package signer

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"quinto/fsm/canon"
	"quinto/node/nodetest"
	_ "quinto/plugins/flush"
)

// deviation is a row of testdata/deviations.json, the table of deliberate differences.
type deviation struct {
	Why, Exchanges string
	// Ours has pairs of a path (see withValue) and what we answer there. A time or UUID in it is mapped like
	// a recorded one. A text that starts with ^ is a pattern, for a value that the original does not have.
	Ours [][2]json.RawMessage
}

// replay is a node that gets the recorded requests. Exchanges are named by file and index, from 0.
type replay struct {
	site
	rows map[string][][2]json.RawMessage // of the deviations, by exchange
	live map[string]string               // our time, id or signature for each recorded one
	last map[string][2]string            // the recorded time and ours, as last seen in a field of a URL
}

func TestExchangesAreThoseOfTheOriginal(t *testing.T) {
	var table []deviation
	if err := json.Unmarshal(vector(t, "deviations"), &table); err != nil {
		t.Fatal(err)
	}
	rows := map[string][][2]json.RawMessage{}
	for _, d := range table {
		for name := range strings.FieldsSeq(d.Exchanges) {
			file, index, _ := strings.Cut(name, "/")
			if i, err := strconv.Atoi(index); err != nil || i >= member(vector(t, file), "exchanges").Len() || d.Why == "" {
				t.Errorf("%s: a deviation needs an exchange and a reason", name)
			}
			rows[name] = append(rows[name], d.Ours...)
		}
	}
	for _, session := range []string{"hello", "workflow", "errors", "batch", "changes", "notifications", "attachments heartbeat"} {
		t.Run(session, func(t *testing.T) {
			r := replay{site{T: t, key: filepath.Join(t.TempDir(), "key.pem")}, rows, map[string]string{}, map[string][2]string{}}
			os.WriteFile(r.key, []byte(text(vector(t, "signature"), "private_key")), 0o600)
			r.restart("0")
			for file := range strings.FieldsSeq(session) {
				for i, e := range slices.Collect(member(vector(t, file), "exchanges").Elements) {
					name := fmt.Sprint(file, "/", i)
					r.prepare(name)
					r.check(name, member(e, "request"), member(e, "response"))
				}
			}
		})
	}
}

func (r *replay) restart(debounce string) {
	if r.Cluster != nil {
		r.Stop(0)
	}
	ini, _ := os.ReadFile("testdata/exchanges.ini")
	r.Cluster = nodetest.Start(r.T, nodetest.INI(string(ini)), nodetest.Dir(filepath.Dir(r.key)),
		nodetest.Setting("push_broadcast_min_debounce_interval_seconds", debounce))
}

// prepare does what the recorder did before an exchange without writing it down.
func (r *replay) prepare(name string) {
	users := member(vector(r.T, "workflow"), "users")
	ids := strings.NewReplacer("ED", string(member(users, "ed")), "REV", string(member(users, "rev")))
	do := func(user, method, path, body string) {
		r.has(r.send(name, fmt.Appendf(nil, `{"user":%q,"method":%q,"path":"/%s","body":%s}`, user, method, path, ids.Replace(body))), `"status":20`)
	}
	in := func(names string) bool { return slices.Contains(strings.Fields(names), name) }
	if in("batch/0 changes/3 notifications/0 attachments/0") {
		do("adm", "PUT", workspace, `{"permissions":{"write":[ED,REV]}}`)
		do("adm", "PUT", src, `{}`)
	}
	if in("batch/0 changes/3 notifications/0 attachments/0 errors/6") {
		do("adm", "PATCH", workspace+"/groups/c-editors", `{"data":{"members":[ED]}}`)
		do("adm", "PATCH", workspace+"/groups/c-reviewers", `{"data":{"members":[ED,REV]}}`)
	}
	if id := map[string]string{"errors/5": "a", "changes/3": "a", "changes/53": "b", "changes/54": "c"}[name]; id != "" {
		do("ed", "PUT", src+"/records/"+id, `{"data":{"i":1}}`)
	}
	if in("changes/3 changes/53 changes/54 attachments/14") {
		do("ed", "PATCH", src, `{"data":{"status":"to-review"}}`)
		do("rev", "PATCH", src, `{"data":{"status":"to-sign"}}`)
	}
	switch name {
	case "errors/26":
		do("adm", "PATCH", workspace, `{"permissions":{"collection:create":["basicauth:x"]}}`)
	case "changes/25": // it asks for what is newer than a millisecond before the last change
		at, _ := strconv.ParseInt(r.live["1797608648743"], 10, 64)
		r.live["1797608648742"] = fmt.Sprint(at - 1)
	case "changes/54": // the recorder was faster than the interval, which a busy machine cannot promise
		r.restart("3600")
	case "changes/55":
		r.restart("0")
	case "heartbeat/0":
		os.Rename(r.key, r.key+".gone")
	case "heartbeat/4":
		os.Rename(r.key+".gone", r.key)
	}
}

// send returns our answer in the form of a recorded one.
func (r *replay) send(name string, q canon.Value) canon.Value {
	// Several writes of one request run ahead of the clock. It has to pass them, but longer does no harm.
	time.Sleep(10 * time.Millisecond)
	q = canon.Value(varying.ReplaceAllStringFunc(string(q), func(s string) string { return cmp.Or(r.live[s], s) }))
	body, _ := q.Get("body")
	kind := "application/json"
	if form, ok := q.Get("multipart"); ok { // contents were not recorded: these fit the hashes and errors
		contents := map[string]string{"attachments/2 attachment": "<svg>2</svg>", "attachments/2 data": `{"title":"x"}`, "attachments/9 data": "{"}
		for field, v := range form.Each {
			body = fmt.Appendf(body, "--b\r\nContent-Disposition: form-data; name=%q", field)
			if file := slices.Collect(v.Elements); !canon.Falsy(file[0]) {
				body = fmt.Appendf(body, "; filename=%s\r\nContent-Type: %s", file[0], canon.PythonStr(file[1]))
			}
			body = fmt.Appendf(body, "\r\n\r\n%s\r\n", cmp.Or(contents[name+" "+field], "<svg/>"))
		}
		body, kind = append(body, "--b--\r\n"...), "multipart/form-data; boundary=b"
	}
	req, _ := http.NewRequestWithContext(r.Context(), text(q, "method"), r.Nodes[0].URL()+text(q, "path")[1:], strings.NewReader(string(body)))
	req.Header = http.Header{"Content-Type": {kind}, "Accept": {"*/*"}} // as Python's requests sends
	for key, v := range member(q, "headers").Each {
		req.Header.Set(key, canon.PythonStr(v))
	}
	transport, sent := http.DefaultTransport, time.Now().Unix() // a client would follow redirects
	if user := text(q, "user"); user != "" {
		transport = r.Nodes[0].Client(cmp.Or(text(member(vector(r.T, "workflow"), "users"), user), "basicauth:"+user)).Transport
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		r.Fatal(name, err)
	}
	defer resp.Body.Close()
	raw, _ := io.ReadAll(resp.Body)
	if body, err = canon.Canonical([]byte(cmp.Or(string(raw), "null")), canon.Limits{}); err != nil {
		body = canon.AppendString(nil, string(raw))
	}
	headers := canon.Value("{}") // those that the recorder kept
	for key := range strings.FieldsSeq("Cache-Control Content-Type ETag Expires Last-Modified Location Next-Page WWW-Authenticate") {
		if v := resp.Header.Get(key); v != "" {
			headers = withText(headers, key, v)
		}
	}
	if expires := text(headers, "Expires"); expires != "" {
		at, _ := http.ParseTime(expires)
		age, _ := strconv.ParseInt(strings.TrimPrefix(text(headers, "Cache-Control"), "max-age="), 10, 64)
		if from := at.Unix() - age; from < sent || from > time.Now().Unix() {
			r.Errorf("%s: Expires is not max-age after the request: %s", name, headers)
		}
	}
	return fmt.Appendf(nil, `{"status":%d,"headers":%s,"body":%s}`, resp.StatusCode, headers, body)
}

func (r *replay) check(name string, q, recorded canon.Value) {
	got := r.send(name, q)
	url, _, _ := strings.Cut(text(q, "path")[1:], "?")
	for _, field := range []string{"data", "metadata"} {
		if signature, ok := got.GetPath("body", field, "signature"); ok { // the answer itself may lack records
			all := r.do(200, "", "GET", strings.TrimSuffix(url, "/changeset")+"/changeset?_expected=0", "")
			if !verifies(r.T, payloadOf(member(all, "changes"), member(all, "timestamp")), signature) {
				r.Errorf("%s: the signature does not verify", name)
			}
		}
	}
	// The HEAD of a changeset has no timestamp for its date, so it has to repeat the date of the last GET.
	if theirs := member(recorded, "headers"); text(q, "method") == "HEAD" && text(theirs, "ETag") == "" {
		recorded = canon.Set(recorded, "headers", withText(theirs, "Last-Modified", r.live[url+text(theirs, "Last-Modified")]))
	} else {
		r.live[url+text(theirs, "Last-Modified")] = text(member(got, "headers"), "Last-Modified")
	}
	rows := r.rows[name]
	for i, d := range rows {
		trial := replay{r.site, nil, maps.Clone(r.live), maps.Clone(r.last)}
		if trial.compare(url, recorded, got, slices.Concat(rows[:i], rows[i+1:])) == nil {
			r.Errorf("%s: %s no longer differs: remove it from deviations.json", name, d[0])
		}
	}
	for _, problem := range r.compare(url, recorded, got, rows) {
		r.Errorf("%s: %s", name, problem)
	}
}

var (
	moment = regexp.MustCompile(`\b[12]\d{12}\b|\d{4}-\d\d-\d\dT[\d:]{8}\.\d{6}\+00:00`)
	// varying also finds random UUIDs and signatures. The ids in monitor/changes are hashes, so they must be equal.
	varying = regexp.MustCompile(moment.String() + `|\w{8}-\w{4}-4\w{3}-[89ab]\w{3}-\w{12}|"[\w-]{128}"`)
)

// compare pairs each varying value with ours when it first appears, and insists on that from then on.
func (r *replay) compare(url string, recorded, answer canon.Value, rows [][2]json.RawMessage) (problems []string) {
	for _, d := range rows {
		recorded = withValue(recorded, strings.Split(canon.PythonStr(canon.Value(d[0])), "."), canon.Value(d[1]))
	}
	want, got := leavesOf("", recorded), leavesOf("", answer)
	paths := maps.Clone(want)
	maps.Copy(paths, got)
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		if p, _ := strconv.Unquote(want[path]); strings.HasPrefix(p, "^") && len(rows) > 0 && regexp.MustCompile(p).MatchString(got[path]) {
			continue
		}
		mapped := varying.ReplaceAllStringFunc(want[path], func(theirs string) string {
			if ours := varying.FindString(got[path]); r.live[theirs] == "" && len(ours) == len(theirs) {
				r.live[theirs] = ours
			}
			return cmp.Or(r.live[theirs], theirs)
		})
		if mapped != got[path] {
			problems = append(problems, fmt.Sprintf("%s is %s, want %s", path, cmp.Or(got[path], "absent"), cmp.Or(mapped, "none")))
		} else if theirs := moment.FindString(want[path]); theirs != "" { // or a time that never moves would pass
			if last := r.last[url+path]; cmp.Compare(theirs, last[0]) != cmp.Compare(r.live[theirs], last[1]) {
				problems = append(problems, fmt.Sprintf("%s went from %s to %s, but theirs from %s to %s", path, last[1], r.live[theirs], last[0], theirs))
			}
			r.last[url+path] = [2]string{theirs, r.live[theirs]}
		}
	}
	return problems
}

// leavesOf returns all values in an answer by their paths.
func leavesOf(path string, v canon.Value) map[string]string {
	all, children := map[string]string{}, v.Members()
	for key, child := range children {
		maps.Copy(all, leavesOf(path+"."+key, child))
	}
	elements := slices.Collect(v.Elements)
	if strings.Contains(path, ".permissions.") { // Python's sets have no order
		slices.SortFunc(elements, canon.Compare)
	}
	for i, e := range elements {
		maps.Copy(all, leavesOf(fmt.Sprint(path, ".", i), e))
	}
	switch {
	case strings.HasSuffix(path, ".Access-Control-Expose-Headers"): // a set too
		all[path] = fmt.Sprint(slices.Sorted(strings.SplitSeq(canon.PythonStr(v), ", ")))
	case path == ".headers.Expires": // send has checked it
		all[path] = "max-age after the request"
	case len(all) == 0:
		all[path] = string(v)
	}
	// Whole seconds cannot be mapped, so Last-Modified has to be the date of a time that is.
	at, _ := strconv.ParseInt(moment.FindString(cmp.Or(all[path+".headers.ETag"], all[path+".body.metadata.last_modified"], all[path+".body.timestamp"])), 10, 64)
	if key := path + ".headers.Last-Modified"; all[key] == strconv.Quote(time.UnixMilli(at).UTC().Format(http.TimeFormat)) {
		all[key] = "the date of the answer's timestamp"
	}
	return all
}

// withValue replaces what is at path. No value removes it, and an index like +2 inserts.
func withValue(v canon.Value, path []string, value canon.Value) canon.Value {
	if len(path) == 0 {
		return value
	}
	i, err := strconv.Atoi(path[0])
	if err != nil {
		if value = withValue(member(v, path[0]), path[1:], value); len(value) == 0 {
			return canon.Delete(v, path[0])
		}
		return canon.Set(v, path[0], value)
	}
	var list canon.ArrayBuilder
	all := slices.Collect(v.Elements)
	if path[0][0] == '+' {
		all = slices.Insert(all, i, nil)
	}
	all[i] = withValue(all[i], path[1:], value)
	for _, e := range slices.DeleteFunc(all, func(e canon.Value) bool { return len(e) == 0 }) {
		list.Add(e)
	}
	return list.Value()
}
