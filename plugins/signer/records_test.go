package signer

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// tombstones is a list that has one at each of these times, which rise.
type tombstones struct {
	fsm.Reader
	times []fsm.Timestamp
}

func (l tombstones) Scan(_ fsm.Path, opt fsm.ScanOptions, f func(*fsm.Object) bool) error {
	o, times := &fsm.Object{Deleted: true}, slices.All(l.times)
	if opt.Reverse {
		times = slices.Backward(l.times)
	}
	for _, o.LastModified = range times {
		if (opt.End == nil || o.LastModified < opt.End.LastModified) && !f(o) {
			break
		}
	}
	return nil
}

// An editor can leave any number of them, and no limit of the signer counts them.
func TestARollbackKeepsNoTombstonesInMemory(t *testing.T) {
	const n = 1_000_000
	list := tombstones{times: make([]fsm.Timestamp, n)}
	for i := range list.times {
		list.times[i] = fsm.Timestamp(100 + i)
	}
	all := differences{{new: record{"a", n, canon.Value("{}")}}}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := all.keepTimesApartIn(list, "/"+src)
	runtime.ReadMemStats(&after)
	if bytes := after.TotalAlloc - before.TotalAlloc; err != nil || all[0].new.time != 99 || bytes > 4*n {
		t.Errorf("the time is %d, for %d bytes: %v", all[0].new.time, bytes, err)
	}
}

// A record can expire by its time, so it must not become older than it has to.
func TestATimeThatIsTakenMovesOnlyToTheNextFreeOne(t *testing.T) {
	data := canon.Value("{}")
	all := differences{{new: record{"a", 100, data}}, {new: record{"b", 9000, data}}, {new: record{"c", 8998, data}}}
	all.keepTimesApartIn(tombstones{times: []fsm.Timestamp{100, 8999, 9000}}, "/"+src)
	if a, b, c := all[0].new.time, all[1].new.time, all[2].new.time; a != 99 || b != 8998 || c != 8997 {
		t.Errorf("the times are %d, %d and %d", a, b, c)
	}
}

// A client that pages through changes with _before would miss one of the two.
func TestARollbackGivesNoRecordTheTimeOfATombstone(t *testing.T) {
	ahead := fsm.Timestamp(time.Now().Add(time.Hour).UnixMilli())
	at := func(kind fsm.OpType, path string, when fsm.Timestamp) fsm.Op {
		op := fsm.Op{Type: kind, Path: fsm.Path("/" + path), LastModified: when, HasTime: true, Exact: true}
		if kind == fsm.OpPut {
			op.Data = []byte("{}")
		}
		return op
	}
	for name, drafts := range map[string][]fsm.Op{ // the published record has the time ahead+1
		"an old one":          {at(fsm.OpPut, src+"/records/x", ahead), at(fsm.OpDelete, src+"/records/x", ahead+1)},
		"one of the rollback": {at(fsm.OpPut, src+"/records/x", ahead)},
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t)
			s.put("a", "{}")
			s.stage(at(fsm.OpSetListTimestamp, dst+"/records", ahead))
			s.publish()
			s.do(200, "ed", "DELETE", src+"/records/a", "")
			s.stage(drafts...)
			s.ask(200, "ed", toRollback)
			all, times := s.get(src+"/records?_since=0"), map[string]bool{}
			for r := range all.Elements {
				times[string(member(r, "last_modified"))] = true
			}
			if all.Len() != 2 || len(times) != 2 {
				t.Errorf("the changes are %s", all)
			}
		})
	}
}
