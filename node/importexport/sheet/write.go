package sheet

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"quinto/fsm/canon"
)

// maxCells bounds a table. Records with names of their own make it grow with the square of their number.
const maxCells = 25_000_000

var unwritable = regexp.MustCompile(`[\x00-\x08\v\f\x0e-\x1f]`)

func writable(text string) bool { return utf8.ValidString(text) && !unwritable.MatchString(text) }

func quoted(cell string) string { return `"` + strings.ReplaceAll(cell, `"`, `""`) + `"` }

// WriteCSV writes records with their ids, so that ReadCSV makes the same ones of them. With semicolons
// as separators, numbers have decimal commas. schema can be nil. The error is that of w, or says that
// the table would have more than maxCells.
func WriteCSV(w io.Writer, records []canon.Value, schema canon.Value, semicolons bool) error {
	separator, mark := comma, point
	if semicolons {
		separator, mark = ";", comma
	}
	fields, values, lineOf := []string{"id"}, map[string][]canon.Value{"id": nil}, map[string][]int{}
	for i, record := range records {
		record.Each(func(name string, v canon.Value) bool {
			if _, known := values[name]; !known {
				fields = append(fields, name)
			}
			values[name], lineOf[name] = append(values[name], v), append(lineOf[name], 1+i)
			return true
		})
	}
	if len(fields)*len(records) > maxCells {
		return fmt.Errorf("%d records with %d fields are more than %d cells, the limit for CSV: export them as JSON lines", len(records), len(fields), maxCells)
	}
	s, lines := readSchema(schema), make([][]byte, 1+len(records))
	put := func(line int, cell string) {
		// encoding/csv would leave the other separators bare, which a spreadsheet may split at.
		if cell = guarded(cell, separator); strings.ContainsAny(cell, "\"\r\n"+Separators) {
			cell = quoted(cell)
		}
		lines[line] = append(lines[line], cell...)
	}
	for _, field := range fields {
		name := nameOf(field, s)
		kind, cells := cellsOf(name, values[field], s.at(field).reading(mark), separator)
		put(0, escaped(name+kind))
		for i, cell := range cells {
			put(lineOf[field][i], cell)
		}
		for i := range lines {
			lines[i] = append(lines[i], separator...)
		}
	}
	out := bufio.NewWriter(w)             // it keeps an error for Flush
	_, _ = out.WriteString(byteOrderMark) // without it, Excel reads the file in the system's code page
	for _, line := range lines {
		_, _ = out.Write(append(line[:len(line)-len(separator)], "\r\n"...))
	}
	return out.Flush()
}

// nameOf returns the name of a field, in quotes if an import would change it.
func nameOf(field string, s schema) string {
	stays := func(known schema) bool {
		return matchFields([]string{escaped(field)}, known)[0] == field && slices.Equal(pathOf(field, nil, known), []string{field})
	}
	if writable(field) && stays(s) && stays(readSchema(nil)) {
		return field
	}
	return string(canon.AppendString(nil, field))
}

// cellsOf returns the cells for the values of a field. If an import would choose a wrong type for
// them, or has to take apostrophes out of them, suffix names the right one.
func cellsOf(name string, values []canon.Value, bySchema reading, separator string) (suffix string, cells []string) {
	mark := bySchema.mark
	cells = make([]string, len(values))
	for i, v := range values {
		text, isText := v.String()
		if isNumber(v) {
			text = swapped(string(v), mark)
		} else if !isText {
			text = string(v)
		}
		if cells[i] = text; !isNumber(v) || len(text) > keptDigits {
			cells[i] = escaped(text)
		}
	}
	returns := func(i int, r reading) bool { return writable(cells[i]) && bytes.Equal(r.convert(cells[i]), values[i]) }
	all := func(r reading) bool {
		for i := range values {
			if !returns(i, r) {
				return false
			}
		}
		return true
	}
	kind := guess(cells, mark)
	changes := func(cell string) bool { return guarded(cell, separator) != cell }
	misleads := shows(cells, swapped(mark, comma)) || changes(name) || slices.ContainsFunc(cells, changes)
	if name == "id" || !misleads && all(reading{kind: kind, mark: mark}) && (bySchema.kind == "" || all(bySchema)) {
		return "", cells
	}
	if all(reading{kind: "string"}) {
		return ":string", cells
	}
	for i, v := range values {
		if _, isText := v.String(); isText && (!returns(i, reading{kind: "json", mark: point}) || !returns(i, reading{kind: "json", mark: comma})) {
			cells[i] = string(v)
		}
	}
	return ":json", cells
}
