package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"quinto/fsm"
)

// putState stores an archive without content.
func putState(t *testing.T, p Storage, h Head) string {
	t.Helper()
	h.Kind, h.Level = KindState, 1
	var out bytes.Buffer
	check(t, Encode(&out, &h, bytes.NewReader(nil)))
	check(t, p.Put(t.Context(), Name(&h), &out, int64(out.Len())))
	return Name(&h)
}

// For a while, the clock of the node that makes the archives was a year ahead, or behind. That
// must not decide which archive is the newest, when the next one is due, and which are deleted.
func TestJumpingClocks(t *testing.T) {
	now := time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)
	p := &Folder{t.TempDir()}
	put := func(revision int, made time.Time) string {
		return putState(t, p, Head{Cluster: segmentCluster, Revision: fsm.Revision(revision), Index: uint64(revision), Made: fsm.Timestamp(made.UnixMilli())})
	}
	if _, _, err := LastMade(t.Context(), p, segmentCluster, now); !errors.Is(err, ErrNone) {
		t.Error(err)
	}
	ahead := put(5, now.AddDate(1, 0, 0))
	if _, _, err := LastMade(t.Context(), p, segmentCluster, now); !errors.Is(err, ErrNone) {
		t.Errorf("an archive from the future decides when the next one is due: %v", err)
	}
	right := put(9, now.Add(-time.Hour))
	behind := put(12, now.AddDate(-1, 0, 0))
	if name, err := Newest(t.Context(), p, ""); err != nil || name != behind {
		t.Errorf("newest: %s %v", name, err)
	}
	if name, made, err := LastMade(t.Context(), p, segmentCluster, now); err != nil || name != right || !made.Equal(now.Add(-time.Hour)) {
		t.Errorf("made last: %s %v %v", name, made, err)
	}
	names, err := p.List(t.Context())
	check(t, err)
	if got := ByAge(names, segmentCluster); !slices.Equal(got, []string{ahead, right, behind}) {
		t.Errorf("by age: %v", got)
	}
	if gone := Expired(names, segmentCluster, behind, Keep{Count: 2}, now); !slices.Equal(gone, []string{ahead}) {
		t.Errorf("%v are deleted", gone)
	}
	if name, _, err := (Point{fsm.Bound{Revision: 11}}).Newest(t.Context(), p, ""); err != nil || name != right {
		t.Errorf("up to revision 11: %s %v", name, err)
	}
	rows, _, err := List(t.Context(), p)
	check(t, err)
	if len(rows) != 3 || rows[0].Revision != 5 || rows[2].Revision != 12 {
		t.Errorf("%+v", rows)
	}
}

