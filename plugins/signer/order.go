package signer

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"

	"quinto/fsm"
	"quinto/plugins"
)

// A copy gets its timestamp before it is signed. So another one can be committed first with a later
// timestamp, and a client that polls monitor/changes with that as _since never hears of the slower one.
// Publications do not wait for each other. The leader finds those that were overtaken, and signs them
// again with a newer timestamp.

// maxPublications bounds the rows that one round of renewals looks at.
const maxPublications = 10_000

// publication says that a copy has got a new timestamp. The rows are in the order of their commits.
type publication struct {
	Copy      fsm.Path      `json:"copy"`
	Timestamp fsm.Timestamp `json:"timestamp"`
	// Request is the same for the rows of one transaction, between which no client can poll.
	Request string `json:"request"`
}

var publications = plugins.NewTable[publication](plugins.TableOptions{Path: "/signer/all/publications"})

// notePublication adds a row, unless the copy was last signed with the same timestamp.
func notePublication(tx plugins.Tx, what publication) error {
	last, _, err := receipts.Get(tx, rowOf(receipts, what.Copy))
	if err != nil || last.Timestamp == what.Timestamp {
		return err
	}
	row, err := publications.Put(publications.List().Child(rand.Text()), what)
	if err != nil {
		return err
	}
	return tx.Stage(row)
}

// findOvertaken sets s.overtaken and s.newest, and deletes the rows that a later round will not need.
func (s *renewer) findOvertaken(ctx context.Context) error {
	var ids []string
	var rows []publication
	needed := map[int]bool{}
	s.overtaken, s.newest = map[fsm.Path]fsm.Timestamp{}, 0
	err := s.host.Read(func(v *fsm.View) error {
		err := publications.Scan(v, publications.List(), func(at fsm.Path, row publication) bool {
			ids, rows = append(ids, at.ID()), append(rows, row)
			return len(rows) < maxPublications
		})
		newest, before := -1, -1 // the rows with the greatest timestamp: so far, and in earlier transactions
		for i, row := range rows {
			if i > 0 && row.Request != rows[i-1].Request {
				before = newest
			}
			l, failed := v.List(row.Copy.Child("records"))
			if err = cmp.Or(err, failed); l.Timestamp < row.Timestamp { // the copy was deleted
				continue
			}
			if row.Timestamp > s.newest {
				newest, s.newest = i, row.Timestamp
			}
			if before >= 0 && row.Timestamp <= rows[before].Timestamp && row.Timestamp == l.Timestamp {
				s.overtaken[row.Copy], needed[i], needed[before] = row.Timestamp, true, true
			}
		}
		needed[newest] = true
		return err
	})
	maps.DeleteFunc(s.took, func(p fsm.Path, _ fsm.Timestamp) bool { return s.overtaken[p] == 0 })
	trim := publications.DeleteIn(publications.List())
	for i, id := range ids {
		if !needed[i] {
			trim.Members = append(trim.Members, id)
		}
	}
	if err != nil || len(trim.Members) == 0 {
		return err
	}
	return s.host.Write(ctx, func(*fsm.View) ([]fsm.Op, error) { return []fsm.Op{trim}, nil })
}

// timeFor returns the timestamp that a copy needs, which has the timestamp own.
func (s *renewer) timeFor(p fsm.Path, own, now fsm.Timestamp) fsm.Timestamp {
	if late, ok := s.overtaken[p]; !ok || late != own {
		return own
	}
	// The time at which it will be committed, or a large one on a busy server would always be overtaken.
	s.newest = max(s.newest+1, now+s.took[p])
	return s.newest
}
