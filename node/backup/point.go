package backup

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"quinto/fsm"
)

// ErrPoint: the archives and segments do not contain the point.
var ErrPoint = errors.New("not in the archive")

// Point says what to restore: the state at a time, at a revision, or, if neither is set, the
// latest one.
type Point struct{ fsm.Bound }

// Latest is the word for the latest state.
const Latest = "latest"

// ParsePoint reads a time of RFC 3339, a revision, or Latest.
func ParsePoint(text string) (Point, error) {
	if text == Latest {
		return Point{}, nil
	}
	if n, err := strconv.ParseUint(text, 10, 63); err == nil && n > 0 {
		return Point{fsm.Bound{Revision: fsm.Revision(n)}}, nil
	}
	t, err := time.Parse(time.RFC3339Nano, strings.ToUpper(text))
	if err != nil || t.UnixMilli() <= 0 {
		return Point{}, fmt.Errorf("%q: not a time like 2026-11-22T13:05:00Z, a revision, or %s", text, Latest)
	}
	return Point{fsm.Bound{Time: fsm.Timestamp(t.UnixMilli())}}, nil
}

// TimeText formats a time in ms for messages, as RFC 3339.
func TimeText(t fsm.Timestamp) string {
	return time.UnixMilli(int64(t)).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

// String returns p as messages show it.
func (p Point) String() string {
	switch {
	case p.Revision != 0:
		return fmt.Sprintf("revision %d", p.Revision)
	case p.Time != 0:
		return TimeText(p.Time)
	default:
		return Latest
	}
}

// Has reports whether the state of an archive is at or before p, and in the same epoch.
func (p Point) Has(h *Head) bool {
	switch {
	case p.Revision != 0:
		return h.Revision <= p.Revision && h.Revision.Epoch() == p.Revision.Epoch()
	case p.Time != 0:
		return h.Clock <= p.Time
	default:
		return true
	}
}

// Row describes an archive in a list, and how far the segments after it reach.
type Row struct {
	Name     string        `json:"name"`
	Cluster  string        `json:"cluster"`
	Revision fsm.Revision  `json:"revision"`
	Index    uint64        `json:"index"`
	Clock    fsm.Timestamp `json:"clock"` // time of the newest write in the archive, ms
	Made     fsm.Timestamp `json:"made"`
	Bytes    int64         `json:"bytes"` // size of the archive
	Files    Files         `json:"files,omitzero"`
	// Encrypted says that a restore needs a private key.
	Encrypted bool `json:"encrypted,omitempty"`
	// The archive and Segments segments together reach the entry ToIndex, whose time is To, in
	// whole seconds.
	Segments int           `json:"segments"`
	To       fsm.Timestamp `json:"to"` // ms; Clock if there are no segments
	ToIndex  uint64        `json:"to_index"`
	// Gap is what is missing before the next segment; nil: nothing is.
	Gap *Gap `json:"gap,omitempty"`
	// Problem says why the archive cannot be read. The other fields except Name are then empty.
	Problem string `json:"problem,omitempty"`
}

// List describes the archives of a place, cluster by cluster, the oldest first, and returns the
// segments too. It only reads the heads of archives.
func List(ctx context.Context, p Storage) ([]Row, []Segment, error) {
	names, err := p.List(ctx)
	if err != nil {
		return nil, nil, err
	}
	segments, err := Segments(ctx, p)
	if err != nil {
		return nil, nil, err
	}
	rows := []Row{}
	for _, name := range ByAge(names, "") {
		h, size, err := peekIn(ctx, p, name)
		if ctx.Err() != nil {
			return nil, nil, err
		}
		if err != nil {
			rows = append(rows, Row{Name: name, Problem: err.Error()})
			continue
		}
		r := Row{Name: name, Cluster: h.Cluster, Revision: h.Revision, Index: h.Index, Clock: h.Clock, Made: h.Made, Bytes: size, Files: h.Files, To: h.Clock, ToIndex: h.Index}
		row, gap := Follow(segments, h.Cluster, h.Revision.Epoch(), h.Index)
		r.Segments, r.Gap, r.Encrypted = len(row), gap, h.Recipients != ""
		for _, s := range row {
			r.To, r.ToIndex = max(r.To, fsm.Timestamp(s.Time.UnixMilli())), s.Last
		}
		rows = append(rows, r)
	}
	return rows, segments, nil
}

// Window is a span of time that can be restored, in one epoch of a cluster.
type Window struct {
	Cluster string        `json:"cluster"`
	From    fsm.Timestamp `json:"from"` // ms
	To      fsm.Timestamp `json:"to"`   // ms
	// FromRevision is the revision of the archive with which the window begins.
	FromRevision fsm.Revision `json:"from_revision"`
	// ToIndex is the last log entry in the window.
	ToIndex uint64 `json:"to_index"`
}

// Windows returns the times that can be restored with the rows of List. It joins windows that
// overlap.
func Windows(rows []Row) []Window {
	all := []Window{}
	for _, r := range rows {
		if r.Problem != "" {
			continue
		}
		joined := false
		for i := range all {
			w := &all[i]
			if w.Cluster == r.Cluster && w.FromRevision.Epoch() == r.Revision.Epoch() && r.Index <= w.ToIndex {
				w.To, w.ToIndex, joined = max(w.To, r.To), max(w.ToIndex, r.ToIndex), true
			}
		}
		if !joined {
			all = append(all, Window{r.Cluster, r.Clock, r.To, r.Revision, r.ToIndex})
		}
	}
	return all
}
