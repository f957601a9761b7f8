package signer

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha512"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

const (
	// MaxCollectionBytes bounds the records of a collection that is published, so that they fit into one
	// changeset. Each counts with its id and recordOverhead.
	MaxCollectionBytes = 60 << 20
	recordOverhead     = 40
	// MaxMetadataBytes bounds what an editor can put into every changeset without a review.
	MaxMetadataBytes = 256 << 10
	// largeBytes is the size from which a user can have only one collection in memory at a time.
	largeBytes = 1 << 20
	// maxAsks bounds the steps of one request that ask Autograph. After each, all are decided again.
	maxAsks = plugins.MaxWorks / 2
)

// publishedFields are copied from the metadata of the source with each signature that a user asks for.
var publishedFields = []string{"flags", "attachment", "schema", "sort", "displayFields"}

// publisher copies and signs the records of one resource, in one transaction.
type publisher struct {
	resource
	signer *Signer
	ctx    context.Context
	tx     plugins.Tx
	work   *fsm.Work
	user   string
	// now is the clock of the request's first plan. Later plans must give the same times to the copies,
	// or the signatures from Autograph would not fit.
	now     fsm.Timestamp
	request string // see publication
	anyKeys bool   // see keepKeys

	loaded      map[fsm.Path][]record // by collection, sorted by id, as tx has them
	large       bool                  // see admit
	ofDrafts    bool                  // what is signed depends on the records of the source
	mostChanges int                   // in one collection, for errors
	unsigned    []message             // for Autograph
}

// Keys for plugins.Remember.
type (
	firstPlan   struct{}
	asksSoFar   struct{}
	signatureOf struct {
		backend backend
		hash    [sha512.Size384]byte
	}
)

// firstOf returns the clock of a request's first plan, and a name for the request.
func firstOf(ctx context.Context, now fsm.Timestamp) publication {
	first, ok := plugins.Recall(ctx, firstPlan{})
	if !ok {
		first = publication{Timestamp: now, Request: rand.Text()}
		plugins.Remember(ctx, firstPlan{}, first)
	}
	return first.(publication)
}

func (s *Signer) newPublisher(ctx context.Context, tx plugins.Tx, r resource, user string, now fsm.Timestamp, work *fsm.Work) *publisher {
	first := firstOf(ctx, now)
	if r.backend.remote() {
		now = first.Timestamp
	}
	return &publisher{resource: r, signer: s, ctx: ctx, tx: tx, work: work, user: user, now: now, request: first.Request, loaded: map[fsm.Path][]record{}}
}

// admit bounds the memory that the requests of one user take, until close.
func (p *publisher) admit(bytes int) error {
	if bytes < largeBytes || p.large {
		return nil
	}
	if _, busy := p.signer.busy.LoadOrStore(p.user, true); busy {
		return &plugins.Unavailable{Message: "Another large collection is being signed for you. Nothing was done."}
	}
	p.large = true
	return nil
}

func (p *publisher) close() {
	if p.loaded = nil; p.large {
		p.signer.busy.Delete(p.user)
		p.large = false
	}
}

// read returns the records of a collection by id. admit gets the bytes so far, and can refuse.
func read(state fsm.Reader, collection fsm.Path, admit func(bytes int) error) (all []record, err error) {
	list, size := collection.Child("records"), 0
	failed := state.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
		id := o.Path.ID()
		all, size = append(all, record{id, o.LastModified, o.Data}), size+len(id)+len(o.Data)+recordOverhead
		if err = admit(size); size > MaxCollectionBytes {
			err = &plugins.Error{Status: http.StatusRequestEntityTooLarge, Message: fmt.Sprintf(
				"%s has more than %d MiB of records, which is too much to sign. Delete some, or move their data into attachments.", collection, MaxCollectionBytes>>20)}
		}
		return err == nil
	})
	slices.SortFunc(all, byID)
	return all, cmp.Or(err, failed, state.RequireList(list))
}

func (p *publisher) records(collection fsm.Path) (all []record, err error) {
	all, known := p.loaded[collection]
	if !known {
		all, err = read(p.tx, collection, p.admit)
		p.loaded[collection] = all
	}
	return all, err
}

// compare returns what has to change in the collection to, for it to be like from.
func (p *publisher) compare(from, to fsm.Path) (differences, error) {
	want, err := p.records(from)
	if err != nil {
		return nil, err
	}
	have, err := p.records(to)
	all := diff(want, have)
	p.mostChanges = max(p.mostChanges, len(all))
	for _, d := range all { // a record can be older than the plugin, or imported
		if wrong := p.signer.checkRecord(d.new.data); wrong != nil && from == p.source {
			return nil, naming(d.new.id, wrong)
		}
	}
	return all, err
}

// naming adds the id of a record to a refusal, because the request of a step names none.
func naming(id string, err error) error {
	wrong, ok := errors.AsType[*plugins.Error](err)
	if !ok {
		return err
	}
	named := *wrong
	named.Message = fmt.Sprintf("Record '%s': %s", id, wrong.Message)
	return &named
}

