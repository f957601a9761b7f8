package signer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// renewEmptyAfter is how long a copy keeps an empty signature, which no client accepts.
const renewEmptyAfter = time.Minute

// renewer signs copies again that were overtaken, or whose signatures are old or were broken by a restore.
// Nobody looks on, so it copies no metadata, and signs only records that were approved.
type renewer struct {
	*Signer
	seen map[fsm.Path]verdict

	overtaken map[fsm.Path]fsm.Timestamp // with their own timestamps
	newest    fsm.Timestamp              // of all publications
	took      map[fsm.Path]fsm.Timestamp // ms, to sign a copy that is still overtaken
}

// verdict saves reading a copy again, until something changes after the revision.
type verdict struct {
	revision fsm.Revision
	err      error // errAltered, or nil
}

func (s *renewer) renewAll(ctx context.Context) error {
	var copies []fsm.Path
	err := s.host.Read(func(v *fsm.View) (err error) {
		for _, r := range s.resources {
			for _, p := range r.copies() {
				if !r.perBucket() {
					copies = append(copies, p)
					continue
				}
				err = cmp.Or(err, v.Scan(p.Child("collections"), fsm.ScanOptions{}, func(o *fsm.Object) bool {
					copies = append(copies, o.Path)
					return true
				}))
			}
		}
		return err
	})
	slices.Sort(copies)
	maps.DeleteFunc(s.seen, func(p fsm.Path, _ verdict) bool {
		_, exists := slices.BinarySearch(copies, p)
		return !exists
	})
	keys := map[backend][]string{} // read once in a round
	for _, p := range copies {
		r, ok := s.find(p)
		if !ok || p == r.source {
			continue
		}
		var failed error
		if keys[r.backend] == nil {
			keys[r.backend], failed = fingerprints(r.backend)
		}
		if failed == nil {
			failed = s.renew(ctx, r, p, keys[r.backend])
		}
		if failed != nil {
			s.count("failed_renewals", 1, p)
			err = errors.Join(err, fmt.Errorf("%s: %w", p, failed))
		}
	}
	return err
}

// renewal is signed outside a transaction, which would not have the time for a large one.
type renewal struct {
	receipt
	revision fsm.Revision // of the records
	message  message      // empty: an import has brought a good signature, which only lacks its receipt
}

// due returns the renewal that a copy needs, or nil. Other keys are an error even before they are needed.
func (s *renewer) due(v *fsm.View, r resource, p fsm.Path, keys []string) (*renewal, error) {
	o, err1 := v.Get(p)
	l, err2 := v.List(p.Child("records"))
	row, err3 := v.Get(rowOf(receipts, p))
	last, known, err4 := receipts.Get(v, rowOf(receipts, p))
	if !known {
		last.At = o.LastModified
	}
	now, changed, seen := s.host.Now(), max(l.Revision, o.Revision, row.Revision), s.seen[p]
	at := s.timeFor(p, l.Timestamp, now)
	age := time.Duration(now-last.At) * time.Millisecond
	fresh := at == l.Timestamp && (s.renewAfter == 0 || age < s.renewAfter) && (signatureIn(o.Data) != "" || age < renewEmptyAfter)
	if err := cmp.Or(err1, err2, err3, err4); err != nil || !wasSigned(o.Data) {
		return nil, err
	}
	if seen.revision == changed && (fresh || seen.err != nil) {
		return nil, cmp.Or(seen.err, checkKeys(keys, p, last.Keys))
	}
	records, err := read(v, p, func(int) error { return nil })
	m, failed := messageOf(records, l.Timestamp, v.Work())
	if err = cmp.Or(err, failed); err != nil {
		return nil, err
	}
	next := &renewal{receipt: receipt{Digest: digest(records), Timestamp: at, At: last.At, Keys: keys, Signed: sumOf(m, signatureIn(o.Data))}, revision: l.Revision}
	right, err := last.verifies(r.backend, m, o.Data)
	switch {
	case err != nil:
		return nil, err
	case !right && next.Digest != last.Digest:
		s.seen[p] = verdict{changed, errAltered}
		return nil, errAltered
	case fresh && next.Signed == last.Signed:
		s.seen[p] = verdict{changed, nil}
		return nil, checkKeys(keys, p, last.Keys)
	case right && next.Signed != last.Signed:
		next.Timestamp = l.Timestamp
		return next, nil
	case !right: // caches keep the broken changeset under the present timestamp
		next.Timestamp = max(at, l.Timestamp+1, now)
	}
	next.At = now
	if err = checkKeys(keys, p, last.Keys); err == nil {
		next.message, err = messageOf(records, next.Timestamp, v.Work())
	}
	return next, err
}

func (s *renewer) renew(ctx context.Context, r resource, p fsm.Path, keys []string) error {
	var next *renewal
	err := s.host.Read(func(v *fsm.View) (err error) {
		next, err = s.due(v.For(fsm.NewWork(ctx)), r, p, keys)
		return err
	})
	if err != nil || next == nil {
		return err
	}
	var signatures []canon.Value
	if next.message.payload != nil {
		if signatures, err = r.backend.sign(ctx, next.message); err != nil {
			return err
		}
		next.Signed = sumOf(next.message, text(signatures[0], "signature"))
		s.took[p] = s.host.Now() - next.At
	}
	return s.host.Transact(ctx, func(tx plugins.Tx) error {
		l, err := tx.List(p.Child("records"))
		if err = cmp.Or(err, tx.RequireList(p.Child("records"))); err != nil || l.Revision != next.revision { // it has just been signed
			return err
		}
		if signatures == nil {
			row, err := receipts.Put(rowOf(receipts, p), next.receipt)
			return cmp.Or(err, tx.Stage(row))
		}
		if next.Timestamp != l.Timestamp {
			err = raise(tx, p.Child("records"), next.Timestamp)
		}
		err = cmp.Or(err, notePublication(tx, publication{p, next.Timestamp, rand.Text()}), putSignatures(tx, p, next.receipt, signatures, nil))
		if err != nil || p != r.destination || next.Timestamp != l.Timestamp { // to be overtaken must not disturb editors
			return err
		}
		source, err := tx.Get(r.source)
		frozen, failed := tx.Get(fsm.FrozenList.Child(r.source.Parent().ID()))
		if err = cmp.Or(err, failed); err != nil || !source.Exists() || frozen.Exists() {
			return err
		}
		return put(tx, r.source, track(source.Data, lastSignature, User, next.At), source.ACL)
	})
}
