package cluster

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"time"

	"quinto/fsm"
)

// A frame on the rpc channel has these parts, with their sizes in bytes: length of the payload (4),
// call type (1), status (1), reserved (2), call id (8), ms until the deadline (4), CRC-32C of
// everything else (4), payload. An answer has the type and the id of its call.
const frameHead = 4 + 1 + 1 + 2 + 8 + 4 + 4

// callType says what a call asks for. The numbers are permanent: add new ones and never reuse any.
type callType byte

const (
	callForward     callType = 1  // a request for the leader's handler
	callReadIndex   callType = 2  // the index that the leader has applied, after it has confirmed that it leads
	callJoin        callType = 3  // admission of a new node
	callStatus      callType = 4  // the status of a node
	callTerm        callType = 5  // the node's current Raft term
	callPropose     callType = 6  // a transaction of the administrator, for the leader
	callSettings    callType = 16 // keyed hashes of this node's settings, for the leader to compare
	callMember      callType = 7  // a change of membership or leadership, for the leader
	callCheckpoints callType = 17 // the node's rolling state hashes
	callEntries     callType = 18 // committed entries of the log, for the archive
	callHash        callType = 19 // hashes of all data of a node
	callRPC         callType = 20 // an RPC about what only that node knows; see Node.Ask
	callFiles       callType = 21 // a request for the Keeper of files
	callSettle      callType = 22 // see Node.Settle
)

// callStatusCode says how a call ended. The numbers are permanent.
type callStatusCode byte

const (
	statusOK         callStatusCode = 0
	statusNotLeader  callStatusCode = 1 // nothing was done
	statusOverloaded callStatusCode = 2 // nothing was done
	statusRefused    callStatusCode = 3 // nothing was done; the payload says why
	statusFailed     callStatusCode = 4 // a read could not be served here
	statusUnknown    callStatusCode = 5 // the node does not know the call type
	statusNameTaken  callStatusCode = 6
	statusForeign    callStatusCode = 7
	statusRemoved    callStatusCode = 8  // the caller was removed from the cluster
	statusQuorum     callStatusCode = 9  // refused: no majority of running nodes would be left
	statusNoMember   callStatusCode = 10 // refused: there is no member with that name
)

type frame struct {
	kind     callType
	status   callStatusCode
	id       uint64
	deadline uint32 // ms; 0 in answers
	payload  []byte
}

func encodeFrame(f *frame) []byte {
	b := make([]byte, frameHead, frameHead+len(f.payload))
	binary.BigEndian.PutUint32(b, uint32(len(f.payload)))
	b[4], b[5] = byte(f.kind), byte(f.status)
	binary.BigEndian.PutUint64(b[8:], f.id)
	binary.BigEndian.PutUint32(b[16:], f.deadline)
	sum := crc32.Update(crc32.Checksum(b[:20], castagnoli), castagnoli, f.payload)
	binary.BigEndian.PutUint32(b[20:], sum)
	return append(b, f.payload...)
}

// readFrame waits for the first byte without a limit, and up to frameTimeout for the rest.
func readFrame(r *bufio.Reader, conn net.Conn) (*frame, error) {
	if _, err := r.Peek(1); err != nil {
		return nil, err
	}
	if r.Buffered() < frameHead {
		if err := conn.SetReadDeadline(time.Now().Add(frameTimeout)); err != nil {
			return nil, err
		}
	}
	var head [frameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > MaxCallBytes {
		return nil, fmt.Errorf("%w: frame of %d bytes", fsm.ErrCorrupt, n)
	}
	if int(n) > r.Buffered() {
		if err := conn.SetReadDeadline(time.Now().Add(frameTimeout)); err != nil {
			return nil, err
		}
	}
	f := &frame{kind: callType(head[4]), status: callStatusCode(head[5]), payload: make([]byte, n)}
	f.id, f.deadline = binary.BigEndian.Uint64(head[8:]), binary.BigEndian.Uint32(head[16:])
	if _, err := io.ReadFull(r, f.payload); err != nil {
		return nil, err
	}
	sum := crc32.Update(crc32.Checksum(head[:20], castagnoli), castagnoli, f.payload)
	if sum != binary.BigEndian.Uint32(head[20:]) {
		return nil, fmt.Errorf("%w: checksum of a frame", fsm.ErrCorrupt)
	}
	return f, conn.SetReadDeadline(time.Time{})
}

// writeFrames writes the frames from out until done is closed or a write fails. It flushes only
// when no more frames wait, so that one system call sends many.
func writeFrames(conn net.Conn, out <-chan []byte, done <-chan struct{}) {
	w := bufio.NewWriterSize(conn, 64<<10)
	for {
		var b []byte
		select {
		case b = <-out:
		case <-done:
			return
		}
		err := conn.SetWriteDeadline(time.Now().Add(frameTimeout))
		for more := true; more && err == nil; {
			if _, err = w.Write(b); err != nil {
				break
			}
			select {
			case b = <-out:
			default:
				more = false
			}
		}
		if err == nil {
			err = w.Flush()
		}
		if err != nil {
			_ = conn.Close() // the reader notices and fails the pending calls
			return
		}
	}
}