// publish makes copies like the collection from, and signs them. It returns the summary of the last one.
func (p *publisher) publish(from fsm.Path, metadata canon.Value, copies ...fsm.Path) (summary map[string]any, err error) {
	if err := p.keepKeys(copies); err != nil {
		return nil, err
	}
	p.ofDrafts = from == p.source
	for _, to := range copies {
		all, err := p.compare(from, to)
		if err != nil {
			return nil, err
		}
		if err := p.write(p.tx, to, all, false); err != nil {
			return nil, err
		}
		if summary, err = all.summary(p.work); err != nil {
			return nil, err
		}
		for i := range all { // what is signed is what is stored, and a hook can edit that
			o, err := p.tx.Get(to.Child("records").Child(all[i].new.id))
			if err != nil {
				return nil, err
			}
			all[i].new.time, all[i].new.data = o.LastModified, o.Data
		}
		p.loaded[to] = all.apply(p.loaded[to])
		if err := p.sign(to, metadata); err != nil {
			return nil, err
		}
	}
	return summary, nil
}

func (p *publisher) ownACL() fsm.ACL {
	if p.user == "" {
		return nil
	}
	return fsm.OwnACL(p.user)
}

// prepare creates a copy and its bucket if they are missing, and returns the time of its records.
func (p *publisher) prepare(tx plugins.Tx, collection fsm.Path) (fsm.Timestamp, error) {
	if err := ensure(tx, fsm.Op{Path: collection.Parent(), ACL: p.ownACL()}); err != nil {
		return 0, err
	}
	public := fsm.NewACL(map[string][]string{"read": {plugins.Everyone}})
	if err := ensure(tx, fsm.Op{Path: collection, ACL: public, LastModified: p.now, HasTime: true}); err != nil {
		return 0, err
	}
	l, err := tx.List(collection.Child("records"))
	if err == nil && l.Timestamp == 0 { // an import has not given it one
		return p.now, raise(tx, collection.Child("records"), p.now)
	}
	return l.Timestamp, err
}

func raise(tx plugins.Tx, list fsm.Path, to fsm.Timestamp) error {
	return tx.Stage(fsm.Op{Type: fsm.OpSetListTimestamp, Path: list, LastModified: to, HasTime: true})
}

// write applies differences to a collection. With restores the records keep their times, by which
// kinto-admin tells what is published.
func (p *publisher) write(tx plugins.Tx, to fsm.Path, all differences, restores bool) error {
	if len(all) > fsm.MaxOps {
		return fsm.ErrTooLarge
	}
	list, bytes := to.Child("records"), 0
	last, err := p.prepare(tx, to)
	source, failed := tx.Get(p.source)
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	// The times end at the clock. If they began there, clients that poll monitor/changes would miss what
	// other collections publish in the next seconds.
	next := max(last, p.now-fsm.Timestamp(len(all)))
	for i := 0; restores && i < len(all); i++ { // new tombstones come after all restored records
		next = max(next, all[i].new.time)
	}
	for _, d := range all.inOrder() {
		next++
		op := fsm.Op{Type: fsm.OpPut, Path: list.Child(d.new.id), Data: d.new.data, LastModified: next, HasTime: true, Exact: true}
		if d.new.data == nil {
			op.Type = fsm.OpDelete
		} else if source.LastModified > p.now && p.backend.remote() {
			op.Data = p.steady(d.new.data, source.LastModified)
		}
		if restores {
			var old fsm.Object
			if old, err = tx.Get(op.Path); op.Type == fsm.OpPut {
				op.ACL, op.LastModified = old.ACL, d.new.time
			}
		}
		if bytes += len(op.Data); bytes > fsm.MaxTxnBytes {
			return fsm.ErrTooLarge
		}
		if err = cmp.Or(err, p.work.Spend(len(op.Data)+writeWork), tx.Write(User, op)); err != nil {
			return naming(d.new.id, err)
		}
	}
	if restores && len(all) > 0 { // or caches would keep what was undone
		return raise(tx, list, next)
	}
	return nil
}

// steady returns the same data in each plan of a request. A record has the time of its collection as the
// version of its schema, and each plan gives another one to a source that the request changes.
func (p *publisher) steady(data canon.Value, changed fsm.Timestamp) canon.Value {
	if version, ok := member(data, "schema").Int(); ok && fsm.Timestamp(version) > p.now && fsm.Timestamp(version) <= changed {
		return canon.Set(data, "schema", fmt.Append(nil, int64(p.now)))
	}
	return data
}

// writeWork is the cost of deciding a write, as bytes of fsm.Work.
const writeWork = 8 << 10

// sign signs a copy as it is. If Autograph has to be asked first, deferred says so.
func (p *publisher) sign(collection fsm.Path, metadata canon.Value) error {
	at, err := p.prepare(p.tx, collection)
	all, failed := p.records(collection)
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	keys, err := fingerprints(p.backend)
	m, at, failed := p.messageAt(collection, all, at)
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	var signatures []canon.Value
	if !p.backend.remote() {
		signatures, err = p.backend.sign(p.ctx, m)
	} else if known, ok := plugins.Recall(p.ctx, signatureOf{p.backend, m.hash}); ok {
		signatures = known.([]canon.Value)
	} else {
		p.unsigned = append(p.unsigned, m)
		return nil
	}
	if err != nil {
		return err
	}
	return cmp.Or(notePublication(p.tx, publication{collection, at, p.request}),
		putSignatures(p.tx, collection, receipt{digest(all), at, p.now, keys, sumOf(m, text(signatures[0], "signature"))}, signatures, metadata))
}

