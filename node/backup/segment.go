package backup

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/cespare/xxhash/v2"

	"quinto/api/attach/files"
	"quinto/fsm"
)

// A segment of the log, version 3; all numbers are big-endian:
//
//	head   magic[8] version[2] zero[2] length[4] JSON xxhash64 of all before[8]
//	entry  length[4] xxhash64 of (index[8] length[4] bytes)[8] bytes: term[8] type[1] data
//	end    zero[4] entries[8] bytes of all entries[8] xxhash64 of (QEND entries bytes, the head's
//	       checksum, xxhash64 of the entries' checksums)[8]
//
// Indexes are not stored: the first entry has the head's First, and each of the others the next
// one. Type 1 is a command with its data. Type 0 is an entry without data, which the state
// machine never sees.
const (
	segmentMagic = "QUINTOLG"
	entryHead    = 8 + 1 // bytes of an entry before its data

	entryNothing byte = 0
	entryCommand byte = 1
)

// MaxEntryBytes bounds the data of one entry in a segment, in bytes: the largest transaction,
// alone in its entry, and some room.
const MaxEntryBytes = fsm.MaxTxnBytes + 1<<20

// KindLog is the content of a segment: log entries.
const KindLog = "log"

// SegmentHead describes a segment. New fields may be added, but none may be changed or removed.
// For the same entries, every node makes the same head, except for Revision and StateHash.
type SegmentHead struct {
	Kind    string `json:"kind"`
	Cluster string `json:"cluster"`
	// Epoch is the revision at which the epoch of the entries began.
	Epoch fsm.Revision `json:"epoch"`
	// First and Last are indexes of the log. The segment has every entry between them.
	First     uint64 `json:"first"`
	Last      uint64 `json:"last"`
	FirstTerm uint64 `json:"first_term"`
	LastTerm  uint64 `json:"last_term"`
	// FirstTime and LastTime are the times of the first and the last command that has one, in ms.
	// Without such a command they are the clock of the state, or 0 if that is not known.
	FirstTime fsm.Timestamp `json:"first_time"`
	LastTime  fsm.Timestamp `json:"last_time"`
	// Level is the feature level that a program must know to apply the entries.
	Level uint32 `json:"level"`
	// Revision and StateHash (in hexadecimal) describe the state after Last. They are missing
	// if more entries were waiting when the segment ended.
	Revision  fsm.Revision `json:"revision,omitempty"`
	StateHash string       `json:"state_hash,omitempty"`
	// Files is the number of files that the entries name. They are in the FileArchive.
	Files int `json:"files,omitempty"`
}

// Entry is one entry of the log. Data is nil unless it is a Command.
type Entry struct {
	Index, Term uint64
	Command     bool
	Data        []byte
}

// SegmentBuilder collects entries in memory, to encode them as a segment.
type SegmentBuilder struct {
	first, last         uint64
	firstTerm, lastTerm uint64
	commands            [][2]int // where the data of the commands are in frames
	frames              []byte
	sums                xxhash.Digest
	files               []files.File
}

// Add appends an entry, which must follow the one before, and copies its data. It returns an
// error if the entry does not follow or is too large.
func (b *SegmentBuilder) Add(e Entry) error {
	if b.first == 0 {
		b.first, b.firstTerm = e.Index, e.Term
		b.sums.Reset()
	} else if e.Index != b.last+1 || e.Term < b.lastTerm {
		return fmt.Errorf("backup: entry %d of term %d behind entry %d of term %d", e.Index, e.Term, b.last, b.lastTerm)
	}
	if len(e.Data) > MaxEntryBytes {
		return fmt.Errorf("backup: entry %d has %d bytes", e.Index, len(e.Data))
	}
	named, err := e.files()
	if err != nil {
		return err
	}
	b.files = append(b.files, named...)
	b.last, b.lastTerm = e.Index, e.Term
	kind, data := entryNothing, []byte(nil)
	if e.Command {
		kind, data = entryCommand, e.Data
	}
	size := entryHead + len(data)
	at := len(b.frames)
	b.frames = append(b.frames, make([]byte, blockHead)...)
	b.frames = append(binary.BigEndian.AppendUint64(b.frames, e.Term), kind)
	b.frames = append(b.frames, data...)
	sum := blockSum(e.Index, b.frames[at+blockHead:])
	binary.BigEndian.PutUint32(b.frames[at:], uint32(size))
	binary.BigEndian.PutUint64(b.frames[at+4:], sum)
	_, _ = b.sums.Write(binary.BigEndian.AppendUint64(nil, sum)) // a digest never fails
	if e.Command {
		b.commands = append(b.commands, [2]int{at + blockHead + entryHead, len(b.frames)})
	}
	return nil
}

