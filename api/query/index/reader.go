package index

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"quinto/api/query"
	"quinto/api/query/words"
	"quinto/fsm"
)

// Reader reads the indexes of one list for one query. It is for one goroutine, and one call of
// Each, Words, Count or Groups. Their errors are those of the View.
type Reader struct {
	manager    *Manager
	sizes      sizes
	view       *fsm.View
	list       fsm.Path
	info       fsm.ListInfo
	all, ready catalog
	staged     map[fsm.Path]*fsm.Object // what a batch has written to the list so far, and what is pending

	bounds      fsm.ScanOptions
	flip        moment // all bits if the newest comes first; see stream
	first, last moment // the bounds, flipped

	q      *query.Query
	plan   *plan
	sorter *sorter
	used   catalog
	rows   int // that were counted

	propose   func(*fsm.Object) bool
	open      []*pebble.Iterator
	objects   *pebble.Iterator // for proposeAt
	collected int
	err       error
}

// The work of moving an iterator, for fsm.Work.
const (
	rowWork  = 128
	seekWork = 4096
)

// maxIterators is the number of open iterators from which a query merges no more tuples.
const maxIterators = 64

// errEnough ends the reading when the caller has what it wants.
var errEnough = errors.New("enough")

// Read returns a Reader of the objects of a list within bounds, or nil if no index can help. state
// is v, or an overlay on it. Errors are those of v.
func Read(v *fsm.View, state fsm.Reader, list fsm.Path, bounds fsm.ScanOptions) (*Reader, error) {
	k, ok := v.Deriver().(*Manager)
	if !ok || !k.lists.has(list) && !isHistory(list) {
		return nil, nil
	}
	r := &Reader{manager: k, sizes: k.sizes, view: v, list: list, bounds: bounds, last: lastMoment}
	if bounds.Start != nil {
		r.first = momentOf(bounds.Start.LastModified)
	}
	if bounds.End != nil {
		if r.last = momentOf(bounds.End.LastModified); bounds.End.ID == "" {
			if r.last == 0 {
				return nil, nil
			}
			r.last--
		}
	}
	if bounds.Reverse {
		r.flip, r.first, r.last = lastMoment, ^r.last, ^r.first
	}
	var cleared bool
	if overlay, ok := state.(*fsm.Overlay); ok {
		r.staged, cleared = overlay.Changes(list)
	}
	if cleared || r.first > r.last {
		return nil, nil
	}
	if err := r.load(state); err != nil {
		return nil, err
	}
	return r, nil
}

// load finds the indexes that can be used. The catalog follows the declarations a moment later, and
// until then a text index may have the words of other fields.
func (r *Reader) load(state fsm.Reader) error {
	declared, errDeclared := DeclaredFor(state, r.list)
	c, errCatalog := readCatalog(r.view, r.list)
	r.all = slices.DeleteFunc(c, func(x *index) bool { return !isHistory(r.list) && !slices.ContainsFunc(declared, x.is) })
	r.ready = slices.DeleteFunc(slices.Clone(r.all), func(x *index) bool { return !x.Ready })
	var err error
	r.info, err = r.view.List(r.list)
	if err == nil && r.ready.behind() {
		err = r.loadPending()
	}
	return errors.Join(errDeclared, errCatalog, err)
}

// Plan chooses the indexes for Each, and reports whether there are any. paged says that only the
// page after the query's token is wanted. building names an index that would help if it were
// ready, such as "by_status:43%".
func (r *Reader) Plan(q *query.Query, paged bool) (ok bool, building string) {
	if r.bounds.Tombstones && r.info.Tombstones > 0 && q.MatchesTombstones() {
		return false, "" // they have no rows
	}
	r.q = q
	r.requestIndexes()
	choose := func(c catalog) catalog {
		if r.plan, r.sorter = planFor(c, q.Filters()), nil; paged {
			r.sorter = r.sorterFor(c)
		}
		if r.sorter != nil {
			return append(r.plan.indexes(), r.sorter.index)
		}
		return r.plan.indexes()
	}
	if len(r.all) > len(r.ready) {
		if x := choose(r.all).find(func(x *index) bool { return !slices.Contains(r.ready, x) }); x != nil {
			building = fmt.Sprintf("%s:%d%%", x.Name, x.progress(&r.info))
		}
	}
	return choose(r.ready) != nil, building
}

// requestIndexes asks for the indexes of a history that the query could use.
func (r *Reader) requestIndexes() {
	if !isHistory(r.list) || r.info.Count < int64(r.sizes.history) {
		return
	}
	for _, d := range historyIndexes {
		if r.all.of(d) == nil && planFor(catalog{{Def: d}}, r.q.Filters()) != nil {
			r.manager.queues[bulk].push(task{r.list, d.Name})
		}
	}
}

// Each calls f for the candidates of the plan, until f returns false. The object is only valid
// during the call. If page is nil, they come in the order of the list, each once. Otherwise f must
// add the matches to page. They then come in any order, until no other can belong to the page.
// Each may also empty the page and begin again in a better way.
func (r *Reader) Each(page *query.Page, f func(*fsm.Object) bool) error {
	r.propose = f
	if r.sorter != nil && page != nil {
		if r.used = (catalog{r.sorter.index}); r.sorter.fill(page) {
			return r.finish()
		}
		page.Reset()
		r.release()
	}
	r.used = r.plan.indexes()
	if q := r.ranked(); q != nil && page != nil && r.plan != nil && r.plan.text != nil {
		r.byScore(r.plan.text, q, &plan{values: r.plan.values, anys: r.plan.anys}, page)
	} else {
		r.byTime(r.stream(r.plan))
	}
	return r.finish()
}

