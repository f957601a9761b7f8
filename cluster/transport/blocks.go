package transport

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"sync"
	"time"

	"quinto/fsm"
)

// The files channel carries blocks of files, which are answered in the order of their requests. So
// gigabytes do not stand before calls, and make no garbage.
//
// A request has these parts, with their sizes in bytes: length of the block (4), length of the
// BlockSource's request (1), that request. The answer: 1 if the block follows, else 0 (1), its
// CRC-32C (4), the block.
const blockHead = 5

const (
	// MaxBlockBytes limits a block of ReadBlock.
	MaxBlockBytes = 256 << 10
	// blockConns limits the connections for blocks to one peer. Further readers wait in turn. There
	// can be as many for streams.
	blockConns = 8
	// blockIdle is how long the serving side keeps a connection that is not used.
	blockIdle = time.Minute
)

// BlockSource has the blocks that other nodes read.
type BlockSource interface {
	// Block fills all of into, or reports that it does not have the bytes.
	Block(request, into []byte) (found bool, err error)
}

// connPool has blockConns slots for each peer. A slot is a connection that is not in use, or nil.
type connPool struct {
	mu sync.Mutex
	to map[string]chan net.Conn
}

func (l *connPool) of(name string) chan net.Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to[name] == nil {
		l.to[name] = make(chan net.Conn, blockConns)
		for range blockConns {
			l.to[name] <- nil
		}
	}
	return l.to[name]
}

// ReadBlock fills into, which has at most MaxBlockBytes, from the BlockSource of the node called
// name. The request has at most 255 bytes. It waits for up to 5 s. Errors: fsm.ErrCorrupt, the
// context's and the network's.
func (m *Mux) ReadBlock(ctx context.Context, name, addr string, request, into []byte) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	slots := m.pool.of(name)
	var conn net.Conn
	select {
	case conn = <-slots:
		defer func() { slots <- conn }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	for fresh := false; !fresh; { // the other side may have closed an old connection
		if fresh = conn == nil; fresh {
			if conn, err = m.Dial(ctx, ChannelFiles, name, addr); err != nil {
				return false, err
			}
		}
		if found, err = readBlock(ctx, conn, request, into); err == nil {
			break
		}
		_ = conn.Close()
		conn = nil
	}
	return found, err
}

func encodeBlockRequest(request []byte, length int) []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, blockHead+len(request)), uint32(length))
	return append(append(b, byte(len(request))), request...)
}

// sealBlock writes the head of an answer before its block, and returns what is to be sent.
func sealBlock(answer []byte, found bool) []byte {
	if !found {
		return make([]byte, blockHead)
	}
	answer[0] = 1
	binary.BigEndian.PutUint32(answer[1:], crc32.Checksum(answer[blockHead:], castagnoli))
	return answer
}

func readBlock(ctx context.Context, conn net.Conn, request, into []byte) (bool, error) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := conn.Write(encodeBlockRequest(request, len(into))); err != nil {
		return false, err
	}
	return readAnswer(conn, into)
}

func readAnswer(conn io.Reader, into []byte) (found bool, err error) {
	var head [blockHead]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil || head == [blockHead]byte{} {
		return false, err
	}
	if _, err := io.ReadFull(conn, into); err != nil {
		return false, err
	}
	if crc32.Checksum(into, castagnoli) != binary.BigEndian.Uint32(head[1:]) {
		return false, fmt.Errorf("%w: checksum of a block", fsm.ErrCorrupt)
	}
	return true, nil
}

// serveBlocks answers on a connection of the files channel. Any error ends the connection.
func (m *Mux) serveBlocks(conn net.Conn, peer *Hello) {
	defer func() { _ = conn.Close() }()
	var head [blockHead]byte
	var request [255]byte
	var answer []byte
	for conn.SetDeadline(time.Now().Add(blockIdle)) == nil {
		if _, err := io.ReadFull(conn, head[:]); err != nil {
			return
		}
		length := binary.BigEndian.Uint32(head[:])
		if _, err := io.ReadFull(conn, request[:head[4]]); err != nil || length > MaxBlockBytes || !m.host.Allows(peer, CallFiles) {
			return
		}
		answer = append(answer[:0], make([]byte, blockHead+length)...)
		found, err := m.blocks.Block(request[:head[4]], answer[blockHead:])
		if err == nil {
			_, err = conn.Write(sealBlock(answer, found))
		}
		if err != nil {
			m.cfg.Logger.Debug("cannot send a block of a file", "node", peer.From, "error", err)
			return
		}
	}
}
