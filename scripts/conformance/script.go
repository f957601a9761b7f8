package main

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// Limits of a script, so that a mistake in a text file cannot cause an endless run.
const (
	maxScenarios           = 2000
	maxRequestsPerScenario = 200
)

// Script is the content of the scenario files.
type Script struct {
	Scenarios []*Scenario
	setups    map[string]*Scenario
}

// Scenario is a named sequence of requests with its own buckets and users.
type Scenario struct {
	Name      string
	File      string
	Line      int
	Rows      []string // ids in rows.txt that the scenario covers
	Setups    []string // names of the setups, whose requests come first
	Settings  string   // "key=value key=value" that both servers need, sorted; "" is the common server
	Backend   string   // "memory" or "postgresql" if it only makes sense with that backend
	Generated bool     // made by the generator: it ends at its first difference, and rules recognise intentional ones
	Alone     bool     // nothing else may run at the same time, because it reads data that all scenarios share
	Requests  []*Request

	recorded *recording // if set, it answers instead of Kinto
}

// Request is one request of a scenario, and how to compare its answers.
type Request struct {
	Label  string // "1", "2"…; requests of setups are "s1", "s2"…
	File   string
	Line   int
	Settle int // additional pause after it, in milliseconds
	Method string
	Target string // path under /v1, "root:/path" outside it, or a placeholder for a whole URL
	User   string // "" is anonymous
	Header [][2]string
	Body   []byte // nil: no body is sent
	Status int    // the status that Kinto must answer; 0: any
	OnPG   int    // the same on PostgreSQL, if it differs there
	Raw    bool   // also compare the escapes in the body's strings
	// Extra lists additional keys that the target may have at the top of the body. Additional
	// booleans are also allowed.
	Extra []string
	IsExt bool
	// Typed fields are only compared by JSON type, and Any fields only by presence.
	Typed []string
	Any   []string
	// Words means that the text after "Invalid JSON: " is not compared, because it depends on
	// the JSON parser.
	Words bool
	// Unordered means that the lists in the body are sets. Only has the keys that lead to the
	// part of the body to compare.
	Unordered bool
	Only      []string
	// Metrics means that the body is a Prometheus text. The series of these metrics are compared
	// by name and labels.
	Metrics []string
}

