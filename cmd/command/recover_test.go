package command

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quinto/fsm"
	"quinto/node"
	"quinto/node/backup"
)

// diskCopy returns the data folder of a stopped node that has an empty collection.
func diskCopy(t *testing.T, settings ...string) *site {
	t.Helper()
	s := newSite(t, settings...).start()
	s.put("buckets/b", "{}")
	s.put("buckets/b/collections/c", "{}")
	s.end(t)
	return s
}

// putBack returns another folder with the files of s.
func (s *site) putBack() *site {
	s.t.Helper()
	back := &site{t: s.t, data: s.t.TempDir()}
	if err := os.CopyFS(back.data, os.DirFS(s.data)); err != nil {
		s.t.Fatal(err)
	}
	return back
}

// awaitArchive waits until the place has an archive of the epoch that begins at next.
func awaitArchive(t *testing.T, place string, next fsm.Revision) {
	t.Helper()
	until(t, fmt.Sprint("an archive above revision ", next), func() bool {
		_, _, err := backup.Point{Bound: fsm.Bound{Revision: next + fsm.EpochStep - 1}}.Newest(t.Context(), &backup.Folder{Dir: place}, "")
		return err == nil
	})
}

// Both attempts began at 2^40. The archives of the first then had the higher revisions, and a
// restore brought back the history that had been given up.
func TestRecoveringACopyAgainUsesNoRevisionTwice(t *testing.T) {
	for _, log := range []string{"false", "true"} {
		place := filepath.Join(t.TempDir(), "archives")
		disk := diskCopy(t, "quinto.backup_to = "+place, "quinto.archive_log = "+log)
		for i := range fsm.Revision(2) {
			next := (i + 1) * fsm.EpochStep
			s := disk.putBack().do(fmt.Sprintf("revisions continue from %d,", next), "cluster", "recover", "--yes").start()
			awaitArchive(t, place, next) // although the last one is not a day old
			writeRecords(t, s.url, "r", 5)
			s.end(t)
		}
		newSite(t).do(fmt.Sprintf("revisions continue from %d ", 3*fsm.EpochStep), "restore", "--from", place)
	}
}

func TestRecoveryGoesOnAboveAGivenRevision(t *testing.T) {
	s := diskCopy(t)
	above := fmt.Sprint(4*fsm.EpochStep + 7)
	s.do(fmt.Sprintf("revisions continue from %d,", 5*fsm.EpochStep), "cluster", "recover", "--yes", "--revisions-above", above)
	s.do(fmt.Sprintf("revisions continue from %d,", 6*fsm.EpochStep), "cluster", "recover", "--yes", "--revisions-above", "1")
}

// The sum used to wrap around, and a restore then went on at revision 0.
func TestRevisionsAboveTheLastEpochAreRefused(t *testing.T) {
	s, archive := diskCopy(t), filepath.Join(t.TempDir(), "x.backup")
	s.do("", "backup", "--to", archive)
	for _, above := range []uint64{math.MaxUint64, math.MaxInt64} {
		flags := []string{"--revisions-above", fmt.Sprint(above)}
		bad(t, 2, "no epoch is left", append([]string{"restore", "--data", t.TempDir(), "--from", archive}, flags...)...)
		bad(t, 2, "no epoch is left", append([]string{"cluster", "recover", "--yes", "--data", s.data}, flags...)...)
	}
}

func TestRecoveryChangesNothingIfTheArchivesCannotBeListed(t *testing.T) {
	s := diskCopy(t)
	t.Setenv("QUINTO_BACKUP_TO", filepath.Join(s.data, node.SettingsFile)) // no folder
	s.do("nothing was changed", "cluster", "recover")
	bad(t, 1, "without quinto.backup_to and quinto.archive_log", "cluster", "recover", "--yes", "--data", s.data)
	t.Setenv("QUINTO_BACKUP_TO", "")
	s.start().end(t)
	s.do(fmt.Sprintf("revisions continue from %d,", fsm.EpochStep), "cluster", "recover", "--yes")
}

