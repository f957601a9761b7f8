package command

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/node"
	"quinto/node/backup"
	"quinto/node/importexport/sheet"
)

const (
	// bytesPerCall is when a call that writes records is full. Each takes bytesPerWrite besides its id
	// and its data.
	bytesPerCall  = 1 << 20
	bytesPerWrite = 64
	// maxImportBytes bounds a file, and maxExportBytes the JSON of the records for a CSV file. Both are
	// kept in memory several times. The admin page has the same limits.
	maxImportBytes = 100 << 20
	maxExportBytes = 200 << 20
)

var collectionName = regexp.MustCompile(`^([\w-]+)/([\w-]+)$`)

// recordsFlags make quinto import and quinto export work on the records of one collection.
type recordsFlags struct {
	admin                        *adminFlags
	collection, format, existing string
	encoding                     string
	options                      sheet.Options
}

// with adds the flags that both commands have. With --collection, run takes the place of what c does.
// own are the flags that need --collection, and others those that contradict it.
func (f *recordsFlags) with(c *cobra.Command, file string, own, others []string, run func(*cobra.Command, node.Conn, string) error) *cobra.Command {
	flags := c.Flags()
	flags.StringVar(&f.collection, "collection", "", "only the records of `BUCKET/COLLECTION`, as CSV or plain JSON lines")
	flags.StringVar(&f.format, "format", "", "with --collection: the file is `csv|jsonl` (default csv if its name ends with .csv, .tsv or .txt)")
	for _, name := range others {
		c.MarkFlagsMutuallyExclusive("collection", name)
	}
	whole := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if !flags.Changed("collection") {
			if i := slices.IndexFunc(own, flags.Changed); i >= 0 {
				return fmt.Errorf("--%s needs --collection", own[i])
			}
			return whole(c, args)
		}
		path := flags.Lookup(file).Value.String()
		if err := f.check(path); err != nil {
			return err
		}
		settings, err := f.admin.load(c)
		if err != nil {
			return err
		}
		f.admin.existing = true
		conn, err := f.admin.connect(c.Context(), settings)
		if err != nil {
			return err
		}
		return asFailure(errors.Join(run(c, conn, path), conn.Close()))
	}
	return c
}

// check refuses wrong flags, and chooses the format.
func (f *recordsFlags) check(path string) error {
	if f.format == "" {
		f.format = "jsonl"
		if slices.Contains([]string{".csv", ".tsv", ".txt"}, strings.ToLower(filepath.Ext(path))) {
			f.format = "csv"
		}
	}
	o := &f.options
	if o.Separator == "tab" {
		o.Separator = "\t"
	}
	switch {
	case !collectionName.MatchString(f.collection):
		return fmt.Errorf("--collection %q: write BUCKET/COLLECTION", f.collection)
	case f.format != "csv" && f.format != "jsonl":
		return fmt.Errorf("--format %q: choose csv or jsonl", f.format)
	case f.format != "csv" && o.Separator+o.Decimal != "":
		return errors.New("only CSV has a separator and a decimal mark: add --format csv")
	case len(o.Separator) > 1 || !strings.Contains(sheet.Separators, o.Separator):
		return fmt.Errorf("--separator %q: choose tab, or one of ; , |", o.Separator)
	case !slices.Contains([]string{"", ".", ","}, o.Decimal):
		return fmt.Errorf("--decimal %q: choose a point or a comma", o.Decimal)
	case !slices.Contains([]string{sheet.Keep, sheet.Replace, sheet.Merge}, f.existing):
		return fmt.Errorf("--existing %q: choose keep, replace or merge", f.existing)
	}
	return nil
}

func (f *recordsFlags) path() string {
	return collectionName.ReplaceAllString(f.collection, "/buckets/$1/collections/$2")
}

// read calls begin once the schema of the collection is in the options, and then each for its records.
func (f *recordsFlags) read(ctx context.Context, conn node.Conn, begin func(), each func(canon.Value) error) error {
	return node.Stream(ctx, conn, node.CallReadRecords, node.RecordsRequest{Collection: fsm.Path(f.path())}, func(in io.Reader) error {
		lines := json.NewDecoder(in)
		var head node.RecordsHead
		if err := lines.Decode(&head); err != nil {
			return err
		}
		f.options.Schema, f.options.Stamped, f.options.Stored = canon.Value(head.Schema), head.Stamped, head.Stored
		begin()
		for {
			var record json.RawMessage
			if err := lines.Decode(&record); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
			if err := each(canon.Value(record)); err != nil {
				return err
			}
		}
	})
}