var (
	requestLine = regexp.MustCompile(`^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS|TRACE) (\S+)((?: \S+)*)$`)
	headerLine  = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9-]*): ?(.*)$`)
)

// measures reports whether the scenario compares a server's counters.
func (sc *Scenario) measures() bool {
	return slices.ContainsFunc(sc.Requests, func(r *Request) bool { return r.Metrics != nil && !slices.Equal(r.Metrics, []string{"none"}) })
}

// LoadScript reads all *.txt files in dir, sorted by name. Errors name the file and the line.
func LoadScript(dir string) (*Script, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("no scenario files in %s", dir)
	}
	s := &Script{setups: map[string]*Scenario{}}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if err := s.parse(filepath.Base(file), text); err != nil {
			return nil, err
		}
	}
	return s, s.finish()
}

// parser has the current position in one file.
type parser struct {
	script *Script
	file   string
	line   int
	block  *Scenario
	req    *Request
}

func (p *parser) errorf(format string, args ...any) error {
	return fmt.Errorf("%s:%d: %s", p.file, p.line, fmt.Sprintf(format, args...))
}

// parse adds the scenarios and setups of one file.
func (s *Script) parse(file string, text []byte) error {
	p := &parser{script: s, file: file}
	lines := bufio.NewScanner(bytes.NewReader(text))
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		p.line++
		if err := p.parseLine(strings.TrimRight(lines.Text(), " \t\r")); err != nil {
			return err
		}
	}
	return lines.Err()
}

func (p *parser) parseLine(line string) error {
	switch {
	case line == "":
		p.req = nil
		return nil
	case strings.HasPrefix(line, "#"):
		return nil
	case strings.HasPrefix(line, "  "):
		if p.req == nil {
			return p.errorf("a body without a request")
		}
		p.req.Body = append(p.req.Body, strings.TrimPrefix(line, "  ")...)
		return nil
	case strings.HasPrefix(line, "scenario "), strings.HasPrefix(line, "setup "):
		return p.startBlock(line)
	case p.block == nil:
		return p.errorf("expected `scenario NAME` or `setup NAME`, got %q", line)
	}
	if m := requestLine.FindStringSubmatch(line); m != nil {
		return p.startRequest(m)
	}
	if p.req == nil {
		return p.parseMeta(line)
	}
	if part, ok := strings.CutPrefix(line, "@part "); ok {
		p.req.addPart(part)
		return nil
	}
	if p.req.Body != nil {
		return p.errorf("%q after a body: headers and directives come before it", line)
	}
	if strings.HasPrefix(line, "@") {
		return p.parseDirective(strings.Fields(line[1:]))
	}
	m := headerLine.FindStringSubmatch(line)
	if m == nil {
		return p.errorf("%q is not a header, a directive or a request", line)
	}
	p.req.Header = append(p.req.Header, [2]string{m[1], m[2]})
	return nil
}

// addPart adds a part to a body that is a form: "NAME[;FILENAME[;TYPE]] = CONTENT".
func (r *Request) addPart(line string) {
	const end = "--boundary--\r\n"
	if r.Body == nil {
		r.Header = append(r.Header, [2]string{"Content-Type", "multipart/form-data; boundary=boundary"})
	}
	head, content, _ := strings.Cut(line, " =")
	formats := []string{"--boundary\r\nContent-Disposition: form-data; name=%q", "; filename=%q", "\r\nContent-Type: %s"}
	r.Body = bytes.TrimSuffix(r.Body, []byte(end))
	for i, field := range strings.SplitN(head, ";", len(formats)) {
		r.Body = fmt.Appendf(r.Body, formats[i], field)
	}
	r.Body = append(r.Body, "\r\n\r\n"+strings.TrimSpace(content)+"\r\n"+end...)
}

func (p *parser) startBlock(line string) error {
	kind, name, _ := strings.Cut(line, " ")
	name = strings.TrimSpace(name)
	p.req = nil
	p.block = &Scenario{Name: name, File: p.file, Line: p.line}
	if kind == "setup" {
		if _, twice := p.script.setups[name]; twice {
			return p.errorf("setup %q is defined twice", name)
		}
		p.script.setups[name] = p.block
		return nil
	}
	for _, other := range p.script.Scenarios {
		if other.Name == name {
			return p.errorf("scenario %q is already at %s:%d", name, other.File, other.Line)
		}
	}
	if len(p.script.Scenarios) == maxScenarios {
		return p.errorf("more than %d scenarios", maxScenarios)
	}
	p.script.Scenarios = append(p.script.Scenarios, p.block)
	return nil
}

func (p *parser) parseMeta(line string) error {
	if len(p.block.Requests) > 0 {
		return p.errorf("%q: expected a request", line)
	}
	key, value, _ := strings.Cut(line, ":")
	words := strings.Fields(value)
	switch key {
	case "rows":
		p.block.Rows = append(p.block.Rows, words...)
	case "setup":
		p.block.Setups = append(p.block.Setups, words...)
	case "settings":
		sort.Strings(words)
		p.block.Settings = strings.Join(words, " ")
	case "backend":
		if p.block.Backend = strings.TrimSpace(value); p.block.Backend != "memory" && p.block.Backend != "postgresql" {
			return p.errorf("backend must be memory or postgresql, not %q", value)
		}
	case "recorded":
		rec := &recording{}
		if _, err := fmt.Sscan(value, &rec.digest, &rec.vars.suffix, &rec.vars.now); err != nil {
			return p.errorf("recorded takes a digest, a suffix and a time: %v", err)
		}
		p.block.recorded = rec
	case "alone":
		p.block.Alone = true
	default:
		return p.errorf("unknown line %q", line)
	}
	return nil
}

func (p *parser) startRequest(m []string) error {
	if len(p.block.Requests) == maxRequestsPerScenario {
		return p.errorf("more than %d requests", maxRequestsPerScenario)
	}
	r := &Request{File: p.file, Line: p.line, Method: m[1], Target: m[2], Label: strconv.Itoa(len(p.block.Requests) + 1)}
	words := strings.Fields(m[3])
	for i := 0; i < len(words); i++ {
		user, isUser := strings.CutPrefix(words[i], "user=")
		switch {
		case isUser:
			r.User = user
		case words[i] == "=>" && i+1 < len(words):
			i++
			if err := r.setStatus(words[i]); err != nil {
				return p.errorf("status %q must be one or two numbers", words[i])
			}
		default:
			return p.errorf("unknown word %q in a request line", words[i])
		}
	}
	if !strings.HasPrefix(r.Target, "/") && !strings.HasPrefix(r.Target, "root:/") && !strings.HasPrefix(r.Target, "{next:") {
		return p.errorf("target %q is not a path", r.Target)
	}
	p.req = r
	p.block.Requests = append(p.block.Requests, r)
	return nil
}

// setStatus parses "201", or "201/409", which are Kinto's statuses with its memory backend and
// with PostgreSQL.
func (r *Request) setStatus(word string) error {
	memory, pg, two := strings.Cut(word, "/")
	var err, errPG error
	r.Status, err = strconv.Atoi(memory)
	if two {
		r.OnPG, errPG = strconv.Atoi(pg)
	}
	return errors.Join(err, errPG)
}

// statusOn returns the status that Kinto must answer with this storage, or 0 if any is allowed.
func (r *Request) statusOn(backend string) int {
	if backend == "postgresql" && r.OnPG != 0 {
		return r.OnPG
	}
	return r.Status
}

func (p *parser) parseDirective(words []string) error {
	if len(words) == 0 {
		return p.errorf("an empty directive")
	}
	switch args := words[1:]; words[0] {
	case "raw":
		p.req.Raw = true
	case "words":
		p.req.Words = true
	case "unordered":
		p.req.Unordered = true
	case "only":
		p.req.Only = args
	case "metrics":
		p.req.Metrics = args
	case "extra":
		p.req.Extra, p.req.IsExt = args, true
	case "type":
		p.req.Typed = append(p.req.Typed, args...)
	case "any":
		p.req.Any = append(p.req.Any, args...)
	case "base64": // a body that is not text
		if len(args) != 1 {
			return p.errorf("@base64 takes one word")
		}
		body, err := base64.StdEncoding.DecodeString(args[0])
		if err != nil {
			return p.errorf("@base64: %v", err)
		}
		p.req.Body = body
	default:
		return p.errorf("unknown directive @%s", words[0])
	}
	return nil
}

// finish puts the requests of the setups before those of the scenarios, and checks all
// placeholders.
func (s *Script) finish() error {
	for _, sc := range s.Scenarios {
		if len(sc.Requests) == 0 {
			return fmt.Errorf("%s:%d: scenario %q has no request", sc.File, sc.Line, sc.Name)
		}
		if len(sc.Rows) == 0 {
			return fmt.Errorf("%s:%d: scenario %q names no row", sc.File, sc.Line, sc.Name)
		}
		var before []*Request
		for _, name := range sc.Setups {
			setup, ok := s.setups[name]
			if !ok {
				return fmt.Errorf("%s:%d: unknown setup %q", sc.File, sc.Line, name)
			}
			for _, r := range setup.Requests {
				copied := *r
				copied.Label = "s" + strconv.Itoa(len(before)+1)
				before = append(before, &copied)
			}
		}
		sc.Requests = append(before, sc.Requests...)
		if err := checkPlaceholders(sc); err != nil {
			return err
		}
	}
	return nil
}

// checkPlaceholders refuses unknown placeholders, and references to later requests.
func checkPlaceholders(sc *Scenario) error {
	var labels []string
	for _, r := range sc.Requests {
		for _, text := range r.texts() {
			for _, m := range placeholder.FindAllStringSubmatch(text, -1) {
				label, err := placeholderLabel(m)
				if err != nil {
					return fmt.Errorf("%s:%d: %s: %w", r.File, r.Line, m[0], err)
				}
				if label != "" && !slices.Contains(labels, label) {
					return fmt.Errorf("%s:%d: %s names request %s, which is not before this one", r.File, r.Line, m[0], label)
				}
			}
		}
		labels = append(labels, r.Label)
	}
	return nil
}

// texts returns all parts of the request that may contain placeholders.
func (r *Request) texts() []string {
	texts := []string{r.Target, string(r.Body)}
	for _, h := range r.Header {
		texts = append(texts, h[1])
	}
	return texts
}
