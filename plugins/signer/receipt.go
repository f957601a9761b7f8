package signer

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"math/big"
	"net/http"
	"slices"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// receipt says what the signature of a copy is for. Restores and imports pass no hook, and can change times
// and records. Without an approval, records are only signed if their receipt or their signature fits them.
type receipt struct {
	Digest    string        `json:"digest"`    // of the records, without their times
	Timestamp fsm.Timestamp `json:"timestamp"` // of their list
	At        fsm.Timestamp `json:"at"`
	Keys      []string      `json:"keys,omitempty"` // see checkKeys
	Signed    string        `json:"signed"`         // see sumOf
}

// receipts go where their bucket goes.
var receipts = plugins.NewTable[receipt](plugins.TableOptions{Path: "/buckets/*/signer-receipts", Export: true})

// rowOf returns the path of the row for a collection or a group.
func rowOf[T any](table *plugins.Table[T], of fsm.Path) fsm.Path {
	return table.List(of.Parent().ID()).Child(of.ID())
}

var errAltered = &plugins.Error{Status: http.StatusConflict,
	Message: "The published records are not those that were signed, as after an import or a restore. Check all records of the source, and have it approved again."}

func signatureIn(metadata canon.Value) string {
	return text(member(metadata, "signature"), "signature")
}

// wasSigned reports whether a copy has ever been signed, also if Autograph gave an empty signature.
func wasSigned(metadata canon.Value) bool {
	return member(metadata, "signature").Kind() == canon.Object
}

// sumOf ties a signature to its payload. It takes no public key, which Autograph need not tell.
func sumOf(m message, signature string) string {
	return plugins.Digest(string(m.hash[:]) + signature)
}

// verifies reports whether the signature in the metadata of a copy is right for a payload.
func (r receipt) verifies(b backend, m message, metadata canon.Value) (bool, error) {
	if signature := signatureIn(metadata); signature == "" || r.Signed == sumOf(m, signature) {
		return signature != "", nil
	}
	const half = sha512.Size384
	keys, err := b.publicKeys()
	both, _ := base64.URLEncoding.DecodeString(signatureIn(metadata)) // the rest of a wrong one does not verify
	for _, key := range keys {
		if len(both) == 2*half && ecdsa.Verify(key, m.hash[:], new(big.Int).SetBytes(both[:half]), new(big.Int).SetBytes(both[half:])) {
			return true, nil
		}
	}
	return false, err
}

// checkUnaltered returns errAltered unless a copy has the records that were signed, or is still blank.
func (p *publisher) checkUnaltered(collection fsm.Path) error {
	all, err1 := p.records(collection)
	o, err2 := p.tx.Get(collection)
	l, err3 := p.tx.List(collection.Child("records"))
	last, _, err4 := receipts.Get(p.tx, rowOf(receipts, collection))
	if err := cmp.Or(err1, err2, err3, err4); err != nil || last.Digest == digest(all) || len(all) == 0 && signatureIn(o.Data) == "" {
		return err
	}
	m, err := messageOf(all, l.Timestamp, p.work)
	right, failed := last.verifies(p.backend, m, o.Data)
	if err = cmp.Or(err, failed); err != nil || right {
		return err
	}
	return errAltered
}

// keepKeys is checkKeys for copies that are about to be published. Altered ones are exempt, as to-resign
// could not give them other keys.
func (p *publisher) keepKeys(copies []fsm.Path) error {
	altered := func(at fsm.Path) bool { return errors.Is(p.checkUnaltered(at), errAltered) }
	own, failed := fingerprints(p.backend)
	for _, to := range copies {
		last, _, err := receipts.Get(p.tx, rowOf(receipts, to))
		if err = cmp.Or(err, failed); err != nil || p.anyKeys {
			return err
		}
		if err := checkKeys(own, to, last.Keys); err != nil && !slices.ContainsFunc(p.copies(), altered) {
			return err
		}
	}
	return nil
}
