// Package sheet reads and writes the records of one collection as CSV or JSON lines, without
// changing or dropping anything. docs/reference/csv.md has the rules. The admin page follows the
// same ones, and the tests of both read testdata/examples.json. Its API is not stable.
package sheet

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"quinto/fsm/canon"
)

// The decimal marks.
const (
	point = "."
	comma = ","
)

// keptDigits is how many digits of a number a spreadsheet keeps.
const keptDigits = 15

// maxSafe is the largest integer that JavaScript reads exactly.
const maxSafe = 1<<53 - 1

var (
	// A spreadsheet would run these as a formula, or drop digits of them.
	risky = regexp.MustCompile(`^'*(?:[\t\r\n]| *[=+\-@＝＋－＠]|(?:0\d+|\d{12,}|\d+[eE][+-]?\d+|\d+[.,]\d+0)$)`)
	// The same inside a cell, where a spreadsheet may split it.
	riskyPart = regexp.MustCompile(`[\t\r\n;,]'*[ "]*[=+\-@＝＋－＠]`)
	negative  = regexp.MustCompile(`^-\d{1,15}([.,]\d+)?([eE][+-]?\d+)?$`)

	jsonString = regexp.MustCompile(`"[^"\\]*(?:\\.[^"\\]*)*"`)
	jsonNumber = regexp.MustCompile(`-?\d[\d.eE+-]*`)
	decimal    = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?$`)
	padded     = regexp.MustCompile(`(\.\d+?)0+$`)
	grouped    = regexp.MustCompile(`^-?[1-9]\d{0,2}[.,]\d{3}$`)
	bothMarks  = regexp.MustCompile(`^-?\d{1,3}(,\d{3})+\.\d+$`)
	marks      = strings.NewReplacer(point, comma, comma, point)
)

// escaped puts an apostrophe before a text that a spreadsheet must leave alone.
func escaped(cell string) string {
	if risky.MatchString(cell) && !negative.MatchString(cell) {
		return "'" + cell
	}
	return cell
}

func unescaped(cell string) string {
	if strings.HasPrefix(cell, "'") && risky.MatchString(cell) {
		return cell[1:]
	}
	return cell
}

// guarded puts an apostrophe where a formula would begin inside a cell. A spreadsheet that splits a file
// at the separator of its own locale finds no quotes there, so it also splits at line ends.
func guarded(cell, separator string) string {
	return riskyPart.ReplaceAllStringFunc(cell, func(part string) string {
		if part[:1] == separator && part[1] != '\'' {
			return part
		}
		return part[:1] + "'" + part[1:]
	})
}

func unguarded(cell string) string {
	return riskyPart.ReplaceAllStringFunc(cell, func(part string) string { return part[:1] + strings.TrimPrefix(part[1:], "'") })
}

// swapped exchanges commas and points, if mark is the comma.
func swapped(cell, mark string) string {
	if mark == comma {
		return marks.Replace(cell)
	}
	return cell
}

// parseWhole reads JSON, unless the server would store less than the text says.
func parseWhole(text string) (canon.Value, error) {
	if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil {
		return nil, err
	}
	bare := jsonString.ReplaceAllString(text, "")
	for _, n := range jsonNumber.FindAllString(bare, -1) {
		_, err := strconv.ParseUint(n, 10, 64)
		if strings.ContainsAny(n, ".eE") {
			_, err = strconv.ParseFloat(n, 64)
		} else if n[0] == '-' {
			_, err = strconv.ParseInt(n, 10, 64)
		}
		if err != nil {
			return nil, fmt.Errorf("the number %s cannot be stored exactly: put it in quotes", n)
		}
	}
	v, err := canon.Canonical([]byte(text), canon.Limits{})
	if err == nil && strings.Count(bare, ":") != bytes.Count(jsonString.ReplaceAll(v, nil), []byte(":")) {
		return nil, errors.New("an object has the same name twice")
	}
	return v, err
}

// jsonIn returns nil for a cell that is not JSON.
func jsonIn(cell string) canon.Value {
	v, err := parseWhole(cell)
	if err != nil {
		return nil
	}
	return v
}

// numberIn returns nil for a cell that is not a number.
func numberIn(cell, mark string) canon.Value {
	text := strings.TrimPrefix(strings.TrimSpace(swapped(cell, mark)), "+")
	if text == "" || jsonNumber.FindString(text) != text {
		return nil
	}
	return jsonIn(text)
}

func isNumber(v canon.Value) bool {
	return len(v) > 0 && (v[0] == '-' || v[0] >= '0' && v[0] <= '9')
}

// reading says how the cells of a column are converted.
type reading struct {
	kind, items string // types of JSON Schema, or "json"
	mark        string
}

// convert returns nil for an empty cell. What does not fit the type stays a text, which the schema
// then refuses.
func (r reading) convert(raw string) canon.Value {
	if raw == "" {
		return nil
	}
	cell := unescaped(raw)
	var v canon.Value
	switch r.kind {
	case "number", "integer":
		v = numberIn(cell, r.mark)
	case "boolean":
		switch strings.ToLower(strings.Trim(cell, " ")) {
		case "true", "yes":
			v = canon.Value("true")
		case "false", "no":
			v = canon.Value("false")
		}
	case "json":
		if v = numberIn(cell, r.mark); v == nil {
			v = jsonIn(cell)
		}
	case "object":
		v = jsonIn(cell)
	case "array":
		if v = jsonIn(cell); v == nil || v[0] != '[' {
			v = r.list(cell)
		}
	}
	if v == nil {
		return canon.AppendString(nil, cell)
	}
	return v
}

// list reads a cell such as "a, b".
func (r reading) list(cell string) canon.Value {
	var items [][]byte
	for item := range strings.SplitSeq(cell, comma) {
		v := reading{kind: r.items}.convert(strings.TrimSpace(item))
		if v == nil {
			v = canon.Value(`""`)
		}
		items = append(items, v)
	}
	return slices.Concat([]byte("["), bytes.Join(items, []byte(comma)), []byte("]"))
}

// lossless reports whether every program reads the same digits from this as a number.
func lossless(text string) bool {
	if text == "-0" || !decimal.MatchString(text) {
		return false
	}
	digits := func(written string) string {
		written, _, _ = strings.Cut(written, "e")
		return strings.Trim(strings.Replace(written, point, "", 1), "-0")
	}
	f, err := strconv.ParseFloat(text, 64)
	return err == nil && math.Abs(f) <= maxSafe && digits(strconv.FormatFloat(f, 'e', -1, 64)) == digits(text)
}

// guess returns the type of a column by all its cells. It is "string" unless nothing is lost.
func guess(cells []string, mark string) string {
	all := func(fits func(string) bool) bool {
		return !slices.ContainsFunc(cells, func(cell string) bool { return cell != "" && !fits(cell) })
	}
	seen := map[string]string{} // versions 1.1 and 1.10 must not become equal
	distinct := func(cell string) bool {
		n := padded.ReplaceAllString(swapped(cell, mark), "$1")
		before := seen[n]
		seen[n] = cell
		return before == "" || before == cell
	}
	switch {
	case all(func(string) bool { return false }):
		return "string"
	case all(func(cell string) bool { return lossless(swapped(cell, mark)) && distinct(cell) }):
		return "number"
	case all(func(cell string) bool { return slices.Contains([]string{"true", "false"}, strings.ToLower(cell)) }):
		return "boolean"
	case all(func(cell string) bool { return (cell[0] == '[' || cell[0] == '{') && jsonIn(cell) != nil }):
		return "json"
	}
	return "string"
}

// mayBeThousands reports whether cells have a mark, but only as in 1.234 and 12.500.
func mayBeThousands(cells []string, mark string) (may bool) {
	for _, cell := range cells {
		if strings.Contains(cell, mark) {
			if may = grouped.MatchString(cell); !may {
				break
			}
		}
	}
	return may
}

// shows reports whether the cells of a column speak for a decimal mark.
func shows(cells []string, mark string) bool {
	fraction := func(cell string) bool { return strings.Contains(cell, mark) && !grouped.MatchString(cell) }
	both := func(cell string) bool { return fraction(cell) && bothMarks.MatchString(swapped(cell, mark)) }
	return slices.ContainsFunc(cells, both) || slices.ContainsFunc(cells, fraction) && guess(cells, mark) == "number"
}

// markOf returns the decimal mark that these columns show, or else the one that is usual with the
// separator. It is sure if one of them speaks for it, and none against it.
func markOf(columns [][]string, separator string) (mark string, sure bool) {
	commas := slices.ContainsFunc(columns, func(cells []string) bool { return shows(cells, comma) })
	points := slices.ContainsFunc(columns, func(cells []string) bool { return shows(cells, point) })
	sure = (commas || separator == ";") != (points || separator == comma)
	if commas && !points || commas == points && separator == ";" {
		return comma, sure
	}
	return point, sure
}
