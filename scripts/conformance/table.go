package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	tableBegin = "<!-- table:begin, written by `scripts/run conformance --table` -->"
	tableEnd   = "<!-- table:end -->"
)

// The pages with the tables, relative to the project's folder.
const (
	rulesPage       = "scripts/conformance/rules.md"
	differencesPage = "docs/reference/differences-from-kinto.md"
)

const conformanceIntro = `# Conformance with Kinto

Each row is a rule of Kinto's HTTP protocol; the scenarios beside it send the same requests to real Kinto and to quinto and compare the
answers (` + "`make e2e ONLY=conformance`" + `). Evidence: V = seen in a running Kinto 26.5.0, S = read in its source, D = documented only.
`

const compatibilityIntro = `# Differences from Kinto

quinto answers like Kinto 26.6.2, down to status, errno, headers and body. Each row is a difference
that is intended.
`

// writeTables updates both pages. Text outside the markers stays.
func writeTables(root string, rows []Row, scenarios []*Scenario, deviations []*Deviation) error {
	return errors.Join(
		replaceTable(filepath.Join(root, rulesPage), conformanceIntro, rowTable(rows, scenarios)),
		replaceTable(filepath.Join(root, differencesPage), compatibilityIntro, deviationTable(deviations)),
	)
}

// replaceTable writes table between the markers of a file, and creates the file if it is
// missing.
func replaceTable(file, intro, table string) error {
	text, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		text = []byte(intro + "\n" + tableBegin + "\n" + tableEnd + "\n")
	} else if err != nil {
		return err
	}
	before, rest, ok := strings.Cut(string(text), tableBegin)
	_, after, okEnd := strings.Cut(rest, tableEnd)
	if !ok || !okEnd {
		return fmt.Errorf("%s has no markers %q and %q", file, tableBegin, tableEnd)
	}
	return os.WriteFile(file, []byte(before+tableBegin+"\n"+table+tableEnd+after), 0o644)
}

func rowTable(rows []Row, scenarios []*Scenario) string {
	names := map[string][]string{}
	requests := 0
	for _, sc := range scenarios {
		requests += len(sc.Requests)
		for _, id := range sc.Rows {
			names[id] = append(names[id], sc.Name)
		}
	}
	var in, otherwise, out strings.Builder
	for _, row := range rows {
		if !row.InScope {
			to := &out
			if row.Else {
				to = &otherwise
			}
			fmt.Fprintf(to, "| %s | %s | %s |\n", row.ID, row.Evidence, cell(row.Text))
			continue
		}
		fmt.Fprintf(&in, "| %s | %s | %s | %s |\n", row.ID, row.Evidence, cell(row.Text), cell(strings.Join(names[row.ID], "; ")))
	}
	text := fmt.Sprintf("%d scenarios, %d requests.\n\n| row | evidence | rule | scenarios |\n|---|---|---|---|\n%s", len(scenarios), requests, in.String())
	for _, more := range []struct{ title, rows string }{{"Shown otherwise", otherwise.String()}, {"Not compared", out.String()}} {
		if more.rows != "" {
			text += fmt.Sprintf("\n## %s\n\n| row | evidence | rule and reason |\n|---|---|---|\n%s", more.title, more.rows)
		}
	}
	return text
}

func deviationTable(deviations []*Deviation) string {
	rows := make([][6]string, len(deviations))
	for i, d := range deviations {
		rows[i] = [...]string{cell(d.Scenario + onlyOn(d.Backend)), d.Request, "`" + cell(d.Field) + "`", cell(d.Kinto), cell(d.Quinto), cell(d.Reason)}
	}
	var b strings.Builder
	b.WriteString("| scenario | request | field | Kinto | quinto | reason |\n|---|---|---|---|---|---|\n")
	for _, row := range joined(joined(rows, 1), 2) {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(row[:], " | "))
	}
	return b.String()
}

// joined merges rows that only differ in one column, and lists all values of that column.
func joined(rows [][6]string, column int) (all [][6]string) {
	at := map[[6]string]int{}
	for _, row := range rows {
		key := row
		key[column] = ""
		if i, ok := at[key]; ok {
			all[i][column] += ", " + row[column]
			continue
		}
		at[key] = len(all)
		all = append(all, row)
	}
	return all
}

// onlyOn says which storage of Kinto a row is about, if it is only about one.
func onlyOn(backend string) string {
	switch backend {
	case "memory":
		return " (memory backend)"
	case "postgresql":
		return " (PostgreSQL)"
	}
	return ""
}

func cell(text string) string { return strings.ReplaceAll(text, "|", "\\|") }
