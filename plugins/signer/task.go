package signer

import (
	"cmp"
	"context"
	"errors"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// checkEvery is how often the leader looks for old signatures, and tries again what has failed.
const checkEvery = 10 * time.Second

// Attach implements plugins.LeaderTask.
func (s *Signer) Attach(h plugins.Host) { s.host = h }

// Lead implements plugins.LeaderTask: it creates the sources, and renews signatures.
func (s *Signer) Lead(ctx context.Context) {
	s.leads.Store(true)
	defer s.leads.Store(false)
	renewer := &renewer{Signer: s, seen: map[fsm.Path]verdict{}, took: map[fsm.Path]fsm.Timestamp{}}
	for created := s.creators == nil; !s.passive; {
		var err error
		if !created {
			err = s.host.Transact(ctx, s.createSources)
			created = err == nil
			s.start()
		}
		if err = errors.Join(err, renewer.findOvertaken(ctx), renewer.renewAll(ctx)); err != nil && ctx.Err() == nil {
			s.log.Error("the signer will try again to create sources or renew signatures", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(min(checkEvery, cmp.Or(s.renewAfter/2, checkEvery))):
		}
	}
}

// starting returns a *plugins.Deferred while this node leads, but has not yet tried to create the sources.
// So they are there when it first looks healthy, and nobody takes their names before.
func (s *Signer) starting() error {
	if s.creators != nil && !s.passive && s.started.Err() == nil && s.host.Read(func(*fsm.View) error { return nil }) == nil {
		return &plugins.Deferred{Work: s.awaitStart}
	}
	return nil
}

func (s *Signer) awaitStart(ctx context.Context) error {
	select {
	case <-s.started.Done():
	case <-ctx.Done():
	}
	return ctx.Err()
}

// createSources creates the missing sources. As in the original, they get neither groups nor a status.
func (s *Signer) createSources(tx plugins.Tx) error {
	for _, r := range s.resources {
		bucket, collection := fsm.Scopes(r.source)
		for _, p := range []fsm.Path{bucket, cmp.Or(collection, bucket)} {
			if err := ensure(tx, fsm.Op{Path: p, ACL: fsm.NewACL(map[string][]string{"write": s.creators})}); err != nil {
				return err
			}
		}
	}
	return nil
}
