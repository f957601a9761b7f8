package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"quinto/api/config"
	"quinto/cluster"
	"quinto/fsm"
	"quinto/node/backup"
	"quinto/plugins"
)

// alone opens a node that archives to place, but only when the test says so.
func alone(t *testing.T, place string) *Node {
	t.Helper()
	ini := filepath.Join(t.TempDir(), "k.ini")
	text := "[server:main]\nhost = 127.0.0.1\n[app:main]\nkinto.storage_backend = kinto.core.storage.memory\nkinto.userid_hmac_secret = a\nquinto.backup_node = nobody\nquinto.archive_log = true\nquinto.backup_to = " + place + "\n"
	if err := os.WriteFile(ini, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(config.Options{Path: ini, Flags: map[string]string{config.PortKey: "0"}})
	if err != nil {
		t.Fatal(err)
	}
	n, err := Setup{Config: c}.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	if err := n.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Both loops read the settings and the place, which the tests change.
	n.backups.close()
	n.archive.close()
	return n
}

// A clock was years ahead for a moment, and an archive was made then. The next one would be due
// in years. Within a day after the clock is right again, a new archive is made anyway.
func TestArchiveFromTheFutureIsIgnored(t *testing.T) {
	n := alone(t, filepath.Join(t.TempDir(), "archives"))
	for range 2 { // the second one is not due yet
		if err := n.backups.once(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if made := n.backups.status().Made; made != 1 {
		t.Fatalf("%d archives", made)
	}
	n.backups.now = func() time.Time { return time.Now().AddDate(-3, 0, 0) }
	if err := n.backups.once(t.Context()); err != nil {
		t.Fatal(err)
	}
	if made := n.backups.status().Made; made != 2 {
		t.Errorf("%d archives three years before the first", made)
	}
}

// If the file system with the archives hangs, the node still stops when it is told to.
func TestNodeStopsWhileArchivePlaceHangs(t *testing.T) {
	t.Parallel()
	n := alone(t, filepath.Join(t.TempDir(), "archives"))
	hang := make(chan struct{})
	defer close(hang)
	n.backups.wg.Go(func() { <-hang })
	n.archive.wg.Go(func() { <-hang })
	closed := make(chan error, 1)
	go func() { closed <- n.Close() }()
	select {
	case err := <-closed:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(2*placeGrace + time.Minute):
		t.Fatal("the node does not stop")
	}
}

// A member that does not answer may have entries that this node lacks. They only count as a gap
// after it has been silent for some time.
func TestMemberThatDoesNotAnswerIsNoGap(t *testing.T) {
	var a archiver
	compacted, notAsked := cluster.ErrCompacted, errors.Join(cluster.ErrCompacted, cluster.ErrNotAsked)
	for i, c := range []struct {
		err  error
		ago  time.Duration
		lost bool
	}{{compacted, 0, true}, {notAsked, 0, false}, {notAsked, 2 * archivePatience, true}, {compacted, 0, true}, {nil, 0, false}, {notAsked, 0, false}, {context.Canceled, 0, false}} {
		if c.ago > 0 {
			a.unasked = time.Now().Add(-c.ago)
		}
		if got := a.lost(c.err); got != c.lost {
			t.Errorf("%d: %v after %v: %v", i, c.err, c.ago, got)
		}
	}
}

// The schedule and the archiver find an empty place at the same moment. Only one archive is
// made, and the log continues after it. With one archive from each, there would be a gap between
// them.
func TestScheduleAndArchiverStartTogether(t *testing.T) {
	n := alone(t, filepath.Join(t.TempDir(), "archives"))
	if err := n.backups.once(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := n.cluster.Propose(t.Context(), fsm.Txn{Now: n.cluster.Now(), Ops: []fsm.Op{{Type: fsm.OpPut, Path: "/buckets/b", Data: []byte("{}")}}}); err != nil {
		t.Fatal(err)
	}
	if err := n.archive.first(t.Context(), n.state.Position()); err != nil {
		t.Fatal(err)
	}
	base, err := n.archive.newest(t.Context())
	if err != nil || base == nil || n.archive.next != base.Index+1 || n.backups.status().Made != 1 {
		t.Errorf("the log continues at %d after %+v, %d archives, %v", n.archive.next, base, n.backups.status().Made, err)
	}
}

// slowList lets something happen after the request for a listing, before or after the names are read.
type slowList struct {
	backup.Storage
	before, after func()
}

func (s *slowList) List(ctx context.Context) ([]string, error) {
	before, after := s.before, s.after
	s.before, s.after = func() {}, func() {}
	before()
	defer after()
	return s.Storage.List(ctx)
}

// Whoever waits for an archive stops asking once the report says that none is being made.
func TestAReportAgreesWithItselfIfAnArchiveIsMadeMeanwhile(t *testing.T) {
	for _, early := range []bool{true, false} {
		n := alone(t, filepath.Join(t.TempDir(), "archives"))
		place := &slowList{n.backups.place, func() {}, func() {
			if err := n.backups.once(t.Context()); err != nil {
				t.Error(err)
			}
		}}
		if early {
			place.before, place.after = place.after, place.before
		}
		n.backups.place = place
		if r := n.backupReport(t.Context()); !r.Making && (r.Made != 1 || len(r.Archives) != 1) {
			t.Errorf("it has made %d archives, lists %d, and is done", r.Made, len(r.Archives))
		}
	}
}

// brokenList is a place that cannot be listed.
type brokenList struct{ backup.Storage }

func (brokenList) List(context.Context) ([]string, error) { return nil, errors.New("it is gone") }

func TestAReportDoesNotHideAnArchiveThatFailsMeanwhile(t *testing.T) {
	n := alone(t, filepath.Join(t.TempDir(), "archives"))
	place := n.backups.place
	n.backups.place = &slowList{place, func() {}, func() {
		n.backups.place = brokenList{place}
		if n.backups.once(t.Context()) == nil {
			t.Error("the archive was made")
		}
	}}
	if r := n.backupReport(t.Context()); !r.Making && r.Error == "" {
		t.Errorf("it is done, with %d archives and no error", r.Made)
	}
}

// An archive that began before a request lacks what was written in between.
func TestARequestDuringAnArchiveGetsAnotherOne(t *testing.T) {
	n := alone(t, filepath.Join(t.TempDir(), "archives"))
	n.backups.c.Node = n.name
	ask := func() {
		if a, err := n.answerBackups(t.Context(), []byte(`{"do": "make"}`)); err != nil || string(a) != "{}" {
			t.Fatal(string(a), err)
		}
	}
	ask()
	place := &slowList{Storage: n.backups.place, before: func() {}}
	var whileMaking func() // only such a listing comes after the state was taken
	whileMaking = func() {
		if n.backups.busy {
			ask()
		} else {
			place.after = whileMaking
		}
	}
	place.after = whileMaking
	n.backups.place = place
	for range 3 {
		if err := n.backups.once(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if r := n.backupReport(t.Context()); r.Making || r.Made != 2 {
		t.Errorf("%d archives for two requests; making: %v", r.Made, r.Making)
	}
}

// The pause after a failure ended, but the next archive was still only due on the next day.
func TestARequestThatHasFailedIsTriedAgain(t *testing.T) {
	n := alone(t, filepath.Join(t.TempDir(), "archives"))
	s := n.backups
	s.c.Node = n.name
	place := s.place
	if err := errors.Join(s.once(t.Context()), s.request(t.Context())); err != nil {
		t.Fatal(err)
	}
	before := s.status().Made
	s.place = brokenList{place}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	var running sync.WaitGroup
	running.Go(func() { s.run(ctx, s.once) })
	for ctx.Err() == nil && (s.status().Failed == 0 || s.status().Next.After(s.now().Add(scheduleRetry))) {
		time.Sleep(10 * time.Millisecond)
	}
	cancel()
	running.Wait()
	s.place = place
	s.note(func(b *BackupState) { b.Next = b.Next.Add(-scheduleRetry) })
	if err := s.once(t.Context()); err != nil || s.status().Made != before+1 {
		t.Errorf("%+v, %v", s.status(), err)
	}
}

// A recovery uses the entries of the lost history again, so an archive of that can have a later one.
func TestAnArchiveOfAnEarlierEpochAnswersNoRequest(t *testing.T) {
	n := alone(t, filepath.Join(t.TempDir(), "archives"))
	s := n.backups
	if err := s.once(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, false} {
		_, err := n.Write(t.Context(), func(v *fsm.View) ([]fsm.Op, error) {
			ops := []fsm.Op{{Type: fsm.OpSetSetting, Name: requestSetting, Value: fmt.Appendf(nil, "%s 1", v.ClusterID())}}
			if !want {
				ops = append(ops, fsm.Op{Type: fsm.OpBeginEpoch})
			}
			return ops, nil
		})
		if err != nil || s.answers(t.Context(), s.status().Last) != want {
			t.Errorf("in the archive's epoch: %v, %v", want, err)
		}
	}
}

// The request could not be stored, as on a full disk, and was forgotten with the first failure.
// If that also ends the term, nothing moves the time of the next archive.
func TestAnUnstoredRequestThatHasFailedIsTriedAgain(t *testing.T) {
	s := alone(t, filepath.Join(t.TempDir(), "archives")).backups
	place := s.place
	if err := s.once(t.Context()); err != nil {
		t.Fatal(err)
	}
	before := s.status().Made
	s.unstored.Add(1)
	s.place = brokenList{place}
	if err := s.once(t.Context()); err == nil || s.isAsked() {
		t.Fatalf("it would try again without a pause: %v", err)
	}
	s.place = place
	for range 2 { // one archive answers it
		if err := s.once(t.Context()); err != nil || s.status().Made != before+1 {
			t.Errorf("%+v, %v", s.status(), err)
		}
	}
}

// A recovery was given up, because the lost nodes came back. Its archive stayed the newest one for
// every restore and for retention, and the schedule reported no fault.
func TestAPlaceWithALaterEpochOfTheClusterIsRefused(t *testing.T) {
	dir := t.TempDir()
	n := alone(t, dir)
	for _, cluster := range []string{"stranger", n.state.ClusterID()} {
		name := backup.Name(&backup.Head{Cluster: cluster, Revision: fsm.EpochStep, Made: n.cluster.Now()})
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		n.backups.unstored.Add(1)
		err := n.backups.once(t.Context())
		if refused := strings.Contains(n.backups.status().Error, "later recovery"); refused != (cluster != "stranger") || refused != (err != nil) {
			t.Errorf("with %s: %v", name, err)
		}
	}
}

// The archiver of the log makes archives too. Each hid the schedule's refusal for a whole interval.
func TestTheArchiverRefusesAPlaceWithALaterEpoch(t *testing.T) {
	dir := t.TempDir()
	n := alone(t, dir)
	n.archive.cluster = n.state.ClusterID()
	name := backup.Name(&backup.Head{Cluster: n.archive.cluster, Revision: fsm.EpochStep, Made: n.cluster.Now()})
	if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	err := n.archive.gap(t.Context(), cluster.ErrCompacted)
	if s := n.backups.status(); err == nil || s.Made > 0 || !strings.Contains(s.Error, "later recovery") {
		t.Errorf("%v; %d archives, error %q", err, s.Made, s.Error)
	}
}

// Only the alert on the age of the newest archive fired, after two intervals.
func TestBackupsFailIfTheirNodeIsNoMember(t *testing.T) {
	n := alone(t, t.TempDir())
	for name, want := range map[string]float64{"nobody": 1, n.name: 0, "": 0} {
		n.backups.c.Node = name
		all := n.backupMetrics()
		if got := all[slices.IndexFunc(all, func(m plugins.Metric) bool { return m.Name == "backup.failing" })].Value; got != want {
			t.Errorf("backup_node = %s: backup.failing is %v", name, got)
		}
	}
}
