package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"time"

	"quinto/fsm"
)

// SegmentFolder is the folder below the archives that has the log segments.
const SegmentFolder = "log"

// ErrGap: log entries between two segments, or before the first one, are missing.
var ErrGap = errors.New("entries of the log are missing")

// ErrOther: a segment belongs to another cluster or epoch than the archive, or than its name
// says, or it has other entries than a segment that it overlaps.
var ErrOther = errors.New("segment of another history")

var segmentForm = regexp.MustCompile(`^quinto-([0-9a-zA-Z-]{1,8})-(\d{1,8})-(\d{20})-(\d{20})-(\d{8}T\d{6}Z)\.log$`)

// Segment is what the name of a segment says.
type Segment struct {
	Name    string
	Cluster string // the beginning of its id, as in the name
	Epoch   fsm.Revision
	// First and Last are indexes of the log.
	First, Last uint64
	// Time is that of the last command, in whole seconds. 1970 means that it is unknown.
	Time time.Time
}

// SegmentName returns the name of a segment, made of cluster, epoch, indexes and the time of its
// last command. Names of one epoch sort by index.
func SegmentName(h *SegmentHead) string {
	return fmt.Sprintf("quinto-%s-%d-%020d-%020d-%s.log", h.Cluster[:min(clusterPart, len(h.Cluster))], h.Epoch/fsm.EpochStep,
		h.First, h.Last, time.UnixMilli(int64(h.LastTime)).UTC().Format(nameTime))
}

// ParseSegment reads a name. It returns false for one that SegmentName has not made.
func ParseSegment(name string) (Segment, bool) {
	m := segmentForm.FindStringSubmatch(name)
	if m == nil {
		return Segment{}, false
	}
	epoch, err1 := strconv.ParseUint(m[2], 10, 63)
	first, err2 := strconv.ParseUint(m[3], 10, 64)
	last, err3 := strconv.ParseUint(m[4], 10, 64)
	at, err4 := time.Parse(nameTime, m[5])
	ok := errors.Join(err1, err2, err3, err4) == nil && first > 0 && first <= last && epoch < uint64(1)<<63/uint64(fsm.EpochStep)
	return Segment{Name: name, Cluster: m[1], Epoch: fsm.Revision(epoch) * fsm.EpochStep, First: first, Last: last, Time: at}, ok
}

// Of reports whether s belongs to this epoch of this cluster, according to its name.
func (s *Segment) Of(cluster string, epoch fsm.Revision) bool {
	return s.Cluster == cluster[:min(clusterPart, len(cluster))] && s.Epoch == epoch
}

// Segments lists the segments in a place of archives, sorted by cluster, epoch and first entry.
func Segments(ctx context.Context, p Storage) ([]Segment, error) {
	names, err := p.Below(SegmentFolder).List(ctx)
	if err != nil {
		return nil, err
	}
	var all []Segment
	for _, name := range names {
		if s, ok := ParseSegment(name); ok {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b Segment) int {
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.First, b.First), cmp.Compare(a.Last, b.Last))
	})
	return all, nil
}

// Gap is a range of log entries that are in no segment.
type Gap struct {
	// From and To are the first and the last missing entry.
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	// Before is the segment that follows the gap.
	Before string `json:"before"`
}

// String returns the gap in one line.
func (g *Gap) String() string {
	return fmt.Sprintf("entries %d to %d, before %s", g.From, g.To, g.Before)
}

// Follow returns the segments of one epoch that continue the log after the entry index, without
// those that add nothing. all must be in the order of Segments. If entries are missing before a
// later segment, gap says which, and the row ends there.
func Follow(all []Segment, cluster string, epoch fsm.Revision, index uint64) (row []Segment, gap *Gap) {
	for _, s := range all {
		switch {
		case !s.Of(cluster, epoch) || s.Last <= index:
		case s.First > index+1:
			return row, &Gap{index + 1, s.First - 1, s.Name}
		default:
			row, index = append(row, s), s.Last
		}
	}
	return row, nil
}

// HeadIn reads the head of an archive in a place. It needs no key.
func HeadIn(ctx context.Context, p Storage, name string) (*Head, error) {
	h, _, err := peekIn(ctx, p, name)
	return h, err
}

// peekIn is HeadIn, and also returns the length of the archive in bytes.
func peekIn(ctx context.Context, p Storage, name string) (*Head, int64, error) {
	rc, err := p.Open(ctx, name)
	if err != nil {
		return nil, 0, err
	}
	h, size, _, err := Peek(contextReader{ctx, rc})
	if err = errors.Join(err, rc.Close()); err != nil {
		return nil, 0, fmt.Errorf("%s/%s: %w", p, name, err)
	}
	return h, size, nil
}