// exportingRecords lets quinto export write one collection.
func exportingRecords(c *cobra.Command, admin *adminFlags) *cobra.Command {
	f := &recordsFlags{admin: admin, existing: sheet.Keep}
	c.Long += "\n\nWith --collection it writes only the records of that collection, as CSV or plain JSON lines."
	c.Flags().StringVar(&f.options.Separator, "separator", "", "with CSV: a comma, or a semicolon as `SIGN`, which also gives decimal commas")
	return f.with(c, "to", []string{"format", "separator"}, []string{"bucket", "attachments"},
		func(c *cobra.Command, conn node.Conn, path string) error {
			write := func(w io.Writer) error { return f.export(c.Context(), conn, w) }
			if path == "" {
				return write(c.OutOrStdout())
			}
			return backup.WriteFile(path, write)
		})
}

func (f *recordsFlags) export(ctx context.Context, conn node.Conn, w io.Writer) error {
	if strings.ContainsAny(f.options.Separator, "\t|") {
		return errors.New("--separator: an export has commas or semicolons")
	}
	out := bufio.NewWriter(w)
	var records []canon.Value // the first line of CSV depends on all of them
	size := 0
	err := f.read(ctx, conn, func() {}, func(record canon.Value) error {
		if f.format != "csv" {
			_, err := out.Write(append(record, '\n'))
			return err
		}
		if size += len(record); size > maxExportBytes {
			return fmt.Errorf("the records have more than %d MiB, the limit for CSV: export them as JSON lines", maxExportBytes>>20)
		}
		records = append(records, record)
		return nil
	})
	if err == nil && f.format == "csv" {
		err = sheet.WriteCSV(out, records, f.options.Schema, f.options.Separator == ";")
	}
	return errors.Join(err, out.Flush())
}

// importingRecords lets quinto import read a file into one collection.
func importingRecords(c *cobra.Command, admin *adminFlags, dry *bool) *cobra.Command {
	f := &recordsFlags{admin: admin}
	c.Long += "\n\nWith --collection, the file has records for that collection, as CSV or plain JSON lines. If a row\n" +
		"cannot be read whole or the node would refuse it, the report names its line, and nothing is written."
	flags := c.Flags()
	flags.StringVar(&f.existing, "existing", sheet.Keep, "with --collection: `keep|replace|merge` records whose id exists")
	flags.StringVar(&f.encoding, "encoding", "", "with --collection: the file has the code page `NAME`, such as windows-1252 (default UTF-8 or UTF-16)")
	flags.StringVar(&f.options.Separator, "separator", "", "with CSV: the `SIGN` between cells, or tab (default: recognised)")
	flags.StringVar(&f.options.Decimal, "decimal", "", "with CSV: the decimal `MARK`, a point or a comma (default: recognised)")
	others := []string{"bucket", "auth", "permissions-from", "notify", "full", "overwrite", "allow-hidden-permissions",
		"attachments", "attachments-from", "attachments-base-url"}
	return f.with(c, "from", []string{"format", "existing", "encoding", "separator", "decimal"}, others,
		func(c *cobra.Command, conn node.Conn, path string) error {
			text, err := f.text(c.InOrStdin(), path)
			if err != nil {
				return err
			}
			p, err := f.plan(c.Context(), conn, text)
			if err != nil {
				return err
			}
			return f.carryOut(c, conn, p, *dry)
		})
}

