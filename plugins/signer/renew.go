package signer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// receipt says what the signature of a copy is for. A restore raises the timestamp, and an import can change
// the records.
type receipt struct {
	Digest    string        `json:"digest"`    // of the records, without their times
	Timestamp fsm.Timestamp `json:"timestamp"` // of their list
	At        fsm.Timestamp `json:"at"`
	Keys      []string      `json:"keys,omitempty"` // see backend.fingerprints
}

var receipts = plugins.NewTable[receipt](plugins.TableOptions{Path: "/buckets/*/signer-receipts"})

// rowOf returns the path of the row for a collection or a group.
func rowOf[T any](table *plugins.Table[T], of fsm.Path) fsm.Path {
	return table.List(of.Parent().ID()).Child(of.ID())
}

var errAltered = errors.New("an import or a restore has changed the published records, so their signature is wrong: approve the source again")

// renewer signs copies again that were overtaken, or whose signatures are old or were broken by a restore.
// Nobody looks on, so it copies no metadata, and signs only records that were approved.
type renewer struct {
	*Signer
	altered map[fsm.Path]fsm.Revision // copies with errAltered, which is not worth a second look until they change

	overtaken map[fsm.Path]overtaking
	newest    fsm.Timestamp // of all publications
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
	for _, p := range copies {
		if r, ok := s.find(p); ok && p != r.source {
			if failed := s.renew(ctx, r, p); failed != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", p, failed))
			}
		}
	}
	return err
}

// renewal is signed outside a transaction, which would not have the time for a large one.
type renewal struct {
	receipt
	revision fsm.Revision // of the records
	payload  []byte
}

// due returns the renewal that a copy needs, or nil.
func (s *renewer) due(v *fsm.View, r resource, p fsm.Path) (*renewal, error) {
	o, err1 := v.Get(p)
	source, err2 := v.Get(r.source)
	l, err3 := v.List(p.Child("records"))
	drafts, err4 := v.List(r.source.Child("records"))
	last, known, err5 := receipts.Get(v, rowOf(receipts, p))
	if !known { // it was imported, and its signature is right unless that is older than its records
		last = receipt{Timestamp: min(l.Timestamp, o.LastModified), At: o.LastModified}
	}
	now, changed := s.host.Now(), max(l.Revision, drafts.Revision, source.Revision)
	broken, old := last.Timestamp != l.Timestamp, s.renewAfter > 0 && int64(now-last.At) >= s.renewAfter.Milliseconds()
	at := s.timeFor(p, l.Timestamp, now)
	if err := cmp.Or(err1, err2, err3, err4, err5); err != nil || canon.Falsy(member(o.Data, "signature")) || !broken && !old && at == l.Timestamp || s.altered[p] == changed {
		return nil, err
	}
	keys, err := checkKeys(r.backend, p, last.Keys)
	if err != nil {
		return nil, err
	}
	unlimited := func(int) error { return nil }
	records, err := read(v, p, unlimited)
	if err != nil {
		return nil, err
	}
	next := &renewal{receipt: receipt{digest(records), at, now, keys}, revision: l.Revision}
	if next.Digest != last.Digest && (known || broken) { // it may have been restored together with its source
		approved, err := read(v, r.source, unlimited)
		if err != nil || text(source.Data, "status") != signed || len(diff(approved, records)) > 0 {
			s.altered[p] = changed
			return nil, cmp.Or(err, errAltered)
		}
	}
	next.payload, err = payload(records, at, v.Work())
	return next, err
}

func (s *renewer) renew(ctx context.Context, r resource, p fsm.Path) error {
	var next *renewal
	err := s.host.Read(func(v *fsm.View) (err error) {
		next, err = s.due(v.For(fsm.NewWork(ctx)), r, p)
		return err
	})
	if err != nil || next == nil {
		return err
	}
	signatures, err := r.backend.sign(ctx, next.payload)
	if err != nil {
		return err
	}
	return s.host.Transact(ctx, func(tx plugins.Tx) error {
		l, err := tx.List(p.Child("records"))
		if err = cmp.Or(err, tx.RequireList(p.Child("records"))); err != nil || l.Revision != next.revision { // it has just been signed
			return err
		}
		if next.Timestamp != l.Timestamp {
			err = raise(tx, p.Child("records"), next.Timestamp)
		}
		err = cmp.Or(err, notePublication(tx, publication{p, next.Timestamp, rand.Text()}), putSignatures(tx, p, next.receipt, signatures, nil))
		if err != nil || p != r.destination || next.Timestamp != l.Timestamp { // to be overtaken must not disturb editors
			return err
		}
		source, err := tx.Get(r.source)
		if err != nil || !source.Exists() {
			return err
		}
		return put(tx, r.source, track(source.Data, lastSignature, User, next.At), source.ACL)
	})
}