// Len returns the size of the entries in bytes.
func (b *SegmentBuilder) Len() int { return len(b.frames) }

// Files returns the files that the entries name.
func (b *SegmentBuilder) Files() []files.File { return b.files }

// Last returns the index of the last entry, or 0 if there is none.
func (b *SegmentBuilder) Last() uint64 { return b.last }

// Segment returns the complete head and the bytes of the segment. The caller sets Cluster, Epoch
// and Level in head, and Revision and StateHash if they are known. Its LastTime counts if no command
// has a time. fsm.ErrCorrupt and fsm.ErrUnknownType: a command cannot be decoded.
func (b *SegmentBuilder) Segment(head SegmentHead) (*SegmentHead, []byte, error) {
	head.Kind, head.First, head.Last, head.FirstTerm, head.LastTerm = KindLog, b.first, b.last, b.firstTerm, b.lastTerm
	head.Files = len(b.files)
	first, errFirst := b.firstTime(slices.All(b.commands))
	last, errLast := b.firstTime(slices.Backward(b.commands))
	if err := cmp.Or(errFirst, errLast); err != nil {
		return nil, nil, err
	}
	head.FirstTime, head.LastTime = cmp.Or(first, head.LastTime), cmp.Or(last, head.LastTime)
	out, err := encodeHeadOf(segmentMagic, &head)
	if err != nil {
		return nil, nil, err
	}
	headSum := binary.BigEndian.Uint64(out[len(out)-sumBytes:])
	out = append(append(make([]byte, 0, len(out)+len(b.frames)+endBytes), out...), b.frames...)
	return &head, append(out, encodeSegmentEnd(b.last-b.first+1, uint64(len(b.frames)), headSum, b.sums.Sum64())...), nil
}

// firstTime returns the time of the first of some commands that has one, or 0. The command of a new
// leader has none.
func (b *SegmentBuilder) firstTime(commands iter.Seq2[int, [2]int]) (fsm.Timestamp, error) {
	for _, at := range commands {
		if t, err := fsm.EntryClock(b.frames[at[0]:at[1]]); t != 0 || err != nil {
			return t, err
		}
	}
	return 0, nil
}

func encodeSegmentEnd(entries, size, headSum, sums uint64) []byte {
	b := encodeEnd(entries, size, headSum)
	sum := binary.BigEndian.Uint64(b[endBytes-sumBytes:])
	sum = xxhash.Sum64(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, sum), sums))
	return binary.BigEndian.AppendUint64(b[:endBytes-sumBytes], sum)
}

// SegmentReader reads a segment: first its head, and then entry by entry.
type SegmentReader struct {
	Head SegmentHead

	parser
	headSum uint64
	entries uint64
	size    uint64
	term    uint64
	sums    xxhash.Digest
	sum     uint64 // checksum of the last entry that was read
	begin   int64  // its offset in the file
	buf     []byte
	ended   bool
}

