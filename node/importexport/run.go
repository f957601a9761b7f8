package importexport

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// Limits of one batch, so that its log entry does not delay others.
const (
	batchItems = 400
	batchBytes = 384 << 10
	maxObject  = 4 << 20 // the largest value of quinto.limit_record_bytes
)

var errOtherItems = errors.New("the node answered for items that it was not sent")

// Source returns items in order: each list from the oldest object to the newest, parents before
// their content, and the timestamp of a list after its objects.
type Source interface {
	// Name returns the name of the source for messages, without a password.
	Name() string
	// Total returns the number of objects and tombstones, or -1 if it is unknown.
	Total(ctx context.Context) (int64, error)
	// Items calls yield for each item. It may skip what here says that the cluster has.
	Items(ctx context.Context, here *inventory, yield func(*Item) error) error
	// LeftOut lists what the source has and an import does not include.
	LeftOut() []string
	// Close frees what the source uses.
	Close(ctx context.Context) error
}

// From says what to import.
type From struct {
	Address     string // URL, PostgreSQL's DSN, or the name of a file
	Permissions string // DSN of the permissions, if they are in another database
	User        string // "name:password" for HTTP
	Selected    Selection
	// AllowHidden takes objects whose permissions a server hides, as if they had none.
	AllowHidden bool
}

// Open opens a source by its address. It fails if the address has another form, or if the
// source cannot be reached.
func Open(ctx context.Context, f From) (Source, error) {
	scheme, _, ok := strings.Cut(f.Address, "://")
	switch {
	case !ok:
		return openFile(ctx, f.Address)
	case strings.HasPrefix(scheme, "postgres"):
		return openPostgres(ctx, f.Address, f.Permissions, f.Selected)
	case scheme == "http" || scheme == "https":
		return openKinto(ctx, f)
	}
	return nil, fmt.Errorf("--from %s: a URL (http, https), postgresql://…, or a file of quinto export", redact(f.Address))
}

// Target is the cluster that gets the items.
type Target interface {
	// Plurals returns the kinds of objects that the cluster has, by their plural names.
	Plurals(ctx context.Context) ([]string, error)
	// Take writes items, and returns what happened to them.
	Take(ctx context.Context, b Batch) (Done, error)
	// Survey returns what Survey.Answer does.
	Survey(ctx context.Context, s Survey) (map[fsm.Path]*Held, error)
	// Export calls read with what ExportLists writes.
	Export(ctx context.Context, lists []fsm.Path, read func(io.Reader) error) error
}

// Options say how to import.
type Options struct {
	Source   Source
	Target   Target
	Selected Selection
	Dry      bool
	Limits   canon.Limits
	Mode     Mode
	Notify   bool // event listeners get the changes
	Full     bool // read also what an earlier import has brought
	// Files is nil if files are left out.
	Files *Files
	// Progress is called with the number of objects and tombstones that were handled; it may be
	// nil.
	Progress func(n int)
}

// run is one import.
type run struct {
	Options
	report         *Report
	batch          []Item
	bytes          int
	here           inventory
	lists          map[fsm.Path]*progress
	seen           map[fsm.Path]map[uint64]bool // hashes of the paths in lists that have not ended yet
	seed           maphash.Seed
	staying        map[fsm.Path]bool // parents whose deletion was refused
	parents        map[fsm.Path]bool // objects that were seen in a dry run
	historyEntries int               // entries of the history that were left out
	sourceRoots    map[fsm.Path]bool // objects of root lists, such as buckets, that the source has

	found    foundFiles
	redacted int // objects from which the node has removed secrets
}

// Run imports everything that the source returns, and compares the result. The report is never
// nil. The error is the one that stopped the import, which can be run again.
func Run(ctx context.Context, o Options) (*Report, error) {
	r := &run{Options: o, lists: map[fsm.Path]*progress{}, parents: map[fsm.Path]bool{}, sourceRoots: map[fsm.Path]bool{},
		seen: map[fsm.Path]map[uint64]bool{}, seed: maphash.MakeSeed(), staying: map[fsm.Path]bool{},
		report: &Report{Source: o.Source.Name(), Dry: o.Dry, Kinds: map[string]*Counts{}, Deleted: map[fsm.Path]int{}}}
	r.found.byKey = map[string]*Item{}
	if o.Progress == nil {
		r.Progress = func(int) {}
	}
	plurals, err := o.Target.Plurals(ctx)
	if err != nil {
		return r.report, err
	}
	r.here = inventory{target: o.Target, selected: o.Selected, flush: r.flush, full: o.Full, files: o.Files != nil, dry: o.Dry,
		noHistory: !slices.Contains(plurals, fsm.HistoryName)}
	err = o.Source.Items(ctx, &r.here, func(i *Item) error { return r.add(ctx, i) })
	if err == nil {
		err = r.pruneStaying(ctx)
	}
	for _, id := range o.Selected {
		if b := fsm.Path("/buckets").Child(id); err == nil && !r.sourceRoots[b] && r.report.Deleted[b] == 0 && !r.staying[b] {
			r.report.refuse(&Item{Path: b}, "the source has no such bucket")
		}
	}
	r.report.LeftOut = o.Source.LeftOut()
	if r.historyEntries > 0 {
		r.report.LeftOut = append(r.report.LeftOut, fmt.Sprintf("%d entries of the history: kinto.plugins.history is not in kinto.includes", r.historyEntries))
	}
	r.noteRedacted()
	if err == nil && !o.Dry {
		err = r.verify(ctx)
	}
	if err == nil {
		err = r.importFiles(ctx)
	}
	return r.report, err
}