// OpenSegment opens a segment in a place of archives, and checks that its head agrees with its
// name. Errors name the file.
func OpenSegment(ctx context.Context, p Storage, s *Segment) (*SegmentReader, io.Closer, error) {
	below := p.Below(SegmentFolder)
	rc, err := OpenPlain(ctx, below, s.Name)
	if err != nil {
		return nil, nil, err
	}
	r, err := NewSegmentReader(rc)
	if err == nil && SegmentName(&r.Head) != s.Name {
		err = &Fault{Part: "head", Kind: ErrOther, Reason: "its name should be " + SegmentName(&r.Head)}
	}
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("%s/%s: %w", below, s.Name, err), rc.Close())
	}
	return r, rc, nil
}

// StoreSegment puts a segment into a place of archives, reads it back, and checks it. After an
// error there is no segment with this name, unless the place is Fenced.
func StoreSegment(ctx context.Context, p Storage, h *SegmentHead, data []byte) error {
	below, s := p.Below(SegmentFolder), Segment{Name: SegmentName(h), First: h.First, Last: h.Last}
	if err := below.Put(ctx, s.Name, bytes.NewReader(data), int64(len(data))); err != nil {
		return err
	}
	chain := NewChain(p, h.Cluster, h.Epoch, h.First-1)
	if err := chain.Read(ctx, &s, func(Entry) error { return nil }, nil); err != nil {
		return errors.Join(fmt.Errorf("what was written cannot be read back: %w", err), below.Remove(context.WithoutCancel(ctx), s.Name))
	}
	return nil
}

// storeEncryptedSegment is StoreSegment for a place with recipients. The segment needs the names
// beside in the file archive.
func storeEncryptedSegment(ctx context.Context, p Storage, h SegmentHead, data []byte, beside []string) error {
	plain, err := NewSegmentReader(bytes.NewReader(data)) // checked now, because later it takes a key
	if err == nil {
		err = NewChain(p, h.Cluster, h.Epoch, h.First-1).read(plain, func(Entry) error { return nil })
	}
	if err != nil {
		return err
	}
	h.StateHash = ""
	head, err := encodeHeadOf(segmentMagic, &h)
	if err != nil {
		return err
	}
	r, size, err := keysOf(p).To.encrypt(bytes.NewReader(data), int64(len(data)), head)
	if err != nil {
		return err
	}
	return storeEncrypted(ctx, p.Below(SegmentFolder), SegmentName(&h), r, size, beside)
}

// LastTerm checks every byte of a segment of a cluster, and returns the term of its last entry. It
// needs no key. Errors are those of Chain.Read.
func LastTerm(ctx context.Context, p Storage, cluster string, s *Segment) (term uint64, err error) {
	chain := NewChain(p, cluster, s.Epoch, s.First-1)
	err = chain.Read(ctx, s, func(e Entry) error { term = e.Term; return nil }, nil)
	if !errors.Is(err, ErrEncrypted) {
		return term, err
	}
	below := p.Below(SegmentFolder)
	if _, err := checkEncrypted(ctx, below, s.Name); err != nil {
		return 0, err
	}
	rc, err := below.Open(ctx, s.Name)
	if err != nil {
		return 0, err
	}
	e, err := readEnvelope(contextReader{ctx, rc})
	if err = errors.Join(err, rc.Close()); err != nil {
		return 0, err
	}
	r, err := NewSegmentReader(bytes.NewReader(e.head))
	if err != nil {
		return 0, err
	}
	if r.Head.Cluster != cluster || SegmentName(&r.Head) != s.Name {
		return 0, fmt.Errorf("%s/%s: %w", below, s.Name, ErrOther)
	}
	return r.Head.LastTerm, nil
}

// Chain reads consecutive segments, and checks that they belong together.
type Chain struct {
	place   Storage
	cluster string
	epoch   fsm.Revision
	index   uint64 // of the last entry that was read, or that is in the archive
	// sums has the checksums of the last entries, up to index, to compare overlapping segments.
	sums []uint64
}

// maxSums bounds how many checksums a Chain remembers. Overlaps further back are not compared.
// The largest segment has fewer entries.
const maxSums = 1 << 20

// NewChain returns a Chain that begins after the entry index, in an epoch of a cluster. If
// cluster is "", the first segment decides.
func NewChain(p Storage, cluster string, epoch fsm.Revision, index uint64) *Chain {
	return &Chain{place: p, cluster: cluster, epoch: epoch, index: index}
}

