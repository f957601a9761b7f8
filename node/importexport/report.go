package importexport

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"

	"quinto/fsm"
)

// Counts says what happened to the objects of one kind.
type Counts struct {
	Objects, Tombstones, Refused int64
	Earlier                      int64 // not read again, because an earlier import has brought them
}

// Refused is an object that was not accepted.
type Refused struct {
	Path   fsm.Path
	Reason string
}

// Difference is a list that differs between the source and the cluster.
type Difference struct {
	List   fsm.Path
	Others []string // as in Held
}

// Report describes an import.
type Report struct {
	Source             string
	Dry                bool
	Kinds              map[string]*Counts // by plural
	Refused            []Refused
	Written, Unchanged int64 // items, including timestamps of lists
	LeftOut            []string
	Notes              []string         // what the operator has to do
	Warnings           []string         // what may be dangerous
	Equal              int              // lists
	Differ             []Difference     // lists
	Deleted            map[fsm.Path]int // 1 for each deleted object; records and entries are counted by their list
}

func (r *Report) count(i *Item) *Counts {
	kind := i.list().ID()
	if i.File != nil {
		kind = "files"
	}
	if r.Kinds[kind] == nil {
		r.Kinds[kind] = &Counts{}
	}
	return r.Kinds[kind]
}

func (r *Report) refuse(i *Item, reason string) {
	r.count(i).Refused++
	r.Refused = append(r.Refused, Refused{i.Path, reason})
}

func (r *Report) deleted(p fsm.Path) {
	if isRecord(p) || p.List().ID() == fsm.HistoryName {
		p = p.List()
	}
	r.Deleted[p]++
}

// Whole reports whether the cluster has everything that was asked for.
func (r *Report) Whole() bool {
	return len(r.Refused) == 0 && len(r.Differ) == 0
}

// Print writes the report as text.
func (r *Report) Print(w io.Writer) error {
	verb, deleted := "imported from", "deleted"
	if r.Dry {
		verb, deleted = "would import from", "would delete"
	}
	fmt.Fprintf(w, "%s %s\n\n", verb, r.Source)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "\tobjects\ttombstones\trefused\tearlier run\t")
	for _, kind := range slices.Sorted(maps.Keys(r.Kinds)) {
		c := r.Kinds[kind]
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%d\t\n", kind, c.Objects, c.Tombstones, c.Refused, c.Earlier)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(w, "\n%d written, %d unchanged\n", r.Written, r.Unchanged)
	for _, p := range slices.Sorted(maps.Keys(r.Deleted)) {
		if p.IsObject() {
			fmt.Fprintf(w, "%s, as in the source: %s\n", deleted, p)
		} else {
			fmt.Fprintf(w, "%s, as in the source: %d of %s\n", deleted, r.Deleted[p], p)
		}
	}
	for _, f := range r.Refused {
		fmt.Fprintf(w, "refused %s: %s\n", f.Path, f.Reason)
	}
	for _, what := range r.LeftOut {
		fmt.Fprintf(w, "left out: %s\n", what)
	}
	for _, note := range r.Notes {
		fmt.Fprintf(w, "note: %s\n", note)
	}
	for _, warning := range r.Warnings {
		fmt.Fprintf(w, "warning: %s\n", warning)
	}
	for _, d := range r.Differ {
		why := "this cluster has other objects in it than the source"
		if len(d.Others) > 0 {
			why = "these did not come from the source, and stay: " + someOf(d.Others)
		}
		fmt.Fprintf(w, "differs: %s: %s\n", d.List, why)
	}
	if !r.Dry {
		fmt.Fprintf(w, "compared: %d lists equal, %d differ\n", r.Equal, len(r.Differ))
	}
	return nil
}