func (r *run) add(ctx context.Context, i *Item) error {
	switch {
	case i.List && i.Refused != "": // so nothing in it counts as deleted
		r.report.refuse(i, i.Refused)
		return nil
	case i.List:
		return r.endList(ctx, i)
	case !r.Selected.Wants(i.Path):
		return nil
	case i.File != nil:
		r.found.listed = append(r.found.listed, i)
		return nil
	case r.leavesOut(i.list()):
		r.historyEntries++
		r.Progress(1)
		return nil
	case i.onlyFile:
		r.claim(i)
		r.progressOf(i.list()).claimed = true
		return nil
	case !r.see(i):
		return nil
	}
	r.report.Warnings = append(r.report.Warnings, i.Warnings...)
	p := r.progressOf(i.list())
	if !p.claimed {
		r.claim(i)
	}
	if i.Path.Parent() == "" {
		r.sourceRoots[i.Path] = true
	}
	if i.skipped {
		return nil
	}
	r.Progress(1)
	p.read++
	if i.Refused == "" && len(i.Data) > maxObject {
		i.Refused = fmt.Sprintf("%d bytes of JSON, the limit is %d", len(i.Data), maxObject)
	}
	if i.Refused != "" {
		r.report.refuse(i, i.Refused)
		return nil
	}
	return r.queue(ctx, i)
}

func (r *run) leavesOut(list fsm.Path) bool { return r.here.noHistory && list.ID() == fsm.HistoryName }

// endList handles the timestamp that follows the objects of a list.
func (r *run) endList(ctx context.Context, i *Item) error {
	if r.leavesOut(i.Path) {
		if i.part != nil {
			r.historyEntries += int(i.part.sum.Count)
		}
		return nil
	}
	if i.part != nil {
		p := r.progressOf(i.Path)
		p.part, p.written = i.part, p.written && !i.part.checked
		earlier := max(i.part.sum.Count-p.read, 0)
		r.report.count(i).Earlier += earlier
		r.Progress(int(earlier))
	}
	if err := r.prune(ctx, i); err != nil || !r.Selected.Wants(i.Path) {
		return err
	}
	if i.part != nil && r.here.of(i.Path).Timestamp >= i.LastModified {
		return nil
	}
	return r.queue(ctx, i)
}

// queue adds an item to the batch.
func (r *run) queue(ctx context.Context, i *Item) error {
	if p := r.lists[i.list()]; p != nil && !i.List {
		p.written = true
	}
	if len(r.batch) > 0 && r.bytes+len(i.Data) > batchBytes {
		if err := r.flush(ctx); err != nil {
			return err
		}
	}
	r.batch = append(r.batch, *i)
	r.bytes += len(i.Data) + len(i.Path)
	if len(r.batch) >= batchItems {
		return r.flush(ctx)
	}
	return nil
}

// flush writes the batch.
func (r *run) flush(ctx context.Context) error {
	if len(r.batch) == 0 {
		return nil
	}
	done, err := r.Target.Take(ctx, Batch{Dry: r.Dry, Notify: r.Notify, Mode: r.Mode, Source: r.here.source, Items: r.batch})
	if err != nil {
		return err
	}
	reasons := map[int]string{}
	for _, f := range done.Refused {
		if f.Item < 0 || f.Item >= len(r.batch) {
			return errOtherItems
		}
		reasons[f.Item] = f.Reason
	}
	if err := r.redact(done.Redacted); err != nil {
		return err
	}
	r.report.Warnings = append(r.report.Warnings, done.Warnings...)
	r.report.Written += int64(done.Written)
	r.report.Unchanged += int64(done.Unchanged)
	for n := range r.batch {
		if slices.Contains(done.Deleted, n) {
			r.report.deleted(r.batch[n].Path)
		}
		if !slices.Contains(done.Ignored, n) {
			r.settle(&r.batch[n], reasons[n])
		}
	}
	r.batch, r.bytes = r.batch[:0], 0
	return nil
}

// settle counts an item that the node has handled.
func (r *run) settle(i *Item, reason string) {
	if strings.HasPrefix(reason, holdsOthers) {
		r.staying[i.Path] = true
	}
	if i.Gone {
		if reason != "" {
			r.report.refuse(i, reason)
		}
		return
	}
	d := &r.progressOf(i.list()).digest
	if i.List {
		d.Timestamp = i.LastModified
		return
	}
	if r.Dry && reason == "" && !i.Deleted {
		if parent := i.Path.Parent(); parent != "" && !r.parents[parent] {
			reason = fmt.Sprintf("%s: %s", errNoParent, parent)
		} else if i.Path.List().ID() != "records" {
			r.parents[i.Path] = true
		}
	}
	if reason != "" {
		r.report.refuse(i, reason)
		return
	}
	c := r.report.count(i)
	if i.Deleted {
		c.Tombstones++
	} else {
		c.Objects++
	}
	d.addItem(i, r.Limits)
}

// Batch is what a command sends to a node.
type Batch struct {
	Dry    bool `json:"dry"`
	Notify bool `json:"notify"` // event listeners get the changes
	Mode   Mode `json:"mode"`
	// Source is stored in the fsm.Origin of the items. 0: they count as written here.
	Source uint64 `json:"source,omitempty"`
	Items  []Item `json:"items"`
}
