package changes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// broadcast is the timestamp that was last announced. It is replicated, because Mozilla's push service wakes
// all clients whenever the answer differs from the last one.
type broadcast struct {
	Timestamp fsm.Timestamp `json:"timestamp"`
	Expires   fsm.Timestamp `json:"expires"`
}

var broadcasts = plugins.NewTable[broadcast](plugins.TableOptions{Path: "/changes/all/broadcasts"})

// broadcastTTL is how long a broadcast is remembered, in ms.
const broadcastTTL = 24 * 3600 * 1000

// next returns what to announce after b. All values are in ms.
func (b broadcast) next(newest, now, interval fsm.Timestamp) broadcast {
	due := now-b.Timestamp > interval && newest > b.Timestamp && (newest-b.Timestamp > interval || now-newest > interval)
	if newest != 0 && (due || now >= b.Expires) {
		return broadcast{newest, now + broadcastTTL}
	}
	return b
}

// broadcast answers with the newest published timestamp, but changes its answer only now and then.
func (c *Changes) broadcast(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	at := broadcasts.List().Child("monitor")
	last, _, err := broadcasts.Get(r.View, at)
	all, failed := c.entries(r.View)
	if err = errors.Join(err, failed); err != nil {
		return nil, err
	}
	var newest fsm.Timestamp
	for _, o := range all {
		if !strings.Contains(string(canon.Delete(o.Data, "host")), "-preview") {
			newest = max(newest, o.LastModified)
		}
	}
	now := last.next(newest, r.Now, fsm.Timestamp(c.debounce*1000))
	plan := &plugins.RoutePlan{Response: plugins.RouteResponse{Status: http.StatusOK,
		Body: fmt.Appendf(nil, `{"broadcasts":{"remote-settings/monitor_changes":"\"%d\""},"code":200}`, now.Timestamp)}}
	if now != last && !c.settings.ReadOnly {
		plan.Ops = make([]fsm.Op, 1)
		plan.Ops[0], err = broadcasts.Put(at, now)
	}
	return plan, err
}
