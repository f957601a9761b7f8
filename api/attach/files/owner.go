package files

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A copy of a data folder has the id of its original, and so the same folder in the bucket. Each
// would sweep the newer files of the other. So the leader keeps putting a new random token into the
// state, and then into the bucket. Who finds a token there that his state does not know has a twin.
// He spoils the token, and neither sweeps until an operator says which one is the owner.

// Owner keeps the newest tokens in the state.
type Owner interface {
	// Tokens returns them, the newest first, as a linearizable read. Errors are the cluster's.
	Tokens(ctx context.Context) ([]string, error)
	// SetTokens replaces them. Errors are the cluster's, such as fsm.ErrNotLeader.
	SetTokens(ctx context.Context, tokens []string) error
}

const (
	ownerKey      = "owner"
	disputedToken = "disputed"
	// maxTokenBytes bounds what is read of the object.
	maxTokenBytes = 64
	// keptTokens is how many tokens the state knows. That of a former leader can arrive late.
	keptTokens = 16
	// tokenEvery is how old the token may be when a new file is confirmed.
	tokenEvery = time.Minute
)

var errDisputed = errors.New("a copy of this cluster's data uses the same folder of quinto.attachments_store, so no file is deleted there: " +
	"stop the copy for good, then restart the original once with quinto.force_settings = quinto.attachments_store")

// ownership is what a Store knows about the token.
type ownership struct {
	mu       sync.Mutex
	renewed  time.Time // or found disputed
	trailing bool      // a renewal is planned
	disputed atomic.Bool
}

// own renews the token unless it is younger than age, and reports whether the state owns the
// bucket. Errors are those of the bucket and of the Owner.
func (s *Store) own(ctx context.Context, age time.Duration) (bool, error) {
	if s.o.Bucket == nil || s.o.Owner == nil {
		return true, nil
	}
	o := &s.owner
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.renewed) < age {
		o.trailing = o.trailing || s.run(s.renewLater) // a copy may have been made since
		return !o.disputed.Load(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	found, err := s.readToken(ctx) // first, so that the tokens of the state are not older
	if err != nil {
		return false, err
	}
	tokens, err := s.o.Owner.Tokens(ctx)
	if err != nil {
		return false, err
	}
	token := disputedToken
	disputed := found != "" && !slices.Contains(tokens, found) && (!s.o.TakeOver || !o.renewed.IsZero())
	if !disputed {
		token = rand.Text()
		if i := slices.Index(tokens, found); i > 0 { // it stays in the bucket for as long as Put fails
			tokens[0], tokens[i] = tokens[i], tokens[0]
		}
		if err := s.o.Owner.SetTokens(ctx, slices.Insert(tokens[:min(len(tokens), keptTokens-1)], 0, token)); err != nil {
			return false, err
		}
	}
	o.disputed.Store(disputed)
	if err := s.o.Bucket.Put(ctx, ownerKey, strings.NewReader(token), int64(len(token))); err != nil {
		return false, err
	}
	o.renewed = time.Now()
	return !disputed, nil
}

// renewLater renews the token after files that were confirmed under an older one.
func (s *Store) renewLater() {
	if !pause(s.ctx, tokenEvery) {
		return
	}
	s.owner.mu.Lock()
	s.owner.trailing = false
	s.owner.mu.Unlock()
	_, _ = s.own(s.ctx, 0) // or the next sweep does, or the next leader
}

// readToken returns the token in the bucket, or "" if there is none.
func (s *Store) readToken(ctx context.Context) (string, error) {
	r, err := s.o.Bucket.Open(ctx, ownerKey, 0, maxTokenBytes)
	if errors.Is(err, ErrLost) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	token, err := io.ReadAll(r)
	return string(token), errors.Join(err, r.Close())
}