// A trial restore has archived into the same place, and its archive is newer, but the requested
// time belongs to the other cluster. If both have it, the user must choose.
func TestPlaceWithSeveralClusters(t *testing.T) {
	p := &Folder{t.TempDir()}
	const t0, old, tried = 1_700_000_000_000, segmentCluster, "ffffffff-tried"
	put := func(cluster string, revision fsm.Revision, index, second int) string {
		return putState(t, p, Head{Cluster: cluster, Revision: revision, Index: uint64(index), Clock: fsm.Timestamp(t0 + 1000*second), Made: fsm.Timestamp(t0 + 1000*second)})
	}
	log := func(cluster string, epoch fsm.Revision, first, last uint64) {
		h := plainSegment
		h.Cluster, h.Epoch = cluster, epoch
		keep(t, p, h, first, last)
	}
	alive := put(old, 5, 10, 0)
	log(old, 0, 11, 5000) // one command in each ms
	drill := put(tried, fsm.EpochStep, 1, 1)
	log(tried, fsm.EpochStep, 2, 3)
	end, ok := ParseSegment(segmentNames(t, p)[0])
	if !ok {
		t.Fatal(end)
	}
	after := TimeText(fsm.Timestamp(end.Time.UnixMilli()))
	for _, c := range []struct{ point, cluster, want string }{
		{TimeText(t0), "", alive}, {after, "", alive}, {after, tried, drill}, {Latest, "", alive}, {Latest, tried, drill},
		{"5", "", alive}, {fmt.Sprint(uint64(fsm.EpochStep)), "", drill},
	} {
		point, err := ParsePoint(c.point)
		check(t, err)
		if name, _, err := point.Newest(t.Context(), p, c.cluster); err != nil || name != c.want {
			t.Errorf("%s %q: %s %v, want %s", c.point, c.cluster, name, err, c.want)
		}
	}
	put("eeeeeeee-other", 3, 10, 2)
	log("eeeeeeee-other", 0, 11, 5000)
	for _, text := range []string{after, "7"} {
		point, err := ParsePoint(text)
		check(t, err)
		if name, _, err := point.Newest(t.Context(), p, ""); !errors.Is(err, ErrSeveral) {
			t.Errorf("%s: %s %v", text, name, err)
		}
		if _, _, err := point.Newest(t.Context(), p, old); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func segmentNames(t *testing.T, p Storage) []string {
	t.Helper()
	names, err := p.Below(SegmentFolder).List(t.Context())
	check(t, err)
	return names
}

// A cluster of the older format has archived into the same place, before and after the new one.
func TestOlderArchivesArePassedOver(t *testing.T) {
	p := &Folder{t.TempDir()}
	const t0 = 1_700_000_000_000
	for cluster, made := range map[string]fsm.Timestamp{"eeeeeeee-before": t0 - 5000, "ffffffff-after": t0 + 5000} {
		h := Head{Kind: KindState, Level: 1, Cluster: cluster, Revision: 3, Index: 3, Made: made, Clock: made}
		var out bytes.Buffer
		check(t, Encode(&out, &h, bytes.NewReader(nil)))
		b := out.Bytes()
		end := fixedHead + binary.BigEndian.Uint32(b[12:])
		binary.BigEndian.PutUint16(b[8:], formatVersion-1)
		binary.BigEndian.PutUint64(b[end:], xxhash.Sum64(b[:end]))
		check(t, p.Put(t.Context(), Name(&h), &out, int64(out.Len())))
	}
	if _, _, err := (Point{}).Newest(t.Context(), p, ""); !errors.Is(err, ErrOlder) {
		t.Errorf("with only older archives: %v", err)
	}
	good := putState(t, p, Head{Cluster: segmentCluster, Revision: 9, Index: 9, Made: t0, Clock: t0})
	if name, _, err := (Point{}).Newest(t.Context(), p, ""); err != nil || name != good {
		t.Errorf("for the latest point: %s %v", name, err)
	}
	if name, err := Newest(t.Context(), p, ""); err != nil || name != good {
		t.Errorf("without a point: %s %v", name, err)
	}
	if _, _, err := (Point{fsm.Bound{Revision: 5}}).Newest(t.Context(), p, ""); !errors.Is(err, ErrPoint) {
		t.Errorf("before the usable archive: %v", err)
	}
	if _, _, err := (Point{}).Newest(t.Context(), p, "ffffffff"); !errors.Is(err, ErrOlder) {
		t.Errorf("of an older cluster: %v", err)
	}
}

func TestArchivesOfRecoveriesPushNoneOut(t *testing.T) {
	const e = fsm.EpochStep
	for _, c := range []struct {
		keep       int
		have, gone []fsm.Revision
	}{
		{1, []fsm.Revision{5, 9, e}, []fsm.Revision{5}},
		{1, []fsm.Revision{9, e, 2 * e}, nil},
		{1, []fsm.Revision{9, e, e + 1}, []fsm.Revision{e, 9}},
		{2, []fsm.Revision{5, 9, e}, nil},
		{2, []fsm.Revision{5, 9, e, e + 1}, []fsm.Revision{5}},
		{2, []fsm.Revision{9, e, e + 1, e + 2}, []fsm.Revision{e, 9}},
	} {
		names := func(revisions []fsm.Revision) (all []string) {
			for _, r := range revisions {
				all = append(all, Name(&Head{Cluster: segmentCluster, Revision: r}))
			}
			return all
		}
		if gone := Expired(names(c.have), segmentCluster, "", Keep{Count: c.keep}, time.Now()); !slices.Equal(gone, names(c.gone)) {
			t.Errorf("%+v: %v", c, gone)
		}
	}
}
