package push

import (
	"time"

	"quinto/fsm"
)

const (
	sweepEvery    = time.Hour
	sweepLists    = 100                    // that one step looks at
	sweepPause    = 100 * time.Millisecond // between two steps
	sweepFailures = 50                     // after which the rest waits for the next sweep
)

// sweep deletes the subscriptions whose sessions have ended. They get nothing in any case, but those
// of quiet collections would stay for ever.
func (s *sender) sweep() {
	for from, failures := users+"/", 0; from != "" && failures < sweepFailures && s.pause(sweepPause); {
		next, err := s.sweepFrom(from)
		if err != nil {
			s.log.Debug("push: old subscriptions could not be deleted yet", "error", err)
			failures++
			continue
		}
		from = next
	}
}

// sweepFrom does one step, and returns where the next begins; "": it was the last.
func (s *sender) sweepFrom(first fsm.Path) (next fsm.Path, err error) {
	var lists []fsm.Path
	err = s.host.Read(func(v *fsm.View) error {
		left := sweepLists
		return v.ListsFrom(first, func(list fsm.Path, l fsm.ListInfo) bool {
			switch left--; {
			case !list.Under(users):
				return false
			case left < 0:
				next = list
			case subscriptions.Has(list) && l.Count > 0:
				lists = append(lists, list)
			}
			return next == ""
		})
	})
	for i := 0; i < len(lists) && err == nil; i++ {
		err = s.host.Write(s.ctx, func(v *fsm.View) ([]fsm.Op, error) { return s.prune(v, lists[i], PerUser) })
	}
	return next, err
}
