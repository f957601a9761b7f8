package live

import (
	"time"

	"quinto/plugins/kit/fairqueue"
)

// The reader holds up all streams of the node while it decides for one, and a user can make that
// slow for his own. So each client has a debt within one pass of the reader: the time beyond
// decisionTime for each decision. With too much of it, his streams are put aside.
const (
	decisionTime = 100 * time.Microsecond
	maxDebt      = 20 * time.Millisecond
	maxLoan      = maxDebt / 10 // for one decision, which may only have waited for a processor
)

// maxPass is how long a pass of the reader decides for those who follow the whole server. Each of them
// costs a decision for each change of anybody, so together they could leave it ever further behind.
const maxPass = 20 * time.Millisecond

// pass is the reader's work on the new events of one view.
type pass struct {
	begun time.Time
	debts map[fairqueue.Client]time.Duration // of the clients whose decisions were slow
}

func newPass() *pass { return &pass{begun: time.Now(), debts: map[fairqueue.Client]time.Duration{}} }

// sendToAll sends the change to the streams of the whole server, or puts them aside.
func (d *delivery) sendToAll() {
	all := d.hub.byScope[""]
	if len(all) == 0 || time.Since(d.begun) <= maxPass {
		d.sendTo(all)
		return
	}
	for st := range all {
		if d.Event.Revision > st.skip {
			st.putAside(d)
		}
	}
}

// each decides for a set of streams.
func (d *delivery) each(set map[*Stream]struct{}, decide func(*Stream)) {
	for st := range set {
		d.decide(st, decide)
	}
}

// decide decides for a stream, or puts it aside.
func (d *delivery) decide(st *Stream, decide func(*Stream)) {
	debt := d.debts[st.who]
	if debt > maxDebt {
		st.putAside(d)
		return
	}
	begun := time.Now()
	decide(st)
	if loan := min(time.Since(begun)-decisionTime, maxLoan); loan > 0 || debt > 0 {
		d.debts[st.who] = max(debt+loan, 0)
	}
}

// putAside lets a stream go on from this change by itself, in turn with the others that catch up,
// until it joins again. Its client notices only the delay. The caller holds the hub's lock.
func (st *Stream) putAside(d *delivery) {
	st.skip = max(st.skip, d.Event.Revision-1)
	if st.wake != nil {
		st.skip = d.view.Revision() // it reads the log anyway
		st.wakeFeed()
		return
	}
	st.unregister()
	st.aside = true
	st.hub.wg.Go(func() { st.catchUp(nil, "") })
}
