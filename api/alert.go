package api

import (
	"cmp"
	"time"

	"quinto/api/config"
	"quinto/fsm/canon"
)

// alertHeader tells clients that the service will end, or has ended (conformance row 8.3).
const alertHeader = "Alert"

// alert has the two values of the Alert header: hard from the end of the service on, soft before
// it.
type alert struct {
	end        time.Time // zero: no end is planned
	soft, hard string
}

func newAlerts(c *config.Config) alert {
	if c.EOS.Date == "" {
		return alert{}
	}
	url := cmp.Or(c.EOS.URL, c.Project.Docs)
	text := func(code string) string {
		b := canon.AppendString([]byte(`{"code":`), code)
		b = append(b, `,"message":`...)
		if c.EOS.Message == "" {
			b = append(b, "null"...)
		} else {
			b = canon.AppendString(b, c.EOS.Message)
		}
		return string(append(canon.AppendString(append(b, `,"url":`...), url), '}'))
	}
	return alert{end: c.EOS.At, soft: text("soft-eol"), hard: text("hard-eol")}
}

// over reports whether the service has ended.
func (a alert) over(now time.Time) bool { return !a.end.IsZero() && !now.Before(a.end) }

// header returns the value of the Alert header, or "" if no end is planned.
func (a alert) header(now time.Time) string {
	if a.over(now) {
		return a.hard
	}
	return a.soft
}
