package files

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// maxCopies limits the files that this node gets from others at a time. Each needs one block of
	// memory. Files above smallBytes leave a quarter of the slots free.
	maxCopies = 128
	// linkBytes limits the files that a replica gets at a time, and a larger one comes alone. Each has its
	// own connection, so many would leave little of a slow link to the log.
	linkBytes = 1 << 20
	// shunFor is how long a member that did not answer is the last one to be asked for bytes.
	shunFor = time.Minute
)

// peer is what this node knows about a member.
type peer struct {
	asking atomic.Int64              // requests to hold a file that wait for it
	failed atomic.Pointer[time.Time] // when it last failed to send a block
}

func (s *Store) peer(member string) *peer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.peers[member] == nil {
		s.peers[member] = new(peer)
	}
	return s.peers[member]
}

// sources returns the other members in the order in which to ask them for a file.
func (s *Store) sources(first string) []string {
	voters, others := s.holders()
	rand.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	near := s.neighbours()
	far := slices.DeleteFunc(append(voters, others...), func(member string) bool { return slices.Contains(near, member) })
	var sources, shunned []string
	for _, member := range slices.Concat(near, far) {
		switch failed := s.peer(member).failed.Load(); {
		case member == s.name:
		case member == first:
			sources = slices.Insert(sources, 0, member)
		case failed != nil && time.Since(*failed) < shunFor:
			shunned = append(shunned, member)
		default:
			sources = append(sources, member)
		}
	}
	return append(sources, shunned...)
}

func (s *Store) neighbours() []string {
	if s.o.Cluster == nil {
		return nil
	}
	return s.o.Cluster.Neighbours()
}

// throughNeighbour lets the first member of this zone fetch a file from another zone, so that it crosses
// the long link once. It returns the member to ask first: that one, or else m.from.
func (s *Store) throughNeighbour(m message, c *copying) string {
	near := s.neighbours()
	if len(near) == 0 || near[0] == s.name || slices.Contains(near, m.from) {
		return m.from
	}
	m.messageType = askHold
	// A voter has less patience than the sender of m has with this node.
	for moved := time.Now(); time.Since(moved) < patience/2 || s.o.Cluster.IsReplica(); {
		switch a := s.call(s.ctx, near[0], m); {
		case a.messageType == sayYes:
			return near[0]
		case a.messageType != sayNotYet || !pause(s.ctx, askPause):
			return m.from
		case a.at > c.arrived.Load():
			c.arrived.Store(a.at)
			moved = time.Now()
		}
	}
	return m.from
}

// remote reads a part of a file from other members. If one fails, the next goes on.
type remote struct {
	store   *Store
	ctx     context.Context
	file    File
	at, end int64
	sources []string      // that are left; the first is in use
	used    []string      // that have sent something
	silence error         // of a member that may have the file
	ahead   io.ReadCloser // the rest, from the source in use; nil: there is no such stream
}

// streamBytes is the size from which a stream saves more round trips than its connection takes.
const streamBytes = 4 * blockBytes

// readAhead reads from a stream of the rest. If that fails, it returns 0 and leaves it to ReadBlock to
// find out why. The only error is a timeout.
func (r *remote) readAhead(p []byte) (int, error) {
	if from := r.at; r.ahead == nil && r.end-from >= streamBytes {
		r.ahead, _ = r.store.o.Cluster.StreamBlocks(r.ctx, r.sources[0], r.end-from, func(offset int64) []byte {
			return message{messageType: askBlock, file: r.file, at: from + offset}.encode()
		})
	}
	if r.ahead == nil {
		return 0, nil
	}
	n, err := r.ahead.Read(p)
	if err != nil {
		_ = r.Close()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) { // do not wait for it a second time
		return n, err
	}
	return n, nil
}

// Close implements io.Closer. It ends the stream, and a later Read begins another.
func (r *remote) Close() (err error) {
	if r.ahead != nil {
		err, r.ahead = r.ahead.Close(), nil
	}
	return err
}

