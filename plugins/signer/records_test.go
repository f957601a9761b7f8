package signer

import (
	"testing"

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
