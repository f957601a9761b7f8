package sheet

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"

	"quinto/fsm/canon"
)

// Separators are those that are recognised, in the order in which they are preferred: a comma is
// also part of numbers and sentences.
const Separators = "\t;,|"

// The part of a file in which to look for its separator.
const (
	sampledRows  = 50
	sampledBytes = 1 << 20
)

const byteOrderMark = "\uFEFF"

var (
	hint       = regexp.MustCompile(`^"?(?i:sep)=([\t;,|])"?(?:\r\n?|\n)`) // as Excel reads it
	quotedText = regexp.MustCompile(`"[^"]*"`)
	filledLine = regexp.MustCompile(`[^\r\n]+`)
	prose      = regexp.MustCompile(`^-?[\d.]+,\d+\W*$|[,;] `)
	lineEnds   = strings.NewReplacer("\r\n", "\n", "\r", "\n")
)

// Options say what is known about a file and its collection.
type Options struct {
	// Separator is one of Separators, and Decimal is "." or ",". Empty: it is recognised.
	Separator, Decimal string
	// Schema is that of the collection, or nil.
	Schema canon.Value
	// Stamped says that the server writes the time of the schema into the field "schema".
	Stamped bool
	// Stored has fields of stored records, and says of each whether all its values are texts.
	Stored map[string]bool
}

// serverFields returns the fields into which the server writes a time.
func (o Options) serverFields() []string {
	if o.Stamped {
		return []string{"last_modified", "schema"}
	}
	return []string{"last_modified"}
}

// Row is a record of a file, or why it cannot be read whole.
type Row struct {
	Line int         // where it begins, from 1
	ID   string      // empty: it has none
	Data canon.Value // without what the server sets
	Err  error
	// Warnings say what was read, but perhaps not as it was meant.
	Warnings []string

	cells    []string
	modified float64 // its last_modified in the file; 0: it has none
}

// Decode returns the text of a file. encoding is a name of the WHATWG Encoding Standard; empty: UTF-8
// or UTF-16. A byte order mark counts before it. The error names the first line that is no text in
// this encoding.
func Decode(file []byte, encoding string) (string, error) {
	name := cmp.Or(encoding, unicodeOf(file))
	for _, mark := range []string{byteOrderMark, "\xff\xfe", "\xfe\xff"} {
		if bytes.HasPrefix(file, []byte(mark)) {
			name = unicodeOf(file)
		}
	}
	known, err := htmlindex.Get(name)
	if err != nil {
		return "", fmt.Errorf("%q is not the name of an encoding, such as windows-1252", name)
	}
	text, err := known.NewDecoder().Bytes(file)
	if err != nil {
		return "", err
	}
	// The decoder replaces what it does not understand, but a file in Unicode can have that sign too.
	bad := bytes.IndexRune(text, utf8.RuneError)
	if again, _ := known.NewEncoder().Bytes(text); bytes.Equal(again, file) {
		bad = -1
	}
	switch {
	case bytes.IndexByte(text, 0) >= 0:
		return "", errors.New("it is not a text: in a spreadsheet, save it as CSV")
	case bad >= 0:
		return "", fmt.Errorf("line %d is not %s: name the encoding, such as --encoding windows-1252", 1+bytes.Count(text[:bad], []byte("\n")), name)
	}
	return strings.TrimLeft(string(text), byteOrderMark), nil
}

// unicodeOf returns the encoding by the byte order mark, or by the zero in the first letter of UTF-16.
func unicodeOf(b []byte) string {
	switch {
	case len(b) < 2:
	case b[0] == 0xff && b[1] == 0xfe, b[0] != 0 && b[1] == 0:
		return "utf-16le"
	case b[0] == 0xfe && b[1] == 0xff, b[0] == 0 && b[1] != 0:
		return "utf-16be"
	}
	return "utf-8"
}

// ReadLines reads one JSON object from each line that is not empty.
func ReadLines(text string, o Options) (all []Row) {
	if list := listIn(text); list != "" {
		return []Row{{Line: 1, Err: fmt.Errorf("this is one list, not a record in each line: convert it with jq -c '%s[]'", list)}}
	}
	for i, line := range strings.Split(lineEnds.Replace(text), "\n") {
		if strings.TrimSpace(line) == "" {
			continue
		}
		row := Row{Line: i + 1}
		if row.Data, row.Err = parseWhole(line); row.Err == nil {
			row.Err = row.finish(o)
		}
		all = append(all, row)
	}
	return all
}

