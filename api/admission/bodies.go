package admission

import (
	"context"
	"time"

	"quinto/plugins/kit/fairqueue"
)

// A body costs processor time before its sender is known, and outside any turn: in the kernel, in the
// collector, and on its way to the leader. So large ones are read at a limited rate while others use
// the node. TCP slows their senders down.
const (
	// BodyPiece is how many bytes of a body are read between two calls of PaceBody.
	BodyPiece = 128 << 10
	// bodyRate is the limit for all pieces together, in bytes a second for each processor.
	bodyRate = 8 << 20
	// maxPieceWait keeps somebody with many names from stopping the large bodies of others.
	maxPieceWait = 250 * time.Millisecond
)

// Received notes that who has sent a request whose body has so many bytes.
func (c *Control) Received(who fairqueue.Client, bytes int) {
	if bytes <= BodyPiece {
		c.requests.add(who, time.Now())
	}
}

// PaceBody is called after a BodyPiece of who has arrived, and waits until the next may be read, or
// until ctx ends. Bytes that are only promised cost nothing.
func (c *Control) PaceBody(ctx context.Context, who fairqueue.Client) {
	if !c.requests.ofOthers(who, time.Now()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxPieceWait)
	defer cancel()
	if turn, err := c.largeBodies.Enter(ctx, who); err == nil {
		time.AfterFunc(pieceTime(), turn.Leave)
	}
}

func pieceTime() time.Duration {
	return BodyPiece * time.Second / bodyRate / time.Duration(fairqueue.Processors())
}
