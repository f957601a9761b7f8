package node

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"quinto/fsm"
	"quinto/node/backup"
)

// requestSetting has the last request of an operator for an archive, so that the next leader finds
// it: the cluster's id, a blank, and the last entry before the request. It is never deleted. Any
// archive with a later entry answers it.
const requestSetting = "backup/request"

// request asks for an archive. After an error, only this node may know of the request. It still
// tries, because a full disk must not prevent a backup.
func (s *scheduler) request(ctx context.Context) error {
	_, err := s.n.Write(ctx, func(v *fsm.View) ([]fsm.Op, error) {
		return []fsm.Op{{Type: fsm.OpSetSetting, Name: requestSetting, Value: fmt.Appendf(nil, "%s %d", v.ClusterID(), v.Applied())}}, nil
	})
	if err != nil {
		s.unstored.Add(1)
	}
	return err
}

// newRequest returns the entry of the stored request, unless this node has dealt with that. 0: there
// is none. A restored cluster has one of another cluster, whose entries mean nothing here.
func (s *scheduler) newRequest() uint64 {
	v, err := s.n.state.View()
	if err != nil {
		return 0 // the next tick looks again
	}
	defer v.Close()
	value, _ := v.Setting(requestSetting) // likewise
	cluster, text, _ := strings.Cut(string(value), " ")
	entry, err := strconv.ParseUint(text, 10, 64)
	if err != nil || cluster != v.ClusterID() || entry == s.handled.Load() {
		return 0
	}
	return entry
}

// isAsked reports whether a request may wait for an archive.
func (s *scheduler) isAsked() bool { return s.unstored.Load() > 0 || s.newRequest() > 0 }

// answers reports whether an archive was begun after the request at entry. 0: there is none.
func (s *scheduler) answers(ctx context.Context, name string, entry uint64) bool {
	if entry == 0 {
		return true
	}
	h, err := backup.HeadIn(ctx, s.place, name)
	return err == nil && h.Index > entry
}