// listIn returns where a text has a list of records, as an array or as an answer of the API, in the
// notation of jq.
func listIn(text string) string {
	var answer map[string][]map[string]json.RawMessage
	switch text = strings.TrimSpace(text); {
	case strings.HasPrefix(text, "[") && json.Valid([]byte(text)):
		return "."
	case json.Unmarshal([]byte(text), &answer) == nil && len(answer) == 1 && answer["data"] != nil:
		return ".data"
	}
	return ""
}

// finish takes the id, and what the server sets, out of the data.
func (r *Row) finish(o Options) error {
	if !isObject(r.Data) {
		return errors.New("this is not a record")
	}
	modified, _ := r.Data.Get("last_modified")
	r.modified, _ = strconv.ParseFloat(string(modified), 64) // there may be none
	for _, name := range o.serverFields() {
		if v, there := r.Data.Get(name); there && !isTime(v) {
			return fmt.Errorf("the server sets %q: rename it in the file", name)
		}
		r.Data = canon.Delete(r.Data, name)
	}
	if id, there := r.Data.Get("id"); isNumber(id) {
		r.ID = string(id)
	} else if text, ok := id.String(); ok {
		r.ID = text
	} else if there && string(id) != "null" {
		return errWrongID
	}
	r.Data = canon.Delete(r.Data, "id")
	return nil
}

// isTime reports whether the server can have written v. A date such as 20240101, or a time in seconds,
// is the user's own.
func isTime(v canon.Value) bool {
	n, err := strconv.ParseFloat(string(v), 64)
	return err == nil && (n < 1e7 || n >= 1e11)
}

// rows returns the rows that are not empty, at most limit of them unless that is 0.
func rows(text, separator string, limit int) (all []Row) {
	// Unlike spreadsheets, encoding/csv takes no single CR as a line end and no quote inside a bare
	// cell. It also drops the last CR before each LF, even between quotes. A token is a whole cell,
	// so that text behind a closing quote stays an error.
	tokens := regexp.MustCompile(`(?:"[^"]*(?:""[^"]*)*"|[^"\r\n` + separator + `])[^\r\n` + separator + `]*|\r\n?`)
	reader := csv.NewReader(strings.NewReader(tokens.ReplaceAllStringFunc(text, func(token string) string {
		switch {
		case token[0] == '\r':
			return "\n"
		case token[0] == '"':
			return strings.ReplaceAll(token, "\r\n", "\r\r\n")
		case strings.Contains(token, `"`):
			return quoted(token)
		}
		return token
	})))
	reader.Comma, reader.FieldsPerRecord = rune(separator[0]), -1
	for limit == 0 || len(all) < limit {
		cells, err := reader.Read()
		var broken *csv.ParseError
		switch {
		case errors.Is(err, io.EOF):
			return all
		case errors.As(err, &broken):
			all = append(all, Row{Line: broken.StartLine, Err: errors.New("a quote is not closed, or text follows it")})
		case filled(cells):
			line, _ := reader.FieldPos(0)
			all = append(all, Row{Line: line, cells: cells})
		}
	}
	return all
}

func filled(cells []string) bool {
	return slices.ContainsFunc(cells, func(cell string) bool { return strings.TrimSpace(cell) != "" })
}

// separatorOf returns the one of the separators in the first row that leaves fewest rows with
// another length. If that row has none, it may be a title: then those count that most other rows have,
// outside numbers and sentences.
func separatorOf(text string) (best string) {
	text = text[:min(len(text), sampledBytes)]
	lines := filledLine.FindAllString(quotedText.ReplaceAllString(text, "_"), 1+sampledRows)
	seen := separatorsIn(lines[:min(len(lines), 1)])
	if seen == "" && len(lines) > 1 {
		for i, line := range lines {
			lines[i] = prose.ReplaceAllString(line, "")
		}
		seen = separatorsIn(lines[1:])
	}
	fewest := sampledRows + 1
	for one := range strings.SplitSeq(cmp.Or(seen, Separators), "") {
		sample, uneven := rows(text, one, sampledRows), 0
		for _, row := range sample {
			if row.Err != nil || len(row.cells) != len(sample[0].cells) {
				uneven++
			}
		}
		if uneven < fewest {
			best, fewest = one, uneven
		}
	}
	return best
}

// separatorsIn returns the separators that most of the lines have.
func separatorsIn(lines []string) (seen string) {
	for one := range strings.SplitSeq(Separators, "") {
		with := slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !strings.Contains(line, one) })
		if 2*len(with) > len(lines) {
			seen += one
		}
	}
	return seen
}

