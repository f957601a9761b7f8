package constraints

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// The kinds of jobs.
const (
	building  = "build"   // gives the records from before an index their entries
	dropping  = "drop"    // deletes the entries of an index that is no longer declared
	releasing = "release" // deletes or empties the references to a deleted record
	expiring  = "expire"  // deletes old records; it lasts as long as its declaration
)

// job is work that the leader does in steps. It ends by itself if its declaration is gone.
type job struct {
	Kind       string   `json:"kind"`
	Collection fsm.Path `json:"collection"`
	Prefix     string   `json:"prefix,omitempty"`  // of the index
	Key        string   `json:"key,omitempty"`     // of the deleted record; empty: of all
	Cascade    bool     `json:"cascade,omitempty"` // as it was declared at the deletion
	// Since spares the references that dangled before: only a tombstone with a later revision counts. 0: each
	// missing target does.
	Since fsm.Revision `json:"since,omitempty"`

	// After and Time say how far it is: the id of an entry, or the id and the time of a record.
	After string        `json:"after,omitempty"`
	Time  fsm.Timestamp `json:"time,omitempty"`
	// Until is the time of the newest record that a build needs. Later writes have made their entries.
	Until fsm.Timestamp `json:"until,omitempty"`
}

// path begins with the bucket, so that buckets can take turns.
func (j *job) path() fsm.Path {
	return jobs.List().Child(digest(j.Collection.Parent().ID()) + digest(j.Kind+"/"+j.Collection.ID()+"/"+j.Prefix+j.Key))
}

// releases reports whether a bucket has such a job. An import begins the other kinds again.
func releases(r fsm.Reader, list fsm.Path, bucket string) (found bool, err error) {
	within := fsm.ScanOptions{Start: &fsm.Position{LastModified: rowTime, ID: digest(bucket)}, End: &fsm.Position{LastModified: rowTime, ID: digest(bucket) + lastChar}}
	err = r.Scan(list, within, func(o *fsm.Object) bool {
		kind, _ := canon.Value(o.Data).Get("kind")
		found = string(kind) == `"`+releasing+`"`
		return !found
	})
	return found, err
}

func (j *job) store(tx plugins.Tx) error { return put(tx, jobs, j.path(), *j) }

// release returns the job for the references with a key, or for all of them.
func (r referrer) release(key string) *job {
	return &job{Kind: releasing, Collection: r.from, Prefix: r.Prefix, Key: key, Cascade: r.Delete == cascade}
}

// releaseRecent begins the job for all references anew, for the records that this transaction deletes.
func (r referrer) releaseRecent(tx plugins.Tx) error {
	j := r.release("")
	earlier, pending, err := jobs.Get(tx, j.path())
	if j.Since = tx.Revision(); pending {
		j.Since = earlier.Since
	}
	return cmp.Or(err, j.store(tx))
}

// covers reports whether the job releases the references to a target.
func (j *job) covers(target *fsm.Object) bool {
	return !target.Exists() && (j.Since == 0 || target.Revision > j.Since)
}

// extendBuild lets the build of an index go on to the records that have changed since it began.
func extendBuild(tx plugins.Tx, collection fsm.Path, x *index) error {
	j, pending, err := jobs.Get(tx, (&job{Kind: building, Collection: collection, Prefix: x.Prefix}).path())
	if !pending {
		return err
	}
	j.Until = 0
	return j.store(tx) // also if it was 0: a step that has not seen this change must lose
}

// pending reports whether the job is stored.
func (j *job) pending(r fsm.Reader) (bool, error) {
	row, err := r.Get(j.path())
	return row.Exists(), err
}

const (
	// stepRows bounds the rows and records that one transaction handles, so that no write waits long for it.
	stepRows = 128
	stepTime = 10 * time.Millisecond
	// rowBytes is how much of a record counts as another row.
	rowBytes = 4 << 10
)

// step is one transaction of jobs.
type step struct {
	tx      plugins.Tx
	now     fsm.Timestamp
	end     time.Time // of the step: rules can make a small record costly
	left    int       // rows
	revived fsm.Path  // a deleted record whose id a request is taking again
	worked  bool      // a job has come further
}

// spend counts a row or a record, and reports whether there is room for more.
func (s *step) spend(o *fsm.Object) bool {
	s.left -= 1 + len(o.Data)/rowBytes
	return s.left > 0
}

// late ends the step if its time is over, and reports that.
func (s *step) late() bool {
	if s.end.IsZero() || time.Now().Before(s.end) {
		return false
	}
	s.left = 0
	return true
}

// run works on a job, and stores how far it has come.
func (s *step) run(stored *scanned[job]) error {
	j := stored.row
	// A deletion in this very step can begin the job anew, before or during its turn.
	replaced := func() (bool, error) {
		row, err := s.tx.Get(j.path())
		return row.Revision != stored.revision || err != nil, err
	}
	if yes, err := replaced(); yes {
		return err
	}
	before := j
	done, err := s.advance(&j)
	if err != nil || !done && j == before {
		return err
	}
	if yes, err := replaced(); yes {
		return err
	}
	if s.worked = true; done {
		return s.tx.Stage(jobs.Delete(j.path()))
	}
	return j.store(s.tx)
}

