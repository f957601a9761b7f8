package signer

import (
	"testing"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// A record can expire by its time, so it must not become older than it has to.
func TestATimeThatIsTakenMovesOnlyToTheNextFreeOne(t *testing.T) {
	data := canon.Value("{}")
	all := differences{{new: record{"a", 100, data}}, {new: record{"b", 9000, data}}, {new: record{"c", 8998, data}}}
	all.keepTimesApart([]record{{"x", 100, data}, {"y", 9000, data}, {"z", 8999, data}})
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