// Index returns the index of the last entry that was read.
func (c *Chain) Index() uint64 { return c.index }

// ErrStop ends the reading when each returns it.
var ErrStop = errors.New("stop")

// Read reads a segment to its end. It calls each for every new entry, and afterwards end,
// unless that is nil, with the head. Errors name the file, the byte and the entry. They wrap
// ErrDamaged, ErrForeign, ErrOlder, ErrNewer, ErrOther, ErrGap, ErrEncrypted, ErrWrongKey, or the
// error of each or end. After an error, the caller must discard what each got. If each returns
// ErrStop, Read stops and returns that.
func (c *Chain) Read(ctx context.Context, s *Segment, each func(Entry) error, end func(*SegmentHead) error) error {
	r, closer, err := OpenSegment(ctx, c.place, s)
	if err != nil {
		return err
	}
	err = c.read(r, each)
	if err == nil && end != nil && c.index == r.Head.Last {
		err = end(&r.Head)
	}
	if cause := closer.Close(); err == nil {
		err = cause
	}
	if err != nil && !errors.Is(err, ErrStop) {
		err = fmt.Errorf("%s/%s: %w", c.place.Below(SegmentFolder), s.Name, err)
	}
	return err
}

func (c *Chain) read(r *SegmentReader, each func(Entry) error) error {
	switch h := &r.Head; {
	case c.cluster == "":
		c.cluster = h.Cluster
		return c.read(r, each)
	case h.Cluster != c.cluster || h.Epoch != c.epoch:
		return &Fault{Part: "head", Kind: ErrOther, Reason: fmt.Sprintf("it belongs to cluster %s from revision %d on, expected %s from %d on", h.Cluster, h.Epoch, c.cluster, c.epoch)}
	case h.First > c.index+1:
		return fmt.Errorf("%w: %d to %d", ErrGap, c.index+1, h.First-1)
	}
	for {
		e, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if e.Index <= c.index {
			if at := c.index - e.Index; at < uint64(len(c.sums)) && c.sums[uint64(len(c.sums))-1-at] != r.sum {
				return &Fault{Offset: r.begin, Part: fmt.Sprintf("entry %d", e.Index), Kind: ErrOther, Reason: "the segment before has another entry there"}
			}
			continue
		}
		if len(c.sums) >= 2*maxSums {
			c.sums = append(c.sums[:0], c.sums[maxSums:]...)
		}
		c.sums, c.index = append(c.sums, r.sum), e.Index
		if err := each(e); err != nil {
			if errors.Is(err, ErrStop) {
				return err
			}
			return fmt.Errorf("entry %d at byte %d: %w", e.Index, r.begin, err)
		}
	}
}

// VerifySegments reads all segments of a place, checks every byte, and checks that overlapping
// segments agree. It returns the number of segments and of entries. After a damaged segment it
// goes on, and joins the errors. Gaps are not errors; List reports them.
func VerifySegments(ctx context.Context, p Storage) (count int, entries uint64, err error) {
	all, err := Segments(ctx, p)
	if err != nil {
		return 0, 0, err
	}
	var chain *Chain
	for i := range all {
		s := &all[i]
		if i == 0 || !s.Of(all[i-1].Cluster, all[i-1].Epoch) || s.First > chain.index+1 {
			chain = NewChain(p, "", s.Epoch, s.First-1)
		}
		bad := chain.Read(ctx, s, func(Entry) error { entries++; return nil }, nil)
		if ctx.Err() != nil {
			return count, entries, ctx.Err()
		}
		if errors.Is(bad, ErrEncrypted) { // and so are the others
			return count, entries, errors.Join(err, bad)
		}
		if bad != nil {
			err = errors.Join(err, bad)
			chain = NewChain(p, chain.cluster, s.Epoch, s.Last)
		}
		count++
	}
	return count, entries, err
}

// ExpiredSegments returns the segments of a cluster that no archive needs any more. oldest is
// the head of the oldest one that is kept. These are the segments of earlier epochs, and those
// with only entries that oldest contains.
func ExpiredSegments(all []Segment, oldest *Head) []string {
	var gone []string
	epoch := oldest.Revision.Epoch()
	for _, s := range all {
		if s.Of(oldest.Cluster, s.Epoch) && (s.Epoch < epoch || s.Epoch == epoch && s.Last <= oldest.Index) {
			gone = append(gone, s.Name)
		}
	}
	return gone
}
