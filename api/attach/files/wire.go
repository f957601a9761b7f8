package files

import (
	"context"
	"errors"
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"quinto/fsm"
)

// messageType says what a message between two Stores means. The numbers are permanent.
type messageType uint64

const (
	askHold     messageType = 1 // sync file: it is data, or the node called from has it
	askBlock    messageType = 2 // send bytes of file, from at on
	askComplete messageType = 3 // say whether you hold all files
	askVerify   messageType = 4 // read file again: what you sent was wrong

	sayYes     messageType = 16
	sayNotYet  messageType = 17 // at bytes have arrived: ask again
	sayNoSpace messageType = 18
	sayNo      messageType = 19 // data says why
)

// message is a request or an answer. Its fields are encoded as in Protocol Buffers, and numbered
// in this order. Unknown ones are ignored.
type message struct {
	messageType messageType
	file        File // name, size
	at          int64
	from        string
	data        []byte
}

func (m message) encode() []byte {
	b := make([]byte, 0, 32+len(m.file.Name)+len(m.from)+len(m.data))
	number := func(field protowire.Number, n uint64) {
		b = protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), n)
	}
	text := func(field protowire.Number, v []byte) {
		b = protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), v)
	}
	number(1, uint64(m.messageType))
	text(2, []byte(m.file.Name))
	number(3, uint64(m.file.Size))
	number(4, uint64(m.at))
	text(5, []byte(m.from))
	text(6, m.data)
	return b
}

func decode(b []byte) (m message, err error) {
	err = fsm.EachField(b, func(field protowire.Number, v []byte, n uint64) error {
		switch field {
		case 1:
			m.messageType = messageType(n)
		case 2:
			m.file.Name = string(v)
		case 3:
			m.file.Size = int64(min(n, math.MaxInt64))
		case 4:
			m.at = int64(min(n, math.MaxInt64))
		case 5:
			m.from = string(v)
		case 6:
			m.data = v
		}
		return nil
	})
	return m, err
}

// outcome returns the answer that says err.
func outcome(err error) message {
	switch {
	case err == nil:
		return message{messageType: sayYes}
	case errors.Is(err, fsm.ErrNoSpace):
		return message{messageType: sayNoSpace, data: []byte(err.Error())}
	}
	return message{messageType: sayNo, data: []byte(err.Error())}
}

// call asks a member, which can be this node. No answer is a no.
func (s *Store) call(ctx context.Context, member string, m message) message {
	if member == s.name {
		return s.answer(ctx, m)
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	b, err := s.o.Cluster.CallFiles(ctx, member, m.encode())
	if err == nil {
		m, err = decode(b)
	}
	if err != nil {
		return outcome(err)
	}
	return m
}

// Answer answers the request of another member's Store, within seconds. The error is fsm.ErrCorrupt.
func (s *Store) Answer(ctx context.Context, request []byte) ([]byte, error) {
	m, err := decode(request)
	if err != nil {
		return nil, err
	}
	return s.answer(ctx, m).encode(), nil
}

func (s *Store) answer(ctx context.Context, m message) message {
	switch err := m.file.check(); {
	case m.messageType == askComplete:
		return outcome(s.complete(ctx))
	case err != nil:
		return outcome(err)
	case m.messageType == askHold:
		return s.hold(ctx, m)
	case m.messageType == askVerify:
		select {
		case s.doubts <- m.file:
		default: // the peer says it again after its next try
		}
		return outcome(nil)
	}
	return outcome(fmt.Errorf("%w: request %d about files", fsm.ErrUnknownType, m.messageType))
}

// Block fills into with the bytes that another member's Store asks for. After an error, this node
// may still have the file.
func (s *Store) Block(request, into []byte) (found bool, err error) {
	m, err := decode(request)
	if err != nil {
		return false, err
	}
	r, err := s.folder.open(m.file)
	if errors.Is(err, ErrLost) || errors.Is(err, ErrDamaged) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	_, err = r.ReadAt(into, m.at)
	return err == nil, errors.Join(err, r.Close())
}
