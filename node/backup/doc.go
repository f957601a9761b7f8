// Package backup defines the archive of a cluster's state: its format, the places where
// archives are stored (a folder, S3), and which archives are kept.
//
// An archive is a stream that can be written and read without seeking. It has a head in JSON
// that describes the content, blocks with a checksum each, and an end with the totals. The
// blocks contain a stream of fsm/store. Each block is checked separately, so an error can say
// where the fault is: at which byte of the archive, and in which file of the database.
// docs/adr/0013-backup-archives.md has the reasons. age.go says how all of it is encrypted.
//
// The API of this package is not stable.
package backup

import (
	"errors"
	"fmt"

	"quinto/fsm"
)

// Errors to test for with errors.Is.
var (
	// ErrForeign: this is not an archive of quinto.
	ErrForeign = errors.New("not a backup archive of quinto")
	// ErrOlder: the archive or segment is whole, but of a format that no release has.
	ErrOlder = errors.New("the archive has an older format, which this program cannot read")
	// ErrNewer: a newer program made the archive.
	ErrNewer = errors.New("archive of a newer program")
	// ErrDamaged: the archive is cut short or was changed.
	ErrDamaged = errors.New("damaged archive")
	// ErrEncrypted: a private key is needed, and none was given.
	ErrEncrypted = errors.New("it is encrypted: name the file with its private key in --identity")
	// ErrWrongKey: none of the private keys fits.
	ErrWrongKey = errors.New("it is encrypted to another key than those of --identity")
	// ErrNone: the place has no such archive.
	ErrNone = errors.New("no archive there")
)

// Limits of an archive.
const (
	// MaxHeadBytes bounds the JSON of the head, in bytes.
	MaxHeadBytes = 1 << 20
	// BlockBytes is the largest size of a block. Every block except the last one has it.
	BlockBytes = 64 << 10
)

// Fault says where an archive is damaged. It wraps ErrDamaged, ErrForeign, ErrNewer or
// ErrOther.
type Fault struct {
	// Offset is the byte of the archive at which the damaged part begins.
	Offset int64
	// Part is "head", "block N" or "end".
	Part string
	// Kind is the error that Fault wraps.
	Kind error
	// Reason says what is wrong.
	Reason string
}

// Error returns one line with the place and the reason.
func (f *Fault) Error() string {
	return fmt.Sprintf("%v: %s at byte %d: %s", f.Kind, f.Part, f.Offset, f.Reason)
}

// Unwrap returns Kind.
func (f *Fault) Unwrap() error { return f.Kind }

// The kinds of content of an archive.
const (
	// KindState is a complete state that names no files.
	KindState = "state"
	// KindStateAndFiles is a complete state with attachments. It is a kind of its own, so that a
	// program that would leave the files behind refuses the archive.
	KindStateAndFiles = "state and files"
)

// Head describes the content of an archive. New fields may be added, but none may be changed or
// removed.
type Head struct {
	Kind     string       `json:"kind"`
	Cluster  string       `json:"cluster"`
	Revision fsm.Revision `json:"revision"` // of the state
	// Index and Term are those of the last log entry in the state, in the log of that cluster.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Clock is the time of the newest write in the state, and Made the time when the archive
	// was made, both in ms.
	Clock fsm.Timestamp `json:"clock"`
	Made  fsm.Timestamp `json:"made"`
	// Level is the feature level that a program must know to read the state.
	Level uint32 `json:"level"`
	// StateHash is the rolling hash of the state, in hexadecimal.
	StateHash string `json:"state_hash,omitempty"`
	// Size is the length of the state in bytes.
	Size int64 `json:"size"`
	// Files is zero for KindState.
	Files Files `json:"files,omitzero"`
	// Node is the name of the node that made the archive, and Program is its version.
	Node    string `json:"node"`
	Program string `json:"program"`
	// Confirmed says that a leader has confirmed that the archive contains everything
	// acknowledged before.
	Confirmed bool `json:"confirmed"`

	// Recipients is the ID of those to whom the archive is encrypted, or empty. Only Peek sets it.
	Recipients string `json:"-"`
}
