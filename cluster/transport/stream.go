package transport

import (
	"cmp"
	"context"
	"io"
	"io/fs"
	"net"
	"time"

	"quinto/fsm"
)

// streamBlockBytes is the size of a block in a stream. It crosses 110 kbit/s within CallTimeout.
const streamBlockBytes = 64 << 10

// StreamBlocks reads size bytes from the BlockSource of the node called name. request returns the
// request for the block at an offset. All requests are sent ahead on a connection of their own, so only
// TCP limits the pace. The stream ends with ctx, or with Close. Errors are fsm.ErrOverloaded if the node
// has too many streams from here, and those of Dial. Read returns fs.ErrNotExist if the node lacks the
// bytes, and the errors of ReadBlock.
func (m *Mux) StreamBlocks(ctx context.Context, name, addr string, size int64, request func(offset int64) []byte) (io.ReadCloser, error) {
	slots := m.streams.of(name)
	select {
	case <-slots:
	default:
		return nil, fsm.ErrOverloaded
	}
	conn, err := m.Dial(ctx, ChannelFiles, name, addr)
	if err != nil {
		slots <- nil
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() {
		_ = conn.Close()
		slots <- nil
	})
	go func() {
		for at := int64(0); at < size; at += streamBlockBytes {
			if _, err := conn.Write(encodeBlockRequest(request(at), int(min(size-at, streamBlockBytes)))); err != nil {
				return // the reader gets an error too
			}
		}
	}()
	return &blockStream{conn: conn, cancel: cancel, left: size, block: make([]byte, streamBlockBytes)}, nil
}

type blockStream struct {
	conn          net.Conn
	cancel        func()
	left          int64 // bytes that have not arrived
	block, unread []byte
}

// Read implements io.Reader.
func (s *blockStream) Read(p []byte) (int, error) {
	if len(s.unread) == 0 {
		if s.left == 0 {
			return 0, io.EOF
		}
		block := s.block[:min(s.left, streamBlockBytes)]
		_ = s.conn.SetReadDeadline(time.Now().Add(CallTimeout)) // an error would also show up in the read
		if found, err := readAnswer(s.conn, block); !found {
			return 0, cmp.Or(err, fs.ErrNotExist)
		}
		s.unread, s.left = block, s.left-int64(len(block))
	}
	n := copy(p, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

// Close implements io.Closer.
func (s *blockStream) Close() error {
	s.cancel()
	return nil
}