// ReadCSV reads the records of a text whose first row has the names of the fields.
func ReadCSV(text string, o Options) []Row {
	if found := hint.FindStringSubmatch(text); found != nil {
		text, o.Separator = "\n"+text[len(found[0]):], cmp.Or(o.Separator, found[1])
	}
	if o.Separator == "" {
		o.Separator = separatorOf(text)
	}
	all := rows(text, o.Separator, 0)
	if len(all) == 0 || all[0].Err != nil {
		return all[:min(len(all), 1)]
	}
	columns := columnsOf(all[0].cells, all[1:], o)
	heads, all := all[0].cells, all[1:]
	for i := range all {
		if row := &all[i]; row.Err == nil {
			if filled(heads[min(len(row.cells), len(heads)):]) { // Excel can leave out empty ones, but a file can also be cut off
				row.Warnings = append(row.Warnings, fmt.Sprintf("it has only %d of %d cells", len(row.cells), len(heads)))
			}
			if row.Err = row.fill(columns); row.Err == nil {
				row.Err = row.finish(o)
			}
		}
	}
	return all
}

// column says where its cells go.
type column struct {
	reading
	path    []string
	typed   bool   // its head names a type
	unclear bool   // it may have thousands, and no row has said so yet
	warning string // for the first row
}

func columnsOf(heads []string, all []Row, o Options) []column {
	cells, kinds := make([][]string, len(heads)), make([]string, len(heads))
	for i := range heads {
		_, kinds[i] = headOf(heads[i])
		for _, row := range all {
			if kinds[i] == "" && i < len(row.cells) && !filled(row.cells[min(len(heads), len(row.cells)):]) {
				cells[i] = append(cells[i], row.cells[i])
			}
		}
	}
	mark, sure := o.Decimal, true
	if mark == "" {
		mark, sure = markOf(cells, o.Separator)
	}
	s := readSchema(o.Schema)
	fields := matchFields(heads, s)
	columns := make([]column, len(heads))
	for i, field := range fields {
		path := pathOf(field, fields, s)
		if _, stored := o.Stored[field]; stored && len(path) > 1 {
			path = []string{field}
		}
		r, warning := s.at(path...).reading(mark), ""
		if r.kind == "" && o.Stored[field] {
			r.kind = "string"
			if guess(cells[i], mark) != "string" {
				warning = fmt.Sprintf("%q has texts, as in the stored records: name the column %s:json to change that", field, field)
			}
		}
		unclear := !sure && r.kind != "string" && mayBeThousands(cells[i], mark)
		if field == "id" || unclear {
			r.kind = "string"
		}
		if slices.Contains(o.serverFields(), field) { // Excel saves them as 1.79833E+12
			r.kind = "number"
		}
		r.kind = cmp.Or(kinds[i], r.kind, guess(cells[i], mark))
		columns[i] = column{r, path, kinds[i] != "", unclear, warning}
	}
	return columns
}

// fill makes the data of a row from its cells.
func (r *Row) fill(columns []column) error {
	n := min(len(r.cells), len(columns))
	if filled(r.cells[n:]) {
		return fmt.Errorf("it has %d cells, but the first line has %d", len(r.cells), n)
	}
	// Each member is an object of its own at first. Adding it to all others would copy them each time.
	var names []string
	members := map[string]canon.Value{}
	for i, c := range columns[:n] {
		cell := r.cells[i]
		if c.typed {
			cell = unguarded(cell)
		}
		if c.warning != "" {
			r.Warnings, columns[i].warning = append(r.Warnings, c.warning), ""
		}
		if c.unclear && strings.Contains(cell, c.mark) {
			columns[i].unclear = false
			r.Warnings = append(r.Warnings, fmt.Sprintf("%s may be a fraction or have thousands, so its column has texts: name the mark with --decimal", cell))
		}
		if v := c.convert(cell); v != nil {
			name := c.path[0]
			if members[name] == nil {
				names, members[name] = append(names, name), canon.Value("{}")
			}
			if members[name] = placed(members[name], c.path, v); members[name] == nil {
				return fmt.Errorf("two values would go to %q: rename a column", strings.Join(c.path, "."))
			}
		}
	}
	inner := make([][]byte, len(names))
	for i, name := range names {
		inner[i] = members[name][1 : len(members[name])-1]
	}
	r.Data = slices.Concat([]byte("{"), bytes.Join(inner, []byte(comma)), []byte("}"))
	return nil
}
