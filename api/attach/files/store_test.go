package files

import (
	"bytes"
	"context"
	"io/fs"
	"strings"
	"testing"
	"time"

	"quinto/fsm"
)

func TestAMajorityHasSyncedWhatIsConfirmed(t *testing.T) {
	a, b, c := trio(t)
	for _, size := range []int{0, 1, smallBytes, smallBytes + 1, blockBytes, large} {
		f, _ := a.put(size)
		must(t, a.Spread(t.Context(), f))
		expect(t, b.disk.survives(t, f) || c.disk.survives(t, f), "%d bytes are on one disk", size)
		waitFor(t, "the third copy", func() bool { return b.good(f) && c.good(f) })
	}
	// The node that received a file dies, and one that lacks it leads.
	f, _ := a.put(large, b)
	a.down.Store(true)
	release, err := c.Confirm(t.Context(), f)
	must(t, err)
	release()
	expect(t, c.disk.survives(t, f), "the new leader has not counted again")
}

func TestNoMajority(t *testing.T) {
	a, b, c := trio(t)
	held, _ := a.put(1, b)
	f, _ := a.put(large)
	c.down.Store(true)
	b.disk.broken.Store(true)
	is(t, a.Spread(t.Context(), f), fsm.ErrOverloaded)
	_, err := a.Confirm(t.Context(), held, f)
	is(t, err, ErrUnavailable)
	must(t, a.log.Barrier(t.Context())) // it has released
	b.disk.fill()
	is(t, a.Spread(t.Context(), f), fsm.ErrNoSpace)
	c.down.Store(false)
	must(t, a.Spread(t.Context(), f))
	is(t, a.count(t.Context(), message{messageType: askHold, file: f}, []string{"a", "b"}, []string{"c"}, nil), fsm.ErrNoSpace) // c has no vote
}

func TestSweep(t *testing.T) {
	a, _, _ := trio(t)
	winner, _ := a.put(10)
	loser, _ := a.put(10)
	a.link(winner)
	a.o.SweepEvery, a.o.GoneFor = time.Hour, time.Hour
	a.sweep(2)
	expect(t, a.folder.Has(loser), "a young file was swept")
	a.o.SweepEvery = -time.Hour
	a.down.Store(true)
	is(t, a.Sweep(t.Context()), fsm.ErrNoLeader)
	a.down.Store(false)
	a.sweep(2)
	expect(t, !a.folder.Has(loser) && a.good(loser) && a.Metrics().GoneBytes == 10, "not kept aside")

	a.disk.fill() // ends GoneFor, but not the needs of backups
	release := a.Pin()
	a.sweep(1)
	release()
	a.o.Needed = func(time.Time) bool { return true }
	a.sweep(1)
	expect(t, a.good(loser), "deleted although it is needed")
	a.o.Needed = nil
	a.sweep(1)
	expect(t, !a.good(loser) && a.folder.Has(winner), "the wrong files are left")

	a.propose(fsm.Op{Type: fsm.OpPutSystemRow, Path: rows.Child(winner.Name), Data: []byte(`{"other":"format"}`)})
	is(t, a.Sweep(t.Context()), ErrName)
	expect(t, a.folder.Has(winner), "swept although a row cannot be read")
}

// The leader pauses between its count and its proposal, for longer than all periods of grace.
func TestSweepWaitsForWhatWasCounted(t *testing.T) {
	a, b, c := trio(t)
	c.down.Store(true)
	f, _ := a.put(10, b)
	b.sweep(1)
	release, err := a.Confirm(t.Context(), f)
	must(t, err)
	expect(t, b.folder.Has(f), "a file that was counted is still aside")
	for range 2 {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		_ = b.Sweep(ctx)
		cancel()
	}
	a.link(f)
	release()
	b.sweep(2)
	expect(t, b.folder.Has(f), "a copy that was counted is gone")
}

func TestUploadsAgainstSweeps(t *testing.T) {
	a, b, c := trio(t)
	for _, m := range a.all {
		m.run(func() {
			for pause(m.ctx, time.Millisecond) {
				_ = m.Sweep(m.ctx)
			}
		})
	}
	var linked []File
	waitFor(t, "uploads", func() bool {
		f, _ := a.put(10)
		if release, err := b.Confirm(t.Context(), f); err == nil {
			a.link(f)
			release()
			linked = append(linked, f)
		}
		return len(linked) == 30
	})
	for _, f := range linked {
		expect(t, a.good(f) && b.good(f) || c.good(f) && (a.good(f) || b.good(f)), "%s is on no majority", f.Name)
	}
}

func TestDownloads(t *testing.T) {
	a, b, c := trio(t)
	for _, size := range []int64{100, large} {
		f, data := a.put(int(size), b)
		for _, m := range []*member{a, c} {
			for _, part := range [][2]int64{{0, size}, {1, size - 2}, {size - 1, 1}, {size, 0}} {
				got, err := contents(m.Open(t.Context(), f, part[0], part[1]))
				expect(t, err == nil && bytes.Equal(got, data[part[0]:][:part[1]]), "%v from %s: %v", part, m.name, err)
			}
		}
		_, err := a.Open(t.Context(), f, 1, size)
		is(t, err, fs.ErrInvalid)
	}
	f, data := a.put(large, b)
	a.blocks.Store(2) // each dies before the end
	b.blocks.Store(2)
	got, err := c.read(f)
	expect(t, err == nil && bytes.Equal(got, data), "no other node went on: %v", err)
	_, err = c.read(f)
	is(t, err, ErrUnavailable)
}

