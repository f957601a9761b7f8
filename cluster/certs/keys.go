package certs

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"quinto/internal/wait"
)

const (
	// GossipKeyBytes is the length of a gossip key, for AES-256.
	GossipKeyBytes = 32
	// MaxGossipKeys bounds the number of keys in a file, because each message may be tried with
	// all of them.
	MaxGossipKeys = 4

	// checksumLine begins the line with the checksum of the keys. Without it, a key with
	// flipped bits would look like a valid key that no other node has. Files from other
	// programs may lack the line.
	checksumLine = "# CRC-32C of the keys: "
)

// ReadKeys reads a file of gossip keys, one in base64 per line. The first key encrypts, and all
// of them decrypt. Lines that begin with # are comments, except for the checksum that writeKeys
// adds. Errors wrap ErrInvalid, or are those of the system.
func ReadKeys(path string) ([][]byte, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	if bytes.ContainsRune(text, 0) { // even in a comment, because the line may have been a key
		return nil, fmt.Errorf("%s: %w: no text", path, ErrInvalid)
	}
	var keys [][]byte
	sum := ""
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if rest, ok := strings.CutPrefix(line, checksumLine); ok {
			sum = rest
		}
		if line == "" || line[0] == '#' {
			continue
		}
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil || len(key) != GossipKeyBytes {
			return nil, fmt.Errorf("%s: %w: key %d is not %d bytes in base64", path, ErrInvalid, len(keys)+1, GossipKeyBytes)
		}
		if slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) }) {
			return nil, fmt.Errorf("%s: %w: key %d is there twice", path, ErrInvalid, len(keys)+1)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 || len(keys) > MaxGossipKeys {
		return nil, fmt.Errorf("%s: %w: %d keys: 1 to %d", path, ErrInvalid, len(keys), MaxGossipKeys)
	}
	if sum != "" && sum != sumOfKeys(keys) {
		return nil, fmt.Errorf("%s: %w: its keys do not match its checksum: it is damaged, or was edited (in that case, delete the checksum line)", path, ErrInvalid)
	}
	return keys, nil
}

func sumOfKeys(keys [][]byte) string {
	return fmt.Sprintf("%08x", crc32.Checksum(bytes.Join(keys, nil), crc32.MakeTable(crc32.Castagnoli)))
}

// InitKeys writes a new file with one random key. It returns ErrExists if the file exists, or
// errors of the system.
func InitKeys(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", path, ErrExists)
	}
	return writeKeys(path, [][]byte{newKey()})
}

// The three steps of a rotation. Do each on all nodes before the next.
const (
	// KeysAdd adds a new key, which only decrypts.
	KeysAdd = "add"
	// KeysUse makes the newest key the one that encrypts.
	KeysUse = "use"
	// KeysDrop deletes all keys except the one that encrypts.
	KeysDrop = "drop"
)

// RotateKeys performs one step of a rotation in the file at path. Errors wrap ErrInvalid, or
// are those of the system.
func RotateKeys(path, step string) error {
	keys, err := ReadKeys(path)
	if err != nil {
		return err
	}
	switch last := len(keys) - 1; step {
	case KeysAdd:
		if len(keys) == MaxGossipKeys {
			return fmt.Errorf("%s: %w: %d keys already: %s the old ones first", path, ErrInvalid, len(keys), KeysDrop)
		}
		keys = append(keys, newKey())
	case KeysUse:
		keys = append([][]byte{keys[last]}, keys[:last]...)
	case KeysDrop:
		keys = keys[:1]
	default:
		return fmt.Errorf("%w: step %q: %s, %s or %s", ErrInvalid, step, KeysAdd, KeysUse, KeysDrop)
	}
	return writeKeys(path, keys)
}

func newKey() []byte {
	key := make([]byte, GossipKeyBytes)
	rand.Read(key) // never fails: crypto/rand ends the program instead
	return key
}

func writeKeys(path string, keys [][]byte) error {
	var b strings.Builder
	b.WriteString("# Keys of gossip: the first encrypts, all decrypt. The same file on all nodes.\n" + checksumLine + sumOfKeys(keys) + "\n")
	for _, k := range keys {
		b.WriteString(base64.StdEncoding.EncodeToString(k) + "\n")
	}
	return WriteFile(path, []byte(b.String()), 0o600)
}

// KeyStore has the keys of a file, and reads them again when the file changes.
type KeyStore struct {
	path string
	log  *slog.Logger

	mu      sync.Mutex
	keys    [][]byte
	seen    fileState
	changed func([][]byte)

	stop context.CancelFunc
	wg   sync.WaitGroup
}

// OpenKeys reads the file at path, and checks it for changes every poll (0: five seconds) until
// Close. If a changed file cannot be used, the keys stay as they are, and the log gets a
// warning. Errors are those of ReadKeys.
func OpenKeys(path string, poll time.Duration, log *slog.Logger) (*KeyStore, error) {
	if poll == 0 {
		poll = pollInterval
	}
	s := &KeyStore{path: path, log: log, seen: fileStateOf(path)}
	var err error
	if s.keys, err = ReadKeys(path); err != nil {
		return nil, fmt.Errorf("gossip keys: %w", err)
	}
	if public(s.seen.info) {
		log.Warn("everybody on this machine may read the gossip keys", "file", path)
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.wg.Go(func() {
		for range wait.Ticks(ctx, poll) {
			s.look()
		}
	})
	return s, nil
}

// Follow calls f with the keys, now and after each change, but never twice at the same time.
func (s *KeyStore) Follow(f func(keys [][]byte)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed = f
	f(s.keys)
}

// Keys returns the current keys. The first one encrypts.
func (s *KeyStore) Keys() [][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys
}

// Close stops watching the file.
func (s *KeyStore) Close() error {
	s.stop()
	s.wg.Wait()
	return nil
}

func (s *KeyStore) look() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := fileStateOf(s.path)
	if now.same(s.seen) {
		return
	}
	s.seen = now
	keys, err := ReadKeys(s.path)
	if err != nil {
		s.log.Warn("the new file of gossip keys cannot be used; the old keys stay in force", "error", err)
		return
	}
	s.keys = keys
	s.log.Info("gossip keys read again", "keys", len(keys))
	if s.changed != nil {
		s.changed(keys)
	}
}

func fileStateOf(path string) fileState {
	info, err := os.Stat(path)
	if err != nil { // reading the file will report the error
		return fileState{}
	}
	return fileState{size: info.Size(), mtime: info.ModTime(), info: info}
}