// text returns the content of a file. "-" is standard input.
func (f *recordsFlags) text(in io.Reader, path string) (text string, err error) {
	if path != "-" {
		opened, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer func() { _ = opened.Close() }() // it was only read from
		in = opened
	}
	file, err := io.ReadAll(io.LimitReader(in, maxImportBytes+1))
	if err != nil {
		return "", err
	}
	if len(file) > maxImportBytes {
		return "", fmt.Errorf("%s has more than %d MiB, the limit for one import: split it", path, maxImportBytes>>20)
	}
	if text, err = sheet.Decode(file, f.encoding); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

func (f *recordsFlags) plan(ctx context.Context, conn node.Conn, text string) (sheet.Plan, error) {
	var rows []sheet.Row
	stored := map[string]canon.Value{}
	err := f.read(ctx, conn, func() {
		read := sheet.ReadLines
		if f.format == "csv" {
			read = sheet.ReadCSV
		}
		rows = read(text, f.options)
		for _, row := range rows {
			stored[row.ID] = nil
		}
	}, func(record canon.Value) error {
		v, _ := record.Get("id")
		id, _ := v.String()
		if _, wanted := stored[id]; wanted {
			stored[id] = record
		}
		return nil
	})
	if err == nil && len(rows) == 0 {
		err = errors.New("the file has no records")
	}
	return sheet.Compare(rows, stored, f.existing, f.options), err
}

// carryOut asks the node about all records, writes them unless a row is refused, and prints the report.
func (f *recordsFlags) carryOut(c *cobra.Command, conn node.Conn, p sheet.Plan, dry bool) error {
	written, done := 0, "written"
	_, refused, err := f.write(c.Context(), conn, p.Writes, true)
	p.Refused = append(p.Refused, refused...)
	slices.SortStableFunc(p.Refused, func(a, b sheet.Row) int { return a.Line - b.Line })
	switch {
	case err != nil:
		err = fmt.Errorf("nothing was written: %w", err)
	case len(p.Refused) > 0:
		err = errors.New("nothing was written: correct these lines")
	case dry:
		written, done = len(p.Writes), "to write"
	default:
		written, p.Refused, err = f.write(c.Context(), conn, p.Writes, false)
	}
	var report strings.Builder
	for _, warning := range p.Warnings {
		fmt.Fprintf(&report, "warning: %s\n", printable(warning))
	}
	for _, row := range p.Refused {
		fmt.Fprintf(&report, "line %d: %s\n", row.Line, printable(row.Err.Error()))
	}
	fmt.Fprintf(&report, "%d %s, %d the same, %d kept with other values, %d refused\n", written, done, p.Same, p.Kept, len(p.Refused))
	_, failed := io.WriteString(c.OutOrStdout(), report.String())
	return errors.Join(err, failed)
}

// printable keeps the authors of a file or a schema from steering the operator's terminal.
func printable(text string) string {
	if strings.ContainsFunc(text, unicode.IsControl) {
		return strconv.Quote(text)
	}
	return text
}

// write sends records to the node in order. Unless it is a dry run, it stops at the first that is
// refused, and the error says which lines are written.
func (f *recordsFlags) write(ctx context.Context, conn node.Conn, writes []sheet.Write, dry bool) (written int, refused []sheet.Row, err error) {
	q := node.RecordWrites{Collection: fsm.Path(f.path()), Dry: dry}
	for written < len(writes) {
		rest := writes[written:]
		q.Records = nil
		for size := 0; size < bytesPerCall && len(q.Records) < len(rest); {
			w := rest[len(q.Records)]
			q.Records, size = append(q.Records, node.RecordWrite{ID: w.ID, Replaces: w.Replaces, Data: w.Data}), size+bytesPerWrite+len(w.ID)+len(w.Data)
		}
		var d node.RecordsDone
		if err := node.Ask(ctx, conn, node.CallWriteRecords, q, &d); err != nil {
			d = node.RecordsDone{Failure: err.Error(), Unsure: len(q.Records)}
		}
		for _, i := range slices.Sorted(maps.Keys(d.Refused)) {
			refused = append(refused, sheet.Row{Line: rest[i].Line, Err: errors.New(d.Refused[i])})
		}
		if written, q.Used = written+d.Done, d.Used; d.Done == len(q.Records) {
			continue
		}
		if dry {
			return 0, refused, errors.New(d.Failure)
		}
		why := cmp.Or(d.Failure, "a record was refused that had passed the check")
		return written, refused, fmt.Errorf("%s; %s", why, howFar(writes, written, d.Unsure))
	}
	return written, refused, nil
}

// howFar says which lines are stored if an import has stopped after some writes.
func howFar(writes []sheet.Write, written, unsure int) string {
	sure := fmt.Sprintf("the rows before line %d are written", writes[written].Line)
	switch {
	case unsure > 0:
		return fmt.Sprintf("%s, lines %d to %d may be, and no others", sure, writes[written].Line, writes[written+unsure-1].Line)
	case written == 0:
		return "nothing was written"
	}
	return sure + ", and no others"
}
