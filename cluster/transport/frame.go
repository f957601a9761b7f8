package transport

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

// Call says what a call asks for. The numbers are permanent: add new ones and never reuse any.
type Call byte

// The calls.
const (
	CallForward     Call = 1  // a request for the leader's handler
	CallReadIndex   Call = 2  // the index that the leader has applied, after it has confirmed that it leads
	CallJoin        Call = 3  // admission of a new node
	CallStatus      Call = 4  // the status of a node
	CallTerm        Call = 5  // the node's current Raft term
	CallPropose     Call = 6  // a transaction of the administrator, for the leader
	CallSettings    Call = 16 // keyed hashes of this node's settings, for the leader to compare
	CallMember      Call = 7  // a change of membership or leadership, for the leader
	CallCheckpoints Call = 17 // the node's rolling state hashes
	CallEntries     Call = 18 // committed entries of the log, for the archive
	CallHash        Call = 19 // hashes of all data of a node
	CallRPC         Call = 20 // an RPC about what only that node knows; see cluster.Node.Call
	CallFiles       Call = 21 // a request for the cluster.FileStore
	CallBarrier     Call = 22 // see cluster.Node.Barrier
)

// Status says how a call ended. The numbers are permanent.
type Status byte

// The ways in which a call ends.
const (
	StatusOK         Status = 0
	StatusNotLeader  Status = 1 // nothing was done
	StatusOverloaded Status = 2 // nothing was done
	StatusRefused    Status = 3 // nothing was done; the payload says why
	StatusFailed     Status = 4 // a read could not be served here
	StatusUnknown    Status = 5 // the node does not know the call type, or does not allow it
	StatusNameTaken  Status = 6
	StatusForeign    Status = 7
	StatusRemoved    Status = 8  // the caller was removed from the cluster
	StatusQuorum     Status = 9  // refused: no majority of running nodes would be left
	StatusNoMember   Status = 10 // refused: there is no member with that name
)

// Frame is a call or its answer.
type Frame struct {
	Kind     Call
	Status   Status
	ID       uint64
	Deadline uint32 // ms; 0 in answers
	Payload  []byte
}

// EncodeFrame returns the bytes of f on a connection.
func EncodeFrame(f *Frame) []byte {
	b := make([]byte, frameHead, frameHead+len(f.Payload))
	binary.BigEndian.PutUint32(b, uint32(len(f.Payload)))
	b[4], b[5] = byte(f.Kind), byte(f.Status)
	binary.BigEndian.PutUint64(b[8:], f.ID)
	binary.BigEndian.PutUint32(b[16:], f.Deadline)
	sum := crc32.Update(crc32.Checksum(b[:20], castagnoli), castagnoli, f.Payload)
	binary.BigEndian.PutUint32(b[20:], sum)
	return append(b, f.Payload...)
}

// readFrame waits for the first byte without a limit, and up to frameTimeout for the rest.
func readFrame(r *bufio.Reader, conn net.Conn) (*Frame, error) {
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
	f := &Frame{Kind: Call(head[4]), Status: Status(head[5]), Payload: make([]byte, n)}
	f.ID, f.Deadline = binary.BigEndian.Uint64(head[8:]), binary.BigEndian.Uint32(head[16:])
	if _, err := io.ReadFull(r, f.Payload); err != nil {
		return nil, err
	}
	sum := crc32.Update(crc32.Checksum(head[:20], castagnoli), castagnoli, f.Payload)
	if sum != binary.BigEndian.Uint32(head[20:]) {
		return nil, fmt.Errorf("%w: checksum of a frame", fsm.ErrCorrupt)
	}
	return f, conn.SetReadDeadline(time.Time{})
}