func TestNoDownloadEndsWellWithWrongBytes(t *testing.T) {
	a, b, c := trio(t)
	small, data := a.put(100, b)
	a.flip(small, data)
	got, err := contents(a.Open(t.Context(), small, 0, 5))
	expect(t, err == nil && bytes.Equal(got, data[:5]), "a small file: %v", err)

	f, data := a.put(large)
	a.flip(f, data)
	for _, m := range []*member{c, a} {
		got, err = m.read(f)
		is(t, err, ErrDamaged)
		expect(t, len(got) < large, "%s has sent all bytes", m.name)
	}
	_, err = a.read(f)
	is(t, err, ErrLost)
	a.link(f)
	a.run(a.repairLoop)
	a.sweep(2)
	expect(t, a.folder.isIn(partDamaged, f), "all that was left of a file is deleted")
}

func TestDamageIsReplacedAndDoesNotSpread(t *testing.T) {
	a, b, c := trio(t)
	f, data := a.put(large, b)
	a.link(f)
	at := cursors{}
	must(t, a.round(t.Context(), at))
	now := time.Now()
	must(t, a.scrub(t.Context(), now))
	a.flip(f, data)
	must(t, a.scrub(t.Context(), now.Add(30*24*time.Hour)))
	must(t, a.round(t.Context(), at))
	expect(t, a.good(f) && a.Metrics().Damaged == 1, "not replaced within 30 days")

	a.flip(f, data)
	a.run(a.scrubLoop)
	a.run(a.repairLoop)
	must(t, c.pull(message{file: f, from: "a"}, new(copying)))
	expect(t, c.good(f), "the damage was copied")
	waitFor(t, "the sender to mend its copy", func() bool { return b.Complete(t.Context(), "a") == nil && a.good(f) })

	must(t, a.folder.Remove(f))
	a.sweep(1)
	waitFor(t, "a file that has vanished", func() bool { return b.Complete(t.Context(), "a") == nil && a.good(f) })
}

func TestRepairFollowsTheRows(t *testing.T) {
	a, _, c := trio(t)
	var all []File
	for range pageRows + 10 {
		f, _ := a.put(1)
		all = append(all, f)
	}
	a.link(all...)
	at := cursors{}
	must(t, c.round(t.Context(), at))
	c.sweep(2)
	expect(t, len(listed(t, c.folder)) == len(all), "%d files", len(listed(t, c.folder)))
	must(t, c.follow(t.Context(), at, func(uses []Use) { expect(t, len(uses) == 0, "old rows are read again") }))

	a.propose(fsm.Op{Type: fsm.OpFlush})
	f, _ := a.put(1)
	a.link(f) // at an earlier time than the rows before the flush
	must(t, c.round(t.Context(), at))
	c.sweep(2)
	expect(t, c.good(f) && len(listed(t, c.folder)) == 1, "wrong files after a flush")
}

func TestMissingAndLost(t *testing.T) {
	a, b, c := trio(t)
	must(t, b.Complete(t.Context(), "c")) // without files, nobody is asked
	f, _ := a.put(10)
	a.down.Store(true)
	a.link(f)
	c.run(c.repairLoop)
	state := func(complete bool, alarm string) {
		t.Helper()
		waitFor(t, "the alarm: "+alarm, func() bool {
			err, alarms := b.Complete(t.Context(), "c"), strings.Join(c.Alarms(), "")
			return complete == (err == nil) && strings.HasPrefix(alarms, alarm) && (alarm == "") == (alarms == "")
		})
	}
	state(false, "lacks attachments (1)")
	a.Discard(f)
	a.down.Store(false)
	state(true, "attachments are lost (1)") // waiting would not help

	other, data := a.put(10, c)
	a.link(other)
	c.flip(other, data)
	r, err := c.Check(t.Context(), true)
	expect(t, err == nil && r.Files == 2 && r.Repaired == 1 && r.Lost == 1 && r.Problems[0].File == f, "%+v %v", r, err)
	a.unlink(f)
	state(true, "")
}

func TestLacksAreBounded(t *testing.T) {
	r := repair{lacks: map[Use]*missingFile{}}
	for i := range int64(maxLacks + 5) {
		r.note(Use{File: File{Size: i}}, ErrUnavailable)
	}
	expect(t, len(r.lacks) == maxLacks && r.missing == maxLacks+5 && !r.restart(), "%d of %d", len(r.lacks), r.missing)
	for u := range r.lacks {
		r.note(u, nil)
	}
	expect(t, r.shortfall() != nil && r.restart(), "those that were only counted are forgotten")
}

func TestFileEntersAZoneOnce(t *testing.T) {
	a, b, c := trio(t)
	b.zone, c.zone = []string{"b", "c"}, []string{"b", "c"}
	a.blocks.Store(100)
	f, _ := a.put(10 * blockBytes)
	must(t, a.Spread(t.Context(), f))
	waitFor(t, "both copies", func() bool { return b.good(f) && c.good(f) })
	expect(t, a.blocks.Load() == 90, "%d blocks have crossed", 100-a.blocks.Load())
	b.disk.fill()
	f, _ = a.put(10 * blockBytes)
	must(t, a.Spread(t.Context(), f))
}

func TestStreamThatBreaksGoesOnElsewhere(t *testing.T) {
	a, b, c := trio(t)
	f, data := a.put(10*blockBytes+1, b)
	c.zone = []string{"a", "c"}
	a.blocks.Store(3)
	got, err := c.read(f)
	expect(t, err == nil && bytes.Equal(got, data), "%d bytes, %v", len(got), err)
}
