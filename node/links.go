package node

import (
	"context"
	"errors"
	"time"

	"quinto/api"
	"quinto/api/attach"
	"quinto/api/attach/files"
	"quinto/api/attach/links"
	"quinto/fsm"
	"quinto/internal/wait"
)

const (
	// linksEvery is the shortest time between two sweeps of the rows of files.
	linksEvery = 250 * time.Millisecond
	// expiryEvery is the time between two searches for uploads that have expired.
	expiryEvery = time.Minute
	// linksRest is the pause after a step of a sweep, as a multiple of the time that it computed.
	linksRest = 20
	// linksTimeout bounds the wait for the transaction of a step.
	linksTimeout = 5 * time.Second
)

// transfers returns what answers uploads and downloads, or nil.
func (n *Node) transfers(service attach.Service) api.Files {
	if n.files == nil {
		return nil
	}
	return attach.New(service, n.files, n.config, n.cluster)
}

// confirmFile implements resource.ConfirmFile.
func (n *Node) confirmFile(ctx context.Context, name string, size int64) (release func(), err error) {
	return n.files.Confirm(ctx, files.File{Name: name, Size: size})
}

// sweepLinks sweeps the rows of files whenever this node leads and the state has changed, until the
// node stops. The first pass is a thorough one.
func (n *Node) sweepLinks() {
	rules := included[links.Rules](n.plugins)
	var swept fsm.Revision
	for rules != nil && wait.Sleep(n.ctx, linksEvery) {
		v, _, err := n.cluster.LeaderView()
		if err != nil {
			continue
		}
		at := v.Revision()
		v.Close()
		if at == swept {
			continue
		}
		switch err := n.pass(linksRest, (&links.Sweep{Rules: rules, Thorough: swept == 0}).Step); {
		case err == nil:
			swept = at
		case errors.Is(err, fsm.ErrCorrupt):
			n.log.Error("rows of files cannot be swept", "error", err)
			wait.Sleep(n.ctx, time.Minute)
		default:
			n.log.Debug("the sweep of the rows of files begins again", "error", err)
		}
	}
}

// expireUploads ends resumable uploads that were given up or have lost their collection, while
// this node leads.
func (n *Node) expireUploads() {
	for n.files != nil && wait.Sleep(n.ctx, expiryEvery) {
		if err := n.pass(linksRest, (&links.Expiry{Now: n.cluster.Now()}).Step); errors.Is(err, fsm.ErrCorrupt) {
			n.log.Error("rows of files cannot be swept", "error", err)
		}
	}
}

// pass proposes the transactions of step, while this node leads, until there are no more. After each
// it rests for a multiple of the time that step took. The error is fsm.ErrClosed if the node stops.
func (n *Node) pass(rest int, step func(*fsm.View) (fsm.Txn, bool, error)) error {
	for {
		begun := time.Now()
		v, _, err := n.cluster.LeaderView()
		if err != nil {
			return err
		}
		t, more, err := step(v)
		v.Close()
		took := time.Since(begun)
		if err == nil && t.Changes() {
			ctx, cancel := context.WithTimeout(context.Background(), linksTimeout)
			t.Now = n.cluster.Now()
			_, err = n.cluster.Propose(ctx, t)
			cancel()
		}
		if err == nil && !wait.Sleep(n.ctx, time.Duration(rest)*took) {
			err = fsm.ErrClosed
		}
		if err != nil || !more {
			return err
		}
	}
}