// messageAt returns what to sign for a copy, and its timestamp. It raises that from at if the signature is
// empty, or a restore or an import has broken it, because caches keep the broken changeset under it.
func (p *publisher) messageAt(collection fsm.Path, all []record, at fsm.Timestamp) (message, fsm.Timestamp, error) {
	m, err1 := messageOf(all, at, p.work)
	o, err2 := p.tx.Get(collection)
	l, err3 := p.tx.List(collection.Child("records"))
	last, _, err4 := receipts.Get(p.tx, rowOf(receipts, collection))
	if err := cmp.Or(err1, err2, err3, err4); err != nil || !wasSigned(o.Data) || l.Revision >= fsm.StagedRevision {
		return m, at, err
	}
	if right, err := last.verifies(p.backend, m, o.Data); right || err != nil {
		return m, at, err
	}
	at = max(at+1, p.now)
	m, err := messageOf(all, at, p.work)
	return m, at, cmp.Or(err, raise(p.tx, collection.Child("records"), at))
}

func putSignatures(tx plugins.Tx, collection fsm.Path, what receipt, signatures []canon.Value, metadata canon.Value) error {
	o, err := tx.Get(collection)
	row, failed := receipts.Put(rowOf(receipts, collection), what)
	if err == nil && what.Timestamp > what.At { // clients expect metadata that are not older than the records
		err = raise(tx, collection.List(), what.Timestamp)
	}
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	var list canon.ArrayBuilder
	for _, s := range signatures {
		// Mozilla's tests publish with an Autograph that only gives empty ones, so not all can be refused.
		if text(s, "signature") == "" && signatureIn(o.Data) != "" {
			return fmt.Errorf("autograph has given an empty signature for %s", collection)
		}
		list.Add(s)
	}
	data := withPublished(canon.Set(canon.Set(o.Data, "signatures", list.Value()), "signature", signatures[0]), metadata)
	if err := checkMetadata(o.Data, data); err != nil && metadata != nil {
		return err
	}
	return cmp.Or(tx.Stage(row), put(tx, collection, data, o.ACL))
}

// withPublished returns the data of a copy with the publishedFields of its source.
func withPublished(data, source canon.Value) canon.Value {
	for _, name := range publishedFields {
		if v, ok := source.Get(name); ok {
			data = canon.Set(data, name, v)
		}
	}
	return data
}

// checkMetadata refuses the data of a copy if they grow beyond MaxMetadataBytes.
func checkMetadata(before, after canon.Value) error {
	if len(after) > max(MaxMetadataBytes, len(before)) {
		return &plugins.Error{Status: http.StatusRequestEntityTooLarge, Message: fmt.Sprintf("A published collection can have %d KiB of metadata.", MaxMetadataBytes>>10)}
	}
	return nil
}

// deferred returns the *plugins.Deferred that gets the missing signatures, or nil.
func (p *publisher) deferred() error {
	if len(p.unsigned) == 0 {
		return nil
	}
	known, _ := plugins.Recall(p.ctx, asksSoFar{})
	asks, _ := known.(int)
	if asks == maxAsks {
		return &plugins.Error{Status: http.StatusRequestEntityTooLarge, Message: fmt.Sprintf("One request can ask Autograph %d times. "+
			"Change fewer sources at once, and set a status in a request of its own.", maxAsks)}
	}
	planned := p.tx.Revision()
	return &plugins.Deferred{Work: func(ctx context.Context) error {
		defer p.close()
		plugins.Remember(ctx, asksSoFar{}, asks+1)
		p.signer.hold(ctx, p.source)
		calls, giveUp := context.WithCancel(ctx)
		var watcher sync.WaitGroup
		defer watcher.Wait()
		defer giveUp()
		watcher.Go(func() { // a request that was forwarded has no time to wait for signatures that it cannot use
			if p.ofDrafts && asks < maxRestarts && p.signer.awaitEdit(calls, p.source, planned) {
				giveUp()
			}
		})
		if err := p.ask(calls); calls.Err() == nil {
			return err
		}
		return ctx.Err()
	}}
}

// ask gets the missing signatures. Preview and destination are signed side by side, because edits wait.
func (p *publisher) ask(ctx context.Context) error {
	for _, m := range p.unsigned {
		if err := p.admit(len(m.payload)); err != nil {
			return err
		}
	}
	errs := make([]error, len(p.unsigned))
	var calls sync.WaitGroup
	for i, m := range p.unsigned {
		calls.Go(func() {
			var signatures []canon.Value
			if signatures, errs[i] = p.backend.sign(ctx, m); errs[i] == nil {
				plugins.Remember(ctx, signatureOf{p.backend, m.hash}, signatures)
			}
		})
	}
	calls.Wait()
	return cmp.Or(errs...)
}
