package node

import (
	"context"
	"fmt"

	"quinto/fsm"
	"quinto/node/backup"
)

// requestSetting has the last request of an operator for an archive, so that the next leader finds
// it: the cluster's id, and the last entry before the request. It is never deleted.
const requestSetting = "backup/request"

// request asks for an archive. After an error, only this node may know of the request. It still
// tries, because a full disk must not prevent a backup.
func (s *scheduler) request(ctx context.Context) error {
	_, err := s.n.Write(ctx, func(v *fsm.View) ([]fsm.Op, error) {
		return []fsm.Op{{Type: fsm.OpSetSetting, Name: requestSetting, Value: fmt.Appendf(nil, "%s %d", v.ClusterID(), v.Applied())}}, nil
	})
	if err != nil {
		s.unstored.Add(1)
		return err
	}
	// Write only waits for revisions, and a setting has none. The next report of a follower must show it.
	if v, err := s.n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable}); err == nil {
		v.Close()
	}
	return nil
}

// stored returns the entry of the stored request. 0: there is none. A restored
// cluster has one of another cluster, whose entries mean nothing here.
func (s *scheduler) stored() (entry uint64) {
	v, err := s.n.state.View()
	if err != nil {
		return 0 // the next tick looks again
	}
	defer v.Close()
	value, _ := v.Setting(requestSetting) // likewise
	var cluster string
	if _, err := fmt.Sscan(string(value), &cluster, &entry); err != nil || cluster != v.ClusterID() {
		return 0
	}
	return entry
}

// newRequest returns the entry of the stored request, unless this node has tried that. 0: there is none.
func (s *scheduler) newRequest() uint64 {
	if entry := s.stored(); entry != s.handled.Load() {
		return entry
	}
	return 0
}

// isAsked reports whether a request may wait for an archive.
func (s *scheduler) isAsked() bool { return s.unstored.Load() > 0 || s.newRequest() > 0 }

// answers reports whether an archive was begun after the last recovery, and after the stored
// request, if there is one. An archive from before a recovery can have writes that were given up,
// and even later entries, but a restore would take it until there is a newer one.
func (s *scheduler) answers(ctx context.Context, name string) bool {
	if backup.EpochOf(name) < s.n.state.Revision().Epoch() {
		return false
	}
	entry := s.stored()
	if entry == 0 {
		return true
	}
	h, err := backup.HeadIn(ctx, s.place, name)
	return err == nil && h.Index > entry
}
