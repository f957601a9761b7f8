package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"quinto/fsm"
)

// The archives of one cluster are in the order of their revisions. The time in a name is that
// of one node's clock, and clocks jump, so time only decides between archives of different
// clusters.

// stateName is the content of an archive's name.
type stateName struct {
	name     string
	cluster  string // the beginning of its id
	made     time.Time
	revision fsm.Revision
}

func parseName(name string) (s stateName, ok bool) {
	m := nameForm.FindStringSubmatch(name)
	if m == nil {
		return s, false
	}
	made, err := time.Parse(nameTime, m[2])
	if err != nil {
		return s, false
	}
	revision, err := strconv.ParseUint(m[3], 10, 63)
	return stateName{name, m[1], made, fsm.Revision(revision)}, err == nil
}

func (s stateName) compare(o stateName) int {
	return cmp.Or(cmp.Compare(s.revision, o.revision), s.made.Compare(o.made), strings.Compare(s.name, o.name))
}

// ByAge returns the names that Name has made, of all clusters, or only of the given one unless
// it is empty. The oldest archive of each cluster comes first. The clusters are in the order of
// the times when their first archives were made.
func ByAge(names []string, cluster string) []string {
	var all []string
	for _, row := range byCluster(names, cluster) {
		for _, s := range row {
			all = append(all, s.name)
		}
	}
	return all
}

func byCluster(names []string, cluster string) [][]stateName {
	rows := map[string][]stateName{}
	for _, name := range names {
		if s, ok := parseName(name); ok && (cluster == "" || OfCluster(name, cluster)) {
			rows[s.cluster] = append(rows[s.cluster], s)
		}
	}
	var all [][]stateName
	for _, row := range rows {
		slices.SortFunc(row, stateName.compare)
		all = append(all, row)
	}
	slices.SortFunc(all, func(a, b []stateName) int {
		return cmp.Or(a[0].made.Compare(b[0].made), strings.Compare(a[0].cluster, b[0].cluster))
	})
	return all
}

// Newest returns the newest archive in a place, of any cluster, or of the given one unless it
// is empty. It takes one of an older format only if no cluster has another. Errors are ErrNone and
// those of the place.
func Newest(ctx context.Context, p Storage, cluster string) (string, error) {
	names, err := p.List(ctx)
	if err != nil {
		return "", err
	}
	rows := byCluster(names, cluster)
	if len(rows) > 1 {
		usable := slices.DeleteFunc(slices.Clone(rows), func(row []stateName) bool {
			_, err := HeadIn(ctx, p, row[len(row)-1].name)
			return errors.Is(err, ErrOlder) // whoever reads the archive reports other errors
		})
		if len(usable) > 0 {
			rows = usable
		}
	}
	var best stateName
	for _, row := range rows {
		if s := row[len(row)-1]; best.name == "" || !s.made.Before(best.made) {
			best = s
		}
	}
	if best.name == "" {
		return "", fmt.Errorf("%w: %s", ErrNone, p)
	}
	return best.name, nil
}

// LastMade returns the archive of a cluster that was made last, and when it was made. It
// ignores archives from after now, which come from a clock that was ahead. Errors are ErrNone
// and those of the place.
func LastMade(ctx context.Context, p Storage, cluster string, now time.Time) (string, time.Time, error) {
	names, err := p.List(ctx)
	if err != nil {
		return "", time.Time{}, err
	}
	var last stateName
	for _, name := range names {
		s, ok := parseName(name)
		if ok && OfCluster(name, cluster) && !s.made.After(now) && (last.name == "" || cmp.Or(s.made.Compare(last.made), s.compare(last)) > 0) {
			last = s
		}
	}
	if last.name == "" {
		return "", time.Time{}, fmt.Errorf("%w: %s", ErrNone, p)
	}
	return last.name, last.made, nil
}

// Highest returns a revision of the latest epoch that has archives or segments in a place, or 0 if
// there are none. It looks at all clusters, or at the given one unless it is empty. It only reads
// names, so it needs no key. Errors are those of the place.
func Highest(ctx context.Context, p Storage, cluster string) (most fsm.Revision, err error) {
	names, err := p.List(ctx)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		if s, ok := parseName(name); ok && (cluster == "" || OfCluster(name, cluster)) {
			most = max(most, s.revision)
		}
	}
	segments, err := Segments(ctx, p)
	for _, s := range segments {
		if cluster == "" || s.Of(cluster, s.Epoch) {
			most = max(most, s.Epoch)
		}
	}
	return most, err
}

// EpochOf returns the epoch of an archive according to its name, or 0 for a name that Name has
// not made.
func EpochOf(name string) fsm.Revision {
	s, _ := parseName(name)
	return s.revision.Epoch()
}