// Each began at 2^40, although the place showed that these revisions had been given out.
func TestRestoresAndRecoveriesGoOnAboveAllInTheirPlace(t *testing.T) {
	place := filepath.Join(t.TempDir(), "archives") + "/"
	disk := diskCopy(t)
	disk.do("", "backup", "--to", place)
	first, err := backup.Newest(t.Context(), &backup.Folder{Dir: place}, "")
	if err != nil {
		t.Fatal(err)
	}
	from := func(epoch fsm.Revision) string { return fmt.Sprint("revisions continue from ", epoch*fsm.EpochStep) }
	disk.putBack().do(from(1), "cluster", "recover", "--yes").do("", "backup", "--to", place)
	newSite(t).do(from(2), "restore", "--from", place, "--to", "2")
	newSite(t).do(from(2), "restore", "--from", place+first).do("", "backup", "--to", place)
	t.Setenv("QUINTO_BACKUP_TO", place)
	disk.do(from(3), "cluster", "recover", "--yes")
}

// A relative path from another working directory, or a share that is not mounted, looked like a
// place without an earlier attempt.
func TestRecoveryWarnsIfThePlaceHasNoArchives(t *testing.T) {
	s, place := diskCopy(t), filepath.Join(t.TempDir(), "archives")
	t.Setenv("QUINTO_BACKUP_TO", place)
	s.do("warning: "+place+" has no archive", "cluster", "recover", "--yes")
	s.do("", "backup", "--to", place+"/")
	s.do(`"no_archives_in":""`, "cluster", "recover", "--yes", "--json")
}

// Without an archived log, or after a recovery, the report said that a lost bucket still exists.
func TestFindDoesNotClaimThatALostBucketExists(t *testing.T) {
	place := filepath.Join(t.TempDir(), "archives") + "/"
	s := diskCopy(t)
	earlier := s.putBack()
	s.start().put("buckets/lost", "{}")
	s.do("", "backup", "--to", place).do("it exists at the end", "backup", "find", place, "lost").end(t)
	earlier.do("", "cluster", "recover", "--yes").do("", "backup", "--to", place)
	earlier.do("newer archives lack it", "backup", "find", place, "lost")
}

// The advice was --to latest, which restores what came after the recovery.
func TestAMomentBeforeARecoveryIsToldWhereItsHistoryEnds(t *testing.T) {
	place := filepath.Join(t.TempDir(), "archives") + "/"
	diskCopy(t).do("", "backup", "--to", place).do("", "cluster", "recover", "--yes").do("", "backup", "--to", place)
	bad(t, 1, "(--to 2 restores up to there)", "restore", "--data", t.TempDir(), "--from", place, "--to", "900")
}

// The archive that a recovered node makes at once pushed out the only one with the lost writes.
func TestRecoveryKeepsTheLastArchiveBeforeIt(t *testing.T) {
	for _, log := range []string{"false", "true"} {
		place := filepath.Join(t.TempDir(), "archives") + "/"
		s := diskCopy(t)
		earlier := s.putBack()
		s.start().put("buckets/lost", "{}")
		s.do("", "backup", "--to", place).end(t)
		last, err := backup.Newest(t.Context(), &backup.Folder{Dir: place}, "")
		if err != nil {
			t.Fatal(err)
		}
		earlier.set("quinto.backup_to = "+place, "quinto.backup_keep = 1", "quinto.archive_log = "+log,
			"quinto.cluster_principals = system.Authenticated")
		earlier.do("", "cluster", "recover", "--yes").start()
		until(t, "the new archive, and its retention", func() bool {
			_, report := send(t, "GET", earlier.url+"__backups__", "")
			return strings.Contains(report, `"made":1,`) && strings.Contains(report, `"making":false`)
		})
		earlier.end(t)
		good(t, "backup", "verify", place+last)
	}
}