// NewSegmentReader reads the head. Its error is a *Fault, ErrOlder, or an error of r.
func NewSegmentReader(r io.Reader) (*SegmentReader, error) {
	s := &SegmentReader{parser: parser{r: r}}
	s.sums.Reset()
	body, size, sum, err := s.headOf(segmentMagic)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(body, &s.Head); err != nil {
		return nil, s.fault("head", ErrDamaged, "%v", err)
	}
	switch h := &s.Head; {
	case h.Kind != KindLog:
		return nil, s.fault("head", ErrNewer, "content of kind %q", h.Kind)
	case h.Level > fsm.FeatureCurrent:
		return nil, s.fault("head", ErrNewer, "it needs feature level %d, this program knows %d", h.Level, fsm.FeatureCurrent)
	case h.First == 0 || h.Last < h.First:
		return nil, s.fault("head", ErrDamaged, "entries %d to %d", h.First, h.Last)
	}
	s.at, s.headSum = size, sum
	return s, nil
}

// part returns what a Fault calls the next entry, or the end.
func (s *SegmentReader) part() string {
	if s.entries > s.Head.Last-s.Head.First {
		return "end"
	}
	return fmt.Sprintf("entry %d", s.Head.First+s.entries)
}

// Next returns the next entry. Its Data are valid until the next call. Next returns io.EOF only
// if the end is correct. Other errors are a *Fault, or an error of the reader.
func (s *SegmentReader) Next() (Entry, error) {
	if s.ended {
		return Entry{}, io.EOF
	}
	part := s.part()
	var fixed [endBytes]byte
	if err := s.full(part, 0, fixed[:4]); err != nil {
		return Entry{}, err
	}
	size := int(binary.BigEndian.Uint32(fixed[:]))
	switch {
	case part == "end" && size != 0 || size > entryHead+MaxEntryBytes || size != 0 && size < entryHead:
		return Entry{}, s.fault(part, ErrDamaged, "a length of %d bytes", size)
	case part == "end":
		return Entry{}, s.end(fixed[:])
	case size == 0:
		return Entry{}, s.fault(part, ErrDamaged, "the segment ends before entry %d", s.Head.Last)
	}
	if err := s.full(part, 4, fixed[4:blockHead]); err != nil {
		return Entry{}, err
	}
	if cap(s.buf) < size {
		s.buf = make([]byte, size)
	}
	body := s.buf[:size]
	if err := s.full(part, blockHead, body); err != nil {
		return Entry{}, err
	}
	e := Entry{Index: s.Head.First + s.entries, Term: binary.BigEndian.Uint64(body)}
	s.sum = blockSum(e.Index, body)
	if s.sum != binary.BigEndian.Uint64(fixed[4:]) {
		return Entry{}, s.fault(part, ErrDamaged, "its checksum differs")
	}
	switch kind := body[8]; {
	case kind != entryCommand && (kind != entryNothing || size != entryHead):
		return Entry{}, s.fault(part, ErrNewer, "an entry of type %d with %d bytes", kind, size-entryHead)
	case e.Term < max(s.term, s.Head.FirstTerm) || e.Term > s.Head.LastTerm:
		return Entry{}, s.fault(part, ErrDamaged, "term %d behind term %d", e.Term, s.term)
	case kind == entryCommand:
		e.Command, e.Data = true, body[entryHead:]
	}
	_, _ = s.sums.Write(binary.BigEndian.AppendUint64(nil, s.sum)) // a digest never fails
	s.begin, s.term = s.at, e.Term
	s.at += int64(blockHead + size)
	s.size += uint64(blockHead + size)
	s.entries++
	return e, nil
}

// end checks what follows the zero length, and that the segment ends there.
func (s *SegmentReader) end(buf []byte) error {
	if err := s.full("end", 4, buf[4:]); err != nil {
		return err
	}
	if string(buf) != string(encodeSegmentEnd(s.entries, s.size, s.headSum, s.sums.Sum64())) {
		return s.fault("end", ErrDamaged, "it does not match what is before it")
	}
	s.at += endBytes
	s.ended = true
	return s.last()
}
