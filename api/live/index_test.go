package live

import (
	"fmt"
	"slices"
	"testing"

	"quinto/fsm"
)

func TestResumedStreamReadsOnlyItsOwnEvents(t *testing.T) {
	n, h := begin(t)
	n.write(put("/buckets/b/collections/busy", "{}"))
	first := n.Revision()
	var own []fsm.Revision
	for range 9 { // the index grows between the reads, and beyond two segments
		var ops []fsm.Op
		for i := range fsm.Revision(1000) {
			r, to := n.Revision()+1+i, "/buckets/b/collections/busy/records"
			if r%701 == 0 || (r+1)%segmentRevisions < 3 {
				to, own = list, append(own, r)
			}
			ops = append(ops, put(fmt.Sprint(to, "/r", r), "{}"))
		}
		n.write(ops...)
		w, v, refusal := h.Watch(t.Context(), from("127.0.0.1"), 0)
		if refusal != nil {
			t.Fatalf("%s", refusal.Body)
		}
		for i, after := range append([]fsm.Revision{first}, own...) {
			var read []fsm.Revision
			err := h.events(w, v, after, func(e *fsm.Event) bool { read = append(read, e.Revision); return true })
			if err != nil || !slices.Equal(read, own[i:]) {
				t.Errorf("after %d: %d events instead of %v: %v", after, len(read), own[i:], err)
			}
		}
		v.Close()
	}
}