// Read implements io.Reader.
func (r *remote) Read(p []byte) (int, error) {
	if r.at == r.end {
		return 0, io.EOF
	}
	p = p[:min(int64(len(p)), blockBytes, r.end-r.at)]
	request := message{messageType: askBlock, file: r.file, at: r.at}.encode()
	for ; len(r.sources) > 0; r.sources = r.sources[1:] {
		member := r.sources[0]
		n, err := r.readAhead(p)
		found := n > 0
		if !found && err == nil {
			n = len(p)
			found, err = r.store.o.Cluster.ReadBlock(r.ctx, member, request, p)
		}
		if err != nil {
			// Only the text: an io.EOF of the connection is not the end of the file.
			if r.silence = fmt.Errorf("%w: %s: %s", ErrUnavailable, member, err.Error()); r.ctx.Err() != nil {
				break
			}
			r.store.peer(member).failed.Store(new(time.Now()))
		} else if found {
			r.used = slices.Compact(append(r.used, member))
			r.at += int64(n)
			return n, nil
		}
	}
	return 0, cmp.Or(r.silence, fmt.Errorf("%w: %s", ErrLost, r.file.Name))
}

// complain tells the members that have sent bytes that some were wrong.
func (r *remote) complain() {
	for _, member := range r.used {
		r.store.call(r.ctx, member, message{messageType: askVerify, file: r.file})
	}
}

// copying is a file on its way to this node.
type copying struct {
	arrived atomic.Int64 // bytes
	done    chan struct{}
	err     error // set before done is closed
}

// Write implements io.Writer: it counts.
func (c *copying) Write(p []byte) (int, error) {
	c.arrived.Add(int64(len(p)))
	return len(p), nil
}

// copy begins to get the file of an askHold, unless that has begun. It goes on if the caller leaves.
// nil: there is no slot for it now.
func (s *Store) copy(m message) *copying {
	slots := maxCopies
	if m.file.Size > smallBytes {
		slots -= maxCopies / 4
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.copies[m.file.Name]; c != nil || len(s.copies) >= slots || s.ctx.Err() != nil {
		return c
	}
	c := &copying{done: make(chan struct{})}
	s.copies[m.file.Name] = c
	s.wg.Go(func() {
		if c.err = s.pull(m, c); c.err == nil {
			s.counts.copied.Add(1)
			s.counts.copiedBytes.Add(m.file.Size)
		}
		s.mu.Lock()
		delete(s.copies, m.file.Name)
		s.mu.Unlock()
		close(c.done)
	})
	return c
}

// pull stores the file of m, from m itself or from the first member that has the right bytes.
func (s *Store) pull(m message, progress *copying) error {
	if int64(len(m.data)) == m.file.Size {
		return s.folder.PutAs(s.ctx, m.file, bytes.NewReader(m.data))
	}
	if err := s.folder.Room(m.file.Size); err != nil {
		return err
	}
	r := &remote{store: s, ctx: s.ctx, file: m.file, end: m.file.Size, sources: s.sources(s.throughNeighbour(m, progress))}
	if share := min(m.file.Size, linkBytes); s.o.Cluster != nil && s.o.Cluster.IsReplica() {
		if err := s.link.Acquire(s.ctx, share); err != nil {
			return err
		}
		defer s.link.Release(share)
	}
	for {
		err := s.folder.PutAs(s.ctx, m.file, io.TeeReader(r, progress))
		if _ = r.Close(); !errors.Is(err, ErrDamaged) || len(r.sources) == 0 {
			return err
		}
		r.complain()
		// The file is lost only once the senders agree that their copies are bad.
		r.at, r.used, r.sources = 0, nil, r.sources[1:]
		r.silence = fmt.Errorf("%w: %s", ErrUnavailable, err.Error())
	}
}

// fetch returns when this node holds f. Errors: ErrLost, ErrUnavailable and those of Folder.PutAs.
func (s *Store) fetch(ctx context.Context, f File) error {
	if s.folder.hold(f, false) {
		return nil
	}
	c := s.copy(message{file: f})
	if c == nil {
		return ErrUnavailable
	}
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return ctx.Err()
	}
}
