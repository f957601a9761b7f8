package audit

import (
	"hash/maphash"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// keptLines is how many lines of each class a log without a folder keeps for searches.
	keptLines = 2000
	// seenKeys is how many keys of Event.Once are remembered, at most.
	seenKeys = 1 << 15
)

// Options are the options of Open.
type Options struct {
	// Node is the name of the node.
	Node string
	// Dir is the folder for the files. It is created with the first line. Empty: the newest lines
	// are kept in memory.
	Dir string
	// Writer gets each line if there is no Dir. It can be nil.
	Writer io.Writer
	// MaxBytes bounds all files together.
	MaxBytes int64
	// Days is how many whole days a line is kept, at most.
	Days int
	// Failed is told that lines are lost, at most once in a minute.
	Failed func(error)
	// Now is the clock; nil: time.Now.
	Now func() time.Time
}

// Log is the audit log of a node. It is safe for concurrent use. A nil Log records nothing.
type Log struct {
	o    Options
	seen [seenKeys]atomic.Uint64
	stop chan struct{}
	done sync.WaitGroup

	mu     sync.Mutex
	files  [classes]files
	recent [classes][][]byte // without a folder; the oldest first
	sums   [Users]sums
	hour   time.Time // of seen
	told   bool      // Failed was called in this minute
}

// Open returns a log, which the caller closes.
func Open(o Options) *Log {
	if o.Now == nil {
		o.Now = time.Now
	}
	l := &Log{o: o, stop: make(chan struct{}), hour: o.Now()}
	for c := range classes {
		l.files[c] = files{dir: o.Dir, class: c, room: o.MaxBytes / 4, days: o.Days}
		if c < Users {
			l.files[c].room, l.sums[c].most = o.MaxBytes/8, acceptedLimits
		}
	}
	l.sums[Refusals].most = refusalLimits
	l.Flush()
	l.done.Go(func() {
		tick := time.NewTicker(window)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				l.Flush()
			case <-l.stop:
				return
			}
		}
	})
	return l
}

// Close writes the sums, and closes the files. Call it once, after the last Record.
func (l *Log) Close() {
	if l != nil {
		close(l.stop)
		l.done.Wait()
		l.Flush()
	}
}

var seed = maphash.MakeSeed()

// Key returns a value for Event.Once. Nobody outside the process can make two keys equal.
func Key(parts ...string) (key uint64) {
	for _, part := range parts {
		key = key*31 + maphash.String(seed, part)
	}
	return key | 1<<63
}

// Seen reports whether an event with this Once would be left out. It takes no lock. A key has two
// places, so that two busy clients with the same first place do not push each other out.
func (l *Log) Seen(key uint64) bool {
	return l == nil || l.seen[key%seenKeys].Load() == key || l.seen[key>>32%seenKeys].Load() == key
}

func (l *Log) remember(key uint64) {
	if !l.seen[key%seenKeys].CompareAndSwap(0, key) {
		l.seen[key>>32%seenKeys].Store(key)
	}
}

// Record writes the lines of events, or counts them if there is a flood. It never fails: a full
// disk must not keep an administrator out.
func (l *Log) Record(events ...Event) {
	if l == nil || len(events) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range events {
		if e.Once != 0 {
			if l.Seen(e.Once) {
				continue
			}
			l.remember(e.Once)
		}
		l.record(&e)
	}
}

func (l *Log) record(e *Event) {
	e.Time, e.Node = l.o.Now().UTC(), l.o.Node
	e.User, e.Address = clean(e.User, maxUserBytes), clean(e.Address, maxTextBytes)
	e.Object, e.Detail = withoutTokens(clean(e.Object, maxTextBytes)), withoutTokens(clean(e.Detail, maxTextBytes))
	if e.Result == Refused {
		e.Class = Refusals
	}
	if e.Class >= Users {
		if l.files[e.Class].takes(e) {
			l.write(e)
			return
		}
		e.Class -= Users - moreUsers
	}
	if !l.sums[e.Class].add(e) {
		l.write(e)
	}
}

func (l *Log) write(e *Event) {
	line := e.line()
	l.files[e.Class].count(e, len(line))
	if l.o.Dir != "" {
		l.check(l.files[e.Class].write(e.Time, line))
		return
	}
	kept := l.recent[e.Class]
	l.recent[e.Class] = append(kept[max(0, len(kept)+1-keptLines):], line)
	if l.o.Writer != nil {
		_, err := l.o.Writer.Write(line)
		l.check(err)
	}
}

func (l *Log) check(err error) {
	if err != nil && !l.told {
		l.told = true
		l.o.Failed(err)
	}
}

// Flush writes the sums, syncs the files, and deletes what is too old. The log calls it each minute.
func (l *Log) Flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.o.Now().UTC()
	l.told = false
	for c := range l.sums {
		for _, e := range l.sums[c].end() {
			e.Time = l.o.Now().UTC()
			l.write(e)
		}
	}
	for c := range classes {
		l.recent[c] = younger(l.recent[c], now.AddDate(0, 0, -l.o.Days))
		if l.o.Dir != "" {
			l.check(l.files[c].close())
			l.check(l.files[c].prune(now))
		}
	}
	if now.Sub(l.hour).Abs() >= time.Hour {
		l.hour = now
		for i := range l.seen {
			l.seen[i].Store(0)
		}
	}
}

// younger returns the lines from a time on.
func younger(lines [][]byte, from time.Time) [][]byte {
	for len(lines) > 0 && parse(lines[0]).Time.Before(from) {
		lines[0], lines = nil, lines[1:]
	}
	return lines
}