// Words is Each, in the order of the list, for a search alone. ok is false if there is no text
// index for it.
func (r *Reader) Words(q *words.Query, f func(*fsm.Object) bool) (ok bool, err error) {
	x := r.ready.find((*index).isText)
	if x == nil {
		return false, nil
	}
	r.propose, r.used = f, catalog{x}
	r.byTime(r.search(x, q.Terms()))
	return true, r.finish()
}

// Used notes that the indexes have served a query of this shape. It returns their names, with
// commas between them, and the number of rows that were counted in place of objects.
func (r *Reader) Used(shape string, now fsm.Timestamp) (names string, rows int) {
	var all []string
	for _, x := range r.used {
		if !slices.Contains(all, x.Name) {
			all = append(all, x.Name)
			r.manager.uses.note(x, shape, now)
		}
	}
	return strings.Join(all, ","), r.rows
}

// byTime proposes the objects at the times of a stream, and the staged ones between them.
func (r *Reader) byTime(s stream) {
	staged := r.stagedInOrder()
	objects := r.walk(r.info.ObjectPrefix(r.list), 0)
	both := &allOf{streams: []stream{s, objects}}
	var o fsm.Object
	for at, ok := both.next(r.first); ok && r.err == nil; at, ok = both.next(objects.at) {
		for more := true; more && objects.at == at; more = r.err == nil && objects.step() {
			r.fail(r.view.ObjectAt(r.list, objects.it, &o))
			for ; len(staged) > 0 && r.order(staged[0], &o) < 0; staged = staged[1:] {
				r.offer(staged[0])
			}
			r.offerStored(&o)
		}
	}
	for _, o := range staged {
		r.offer(o)
	}
}

func comparePlace(o *fsm.Object, p fsm.Position) int {
	return cmp.Or(cmp.Compare(o.LastModified, p.LastModified), cmp.Compare(o.Path.ID(), p.ID))
}

func (r *Reader) order(a, b *fsm.Object) int {
	if r.flip != 0 {
		a, b = b, a
	}
	return comparePlace(a, fsm.Position{LastModified: b.LastModified, ID: b.Path.ID()})
}

func (r *Reader) stagedInOrder() (all []*fsm.Object) {
	for _, o := range r.staged {
		if o.Revision != 0 {
			all = append(all, o)
		}
	}
	slices.SortFunc(all, r.order)
	return all
}

func (r *Reader) proposeStaged() {
	for _, o := range r.stagedInOrder() {
		r.offer(o)
	}
}

// proposeAt proposes the object at a place, or all objects at a time.
func (r *Reader) proposeAt(place []byte) {
	prefix := r.info.ObjectPrefix(r.list)
	if r.objects == nil {
		r.objects = r.iterate(prefix, after(prefix))
	}
	if r.err != nil {
		return
	}
	key, it := slices.Concat(prefix, place), r.objects
	var o fsm.Object
	for ok := it.SeekGE(key); r.moved(it, ok, seekWork) && bytes.HasPrefix(it.Key(), key); ok = it.Next() {
		if len(place) > timeBytes && len(it.Key()) > len(key) {
			return // the object is gone, and its rows are pending
		}
		r.fail(r.view.ObjectAt(r.list, it, &o))
		if r.offerStored(&o); len(place) > timeBytes {
			return
		}
	}
}

func (r *Reader) offerStored(o *fsm.Object) {
	if r.staged[o.Path] == nil {
		r.offer(o)
	}
}

// offer passes an object to the caller if it is within the bounds.
func (r *Reader) offer(o *fsm.Object) {
	b := &r.bounds
	if r.err != nil || o.Deleted && !b.Tombstones || b.Start != nil && comparePlace(o, *b.Start) < 0 || b.End != nil && comparePlace(o, *b.End) >= 0 {
		return
	}
	if !r.propose(o) {
		r.err = errEnough
	}
}

// times yields the times of a stream within the bounds.
func (r *Reader) times(s stream) iter.Seq[moment] {
	return func(yield func(moment) bool) {
		for at, ok := s.next(r.first); ok && r.spend(rowWork) && yield(at) && at < r.last; {
			at, ok = s.next(at + 1)
		}
	}
}

// stored returns the bounds as times are stored.
func (r *Reader) stored() (first, last moment) {
	return min(r.first^r.flip, r.last^r.flip), max(r.first^r.flip, r.last^r.flip)
}

func (r *Reader) bounded() bool { return r.first != 0 || r.last != lastMoment }

func (r *Reader) within(place []byte) bool {
	at := readMoment(place) ^ r.flip
	return r.first <= at && at <= r.last
}

// fail keeps the first error. After it, all streams end.
func (r *Reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *Reader) spend(work int) bool {
	r.fail(r.view.Work().Spend(work))
	return r.err == nil
}

// moved reports whether a move of an iterator, which returned ok, has led to a row to go on with.
func (r *Reader) moved(it *pebble.Iterator, ok bool, work int) bool {
	if !ok {
		r.fail(it.Error()) // the next seek would forget it
	}
	return r.spend(work) && ok
}

// iterate returns an iterator that is open until release; nil after an error.
func (r *Reader) iterate(start, end []byte) *pebble.Iterator {
	it, err := r.view.Rows(start, end)
	if r.fail(err); err == nil {
		r.open = append(r.open, it)
	}
	return it
}

func (r *Reader) release() {
	for _, it := range r.open {
		r.fail(it.Close())
	}
	r.open, r.objects, r.collected = nil, nil, 0
}

func (r *Reader) finish() error {
	if errors.Is(r.err, errEnough) {
		r.err = nil
	}
	r.release()
	return r.err
}
