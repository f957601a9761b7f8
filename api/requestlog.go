package api

import (
	"cmp"
	"io"
	"maps"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"uuid"

	"quinto/api/auth/ticket"
	"quinto/api/config"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// RequestLog writes a line for each request and for each part of a batch, with the fields of
// Kinto's loggers request.summary and subrequest.summary. It never writes headers or bodies,
// because they have credentials and data.
type RequestLog struct {
	logging config.Logging
	project string // the field Logger of the JSON format
	host    string
	pid     int

	mu sync.Mutex
	w  io.Writer
}

// NewRequestLog returns the log that the settings ask for, or nil if they ask for none. It writes
// whole lines to w.
func NewRequestLog(c *config.Config, w io.Writer) *RequestLog {
	if !c.Logging.Requests && !c.Logging.Subrequests {
		return nil
	}
	host, _ := os.Hostname() // empty if it is not known
	return &RequestLog{logging: c.Logging, project: c.Project.Name, host: host, pid: os.Getpid(), w: w}
}

const (
	maxLoggedText = 2048 // of a field; clients choose most of them
	infoSeverity  = 6    // of syslog
)

// field is one field of a line.
type field struct {
	name   string
	text   string
	number int64
	kind   byte // 's': text, 'n': number, 'q': query string
}

// logRequest logs a request without the secrets that the route of a plugin has in its URL.
func (s *Server) logRequest(x *exchange, method, path string, parts []plan.Part) {
	below := strings.TrimPrefix(path, prefix)
	masked := s.options.Service.Endpoint(below).Masked
	path = strings.TrimSuffix(path, below) + cmp.Or(masked, below)
	for i := range parts {
		parts[i].Path = cmp.Or(s.options.Service.Endpoint(parts[i].Path).Masked, parts[i].Path)
	}
	s.options.RequestLog.write(x, method, path, masked != "", parts)
}

// write logs a request and the parts of a batch. ofPlugin says that path leads to a plugin's route.
func (l *RequestLog) write(x *exchange, method, path string, ofPlugin bool, parts []plan.Part) {
	now := x.begun.Add(x.took)
	var header protocol.Header
	var query string
	if x.request != nil {
		header, query = x.request.Header, loggedQuery(path, x.request.Query, ofPlugin)
	}
	shared := []field{{name: "agent", text: header["user-agent"]}, {name: "lang", text: header["accept-language"]}, {name: "rid", text: rid(header)},
		{name: "querystring", text: query, kind: 'q'}, {name: "trace_id", text: x.span.TraceID()}}
	if parts != nil {
		shared = append(shared, number("batch_size", len(parts)))
	}
	shared = slices.DeleteFunc(shared, func(f field) bool { return f.kind != 'n' && f.text == "" })
	var lines []byte
	if l.logging.Subrequests {
		for i := range parts {
			p := &parts[i]
			fields := append(withUser(slices.Clip(shared), p.UserID), field{name: "method", text: p.Method}, field{name: "path", text: loggedPath(prefix + p.Path)},
				number("code", p.Status), number("errno", p.Errno))
			lines = l.append(lines, "subrequest.summary", now, fields)
		}
	}
	if l.logging.Requests {
		fields := append(withUser(shared, x.answer.UserID), field{name: "method", text: method}, field{name: "path", text: loggedPath(path)},
			field{name: "time", text: now.Format("2006-01-02T15:04:05.000000")}, number("code", x.answer.Status),
			number("errno", errno(x.answer)), number("t", int(x.took.Milliseconds())))
		lines = l.append(lines, "request.summary", now, fields)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	_, _ = l.w.Write(lines) // a request must not fail because of the log
}

func withUser(fields []field, user string) []field {
	if policy, id, known := strings.Cut(user, ":"); known {
		fields = append(fields, field{name: "uid", text: id}, field{name: "authn_type", text: policy})
	}
	return fields
}

// loggedPath hides the key that confirms the address of an account.
func loggedPath(path string) string {
	const before = "/validate/"
	if at := strings.Index(path, before); at >= 0 && strings.HasPrefix(strings.TrimPrefix(path, prefix), string(plugins.Accounts)+"/") {
		return path[:at] + before + hiddenSecret
	}
	return path
}

// loggedQuery hides tickets, the signatures of links, and what completes a login by OpenID. If the
// request was refused, they are still valid.
func loggedQuery(path, query string, ofPlugin bool) string {
	login := strings.HasPrefix(strings.TrimPrefix(path, prefix), plugins.OpenIDPath)
	pairs := strings.Split(query[:min(len(query), maxLoggedText+1)], "&")
	for i, pair := range pairs {
		raw, _, _ := strings.Cut(pair, "=")
		name, _ := url.QueryUnescape(raw) // an invalid name is none of these
		if name == ticket.Param || name == protocol.SignatureParam || login && (name == "code" || name == "state") ||
			ofPlugin && plan.IsSecretParam(name) {
			pairs[i] = name + "=" + hiddenSecret
		}
	}
	return strings.Join(pairs, "&")
}

func number(name string, n int) field { return field{name: name, number: int64(n), kind: 'n'} }

// rid returns the id of a request: that of the client, or a new one.
func rid(h protocol.Header) string {
	if id := h["x-request-id"]; id != "" {
		return id
	}
	return uuid.NewV4().String()
}

func (l *RequestLog) append(b []byte, logger string, at time.Time, fields []field) []byte {
	for i := range fields {
		if len(fields[i].text) > maxLoggedText {
			fields[i].text = strings.ToValidUTF8(fields[i].text[:maxLoggedText], "")
		}
	}
	slices.SortFunc(fields, func(a, b field) int { return strings.Compare(a.name, b.name) })
	if l.logging.JSON {
		return l.appendJSON(b, logger, at, fields)
	}
	return appendText(b, fields)
}

// appendJSON appends a line in Mozilla's JSON format (MozLog 2.0).
func (l *RequestLog) appendJSON(b []byte, logger string, at time.Time, fields []field) []byte {
	b = strconv.AppendInt(append(b, `{"Timestamp": `...), at.UnixNano(), 10)
	b = canon.AppendString(append(b, `, "Type": `...), logger)
	b = canon.AppendString(append(b, `, "Logger": `...), l.project)
	b = canon.AppendString(append(b, `, "Hostname": `...), l.host)
	b = strconv.AppendInt(append(b, `, "EnvVersion": "2.0", "Severity": `...), infoSeverity, 10)
	b = strconv.AppendInt(append(b, `, "Pid": `...), int64(l.pid), 10)
	b = append(b, `, "Fields": {`...)
	for i, f := range fields {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = append(canon.AppendString(b, f.name), ": "...)
		switch f.kind {
		case 'n':
			b = strconv.AppendInt(b, f.number, 10)
		case 'q':
			b = appendQuery(b, f.text)
		default:
			b = canon.AppendString(b, f.text)
		}
	}
	if logger == "subrequest.summary" {
		b = append(b, `, "msg": "subrequest.summary"`...)
	}
	return append(b, "}}\n"...)
}

// appendQuery appends a query string as an object. If a name is repeated, its last value counts.
func appendQuery(b []byte, raw string) []byte {
	values, _ := url.ParseQuery(raw) // invalid pairs are ignored
	b = append(b, '{')
	for i, name := range slices.Sorted(maps.Keys(values)) {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = append(canon.AppendString(b, name), ": "...)
		b = canon.AppendString(b, values[name][len(values[name])-1])
	}
	return append(b, '}')
}

// appendText appends a line as Kinto's formatter for people writes it, without colours: "GET
// /v1/buckets?_limit=1" 200 (3 ms) agent=… uid=….
func appendText(b []byte, fields []field) []byte {
	text, numbers := map[string]string{}, map[string]string{"code": "?", "t": "?"}
	var rest []byte
	for _, f := range fields {
		switch f.name {
		case "method", "path", "querystring":
			text[f.name] = printable(f.text)
			continue
		case "code", "t":
			numbers[f.name] = strconv.FormatInt(f.number, 10)
			continue
		}
		rest = append(append(append(rest, ' '), f.name...), '=')
		if f.kind == 'n' {
			rest = strconv.AppendInt(rest, f.number, 10)
		} else {
			rest = append(rest, printable(f.text)...)
		}
	}
	b = append(append(b, '"'), text["method"]...)
	for range 5 - len(text["method"]) {
		b = append(b, ' ')
	}
	b = append(append(append(append(append(b, ' '), text["path"]...), '?'), text["querystring"]...), `" `...)
	b = append(append(append(append(b, numbers["code"]...), " ("...), numbers["t"]...), " ms)"...)
	return append(append(b, rest...), '\n')
}

// printable replaces control characters, so that a client cannot add lines to the log or send
// commands to a terminal.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return '\uFFFD'
		}
		return r
	}, s)
}