func (s *step) advance(j *job) (done bool, err error) {
	own, err := catalogOf(s.tx, j.Collection)
	at := slices.IndexFunc(own.Indexes, func(x index) bool { return x.Prefix == j.Prefix })
	switch {
	case err != nil:
		return false, err
	case j.Kind == dropping:
		return s.drop(j)
	case j.Kind == expiring && own.Expires > 0:
		return false, s.expire(j, s.now-fsm.Timestamp(own.Expires)*1000)
	case at < 0:
		return true, nil
	case j.Kind == releasing:
		return s.release(j, &own.Indexes[at])
	case j.Kind != building:
		return false, fsm.ErrUnknownType
	}
	if done, err = s.fill(j, &own.Indexes[at]); !done || err != nil {
		return false, err
	}
	own.Indexes = slices.Clone(own.Indexes)
	own.Indexes[at].Building = false
	return true, own.store(s.tx, j.Collection)
}

// records returns the paths of the next records before a time, and moves the job behind them. Tombstones
// take up room too, so that a step has a limit however many there are.
func (s *step) records(j *job, end fsm.Timestamp) (paths []fsm.Path, err error) {
	within := fsm.ScanOptions{End: &fsm.Position{LastModified: end}, Tombstones: true, Borrow: true}
	if j.After != "" {
		if within.Start = (&fsm.Position{LastModified: j.Time, ID: j.After + " "}); j.Time >= end {
			return nil, nil
		}
	}
	err = s.tx.Scan(recordsOf(j.Collection), within, func(o *fsm.Object) bool {
		at := fsm.Path(strings.Clone(string(o.Path)))
		if j.Time, j.After = o.LastModified, at.ID(); o.Exists() {
			paths = append(paths, at)
		}
		return s.spend(o)
	})
	return paths, err
}

// fill gives the next records their entries. It waits while the bucket has no room for them.
func (s *step) fill(j *job, x *index) (done bool, err error) {
	full, err := s.tx.Full(j.Collection.Parent())
	l, failed := s.tx.List(recordsOf(j.Collection))
	if err = cmp.Or(err, failed); err != nil || full {
		return false, err
	}
	j.Until = cmp.Or(j.Until, l.Timestamp)
	paths, err := s.records(j, j.Until+1)
	for i := 0; err == nil && i < len(paths); i++ {
		var o fsm.Object
		o, err = s.tx.Get(paths[i]) // unlike the scan, this is a condition
		if key := x.key(o.Data); key != "" && err == nil {
			_, err = x.insert(s.tx, o.Path, key, false)
		}
	}
	return s.left > 0, err
}

// expire deletes the next records that were last changed before a time.
func (s *step) expire(j *job, before fsm.Timestamp) error {
	paths, err := s.records(j, before)
	for i := 0; err == nil && i < len(paths); i++ {
		var o fsm.Object
		if o, err = s.tx.Get(paths[i]); err == nil && o.Exists() && o.LastModified < before { // a counter can have changed it just now
			if err = s.tx.Delete(&o); s.late() {
				j.Time, j.After = o.LastModified, o.Path.ID()
				break
			}
		}
	}
	return err
}

func (s *step) drop(j *job) (done bool, err error) {
	rows, err := scan(s.tx, entries, entriesOf(j.Collection), j.Prefix, j.After, s.left)
	if err != nil || len(rows) == 0 {
		return true, err
	}
	var ids []string
	for _, row := range rows {
		ids, j.After = append(ids, row.id), row.id
	}
	s.left -= len(rows)
	return s.left > 0, s.tx.Stage(entries.DeleteIn(entriesOf(j.Collection), ids...))
}

// release deletes or empties the next references to a deleted record.
func (s *step) release(j *job, x *index) (done bool, err error) {
	if x.Building {
		return false, nil
	}
	rows, err := scan(s.tx, entries, entriesOf(j.Collection), j.Prefix+j.Key, j.After, s.left)
	for i := 0; err == nil && i < len(rows) && s.left > 0; i++ {
		o, failed := s.tx.Get(recordsOf(j.Collection).Child(rows[i].row.Record))
		target, unread := s.tx.Get(x.target(j.Collection, o.Data))
		j.After = rows[i].id
		s.spend(&o)
		switch err = cmp.Or(failed, unread); {
		case err != nil || !o.Exists() || !j.covers(&target) && (s.revived == "" || target.Path != s.revived):
		case j.Cascade && x.Delete == cascade:
			err = s.tx.Delete(&o)
		default: // also with "refuse", which cannot stop an erasure
			err = s.tx.Update(&o, canon.Set(o.Data, x.Fields[0], canon.Value("null")))
		}
		s.late()
	}
	return s.left > 0, err
}
