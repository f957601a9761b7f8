package kinds

import (
	"crypto/rand"
	"uuid"

	"quinto/api/config"
)

// idAlphabet has the characters of generated ids. The first 62 can be the first character of an id.
const idAlphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

// NewName returns an id like those of Kinto's NameGenerator: 8 characters, of which the first is a
// letter or a digit.
func NewName() string {
	var b [8]byte
	rand.Read(b[:]) // never fails: crypto/rand ends the program instead
	b[0] = idAlphabet[int(b[0])%62]
	for i := 1; i < len(b); i++ {
		b[i] = idAlphabet[b[i]&63]
	}
	return string(b[:])
}

// NewUUID returns a random UUID, as Kinto gives to records (RelaxedUUID).
func NewUUID() string { return uuid.NewV4().String() }

// IsRandomUUID reports whether a generated id is a UUID of version 4, which has 122 random bits.
func IsRandomUUID(id string) bool { return len(id) == 36 && id[8] == '-' && id[14] == '4' }

// MaxIDBytes bounds an id, so that the longest path fits fsm.MaxPathBytes.
const MaxIDBytes = 512

// ValidName reports whether id matches Kinto's ^[a-zA-Z0-9][a-zA-Z0-9_-]*$.
func ValidName(id string) bool {
	if id == "" || len(id) > MaxIDBytes {
		return false
	}
	for i := 0; i < len(id); i++ {
		c := id[i]
		alnum := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		if !alnum && (i == 0 || c != '_' && c != '-') {
			return false
		}
	}
	return true
}

// ValidUUID reports whether id has the form of a UUID in lower case, as Kinto's UUID4 asks.
func ValidUUID(id string) bool {
	u, err := uuid.Parse(id)
	return err == nil && u.String() == id
}

// generators are Kinto's, by the class that a setting names.
var generators = map[string]struct {
	newID   func() string
	validID func(string) bool
}{
	config.NameGenerator: {NewName, ValidName},
	config.RelaxedUUID:   {NewUUID, ValidName},
	config.UUID4:         {NewUUID, ValidUUID},
}
