package session

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"

	"quinto/api/auth"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

// tokens has a row for each session, in a list for the Digest of each user. This package deletes them
// itself, together with their lines in opened.
var tokens = plugins.NewTable[*row](plugins.TableOptions{Path: "/sessions/*/tokens"})

const (
	tokenStart  = "qs_"
	userBytes   = plugins.DigestLength / 2 // of the hash of the user's id
	idBytes     = 8
	secretBytes = 32
)

// row is what is stored about a session.
type row struct {
	at fsm.Path

	User    string        `json:"user"`           // with the prefix of the policy
	Hash    string        `json:"hash"`           // of the token's secret, so that a copy of the data opens nothing
	Stamp   string        `json:"stamp"`          // see package stamp
	Name    string        `json:"name"`           // chosen by the client; may be empty
	Agent   string        `json:"agent"`          // the client's User-Agent
	Created fsm.Timestamp `json:"created"`        // ms, like the others
	Renewed fsm.Timestamp `json:"renewed"`        //
	Until   fsm.Timestamp `json:"until"`          //
	Link    bool          `json:"link,omitempty"` // it can only open another session, once

	End    fsm.Timestamp `json:"end,omitempty"`    // of a long session, however often it is renewed; 0: it is short
	Grants []auth.Grant  `json:"grants,omitempty"` // of an API key

	Via string `json:"via,omitempty"` // the user of a provider who has signed in to this account

	Strong bool `json:"strong,omitempty"` // it goes back to a code or to the operator's link, also by a passkey
	Sudo   bool `json:"sudo,omitempty"`   // for FreshTime, it stands for the user's own credentials
}

func (s *row) kind() stamp.Kind {
	switch {
	case s.Link:
		return stamp.AdminLink
	case s.Grants != nil:
		return stamp.APIKey
	}
	return stamp.Session
}

// hashOf returns the SHA-256 of a secret in hexadecimal.
func hashOf(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// newToken draws the token of a new session for user, and sets where its row is.
func (s *row) newToken() (token string) {
	raw := make([]byte, userBytes+idBytes+secretBytes)
	rand.Read(raw) // never fails: crypto/rand would end the program
	user := sha256.Sum256([]byte(s.User))
	copy(raw, user[:userBytes])
	s.at, s.Hash = split(raw)
	return tokenStart + base64.RawURLEncoding.EncodeToString(raw)
}

// split returns where the row of a token is, and the hash that the row must have.
func split(raw []byte) (at fsm.Path, hash string) {
	at = tokens.List(hex.EncodeToString(raw[:userBytes])).Child(hex.EncodeToString(raw[userBytes : userBytes+idBytes]))
	return at, hashOf(string(raw[userBytes+idBytes:]))
}

// IsToken reports whether an Authorization header has the token of a session, valid or not.
func IsToken(authorization string) bool {
	scheme, token, _ := strings.Cut(authorization, " ")
	return strings.EqualFold(scheme, "Bearer") && strings.HasPrefix(token, tokenStart)
}

// rawToken returns the bytes of the token in a header, or nil if it has none that is well formed.
func rawToken(authorization string) []byte {
	if !IsToken(authorization) {
		return nil
	}
	_, token, _ := strings.Cut(authorization, " ")
	raw, err := base64.RawURLEncoding.Strict().DecodeString(token[len(tokenStart):])
	if err != nil || len(raw) != userBytes+idBytes+secretBytes {
		return nil
	}
	return raw
}

// ID returns the id of the session whose token is in a header, valid or not; "": it has no token. The
// id is no secret.
func ID(authorization string) string {
	raw := rawToken(authorization)
	if raw == nil {
		return ""
	}
	return hex.EncodeToString(raw[userBytes : userBytes+idBytes])
}

// UserOf returns whose token is in a header, even if it no longer works; "": that is not known.
// Decide nothing by it.
func UserOf(authorization string, r fsm.Reader) string {
	if s, _ := find(authorization, r); s != nil { // after an error it is not known
		return s.User
	}
	return ""
}

// find returns the row of the token in a header, or nil if there is none.
func find(authorization string, r fsm.Reader) (*row, error) {
	raw := rawToken(authorization)
	if raw == nil {
		return nil, nil
	}
	at, hash := split(raw)
	s, err := load(at, r)
	if err != nil || s == nil || subtle.ConstantTimeCompare([]byte(s.Hash), []byte(hash)) != 1 {
		return nil, err
	}
	return s, nil
}

// load returns the session at a path, or nil if there is none.
func load(at fsm.Path, r fsm.Reader) (*row, error) {
	o, err := r.Get(at)
	if err != nil || !o.Exists() {
		return nil, err
	}
	known, ok := decoded.Get(at)
	if ok && bytes.Equal(known.data, o.Data) {
		return &known.row, nil
	}
	s := decode(&o)
	if s != nil && len(o.Data) <= decodedBytes {
		s.Grants = slices.Clip(s.Grants)
		decoded.Add(at, decodedRow{bytes.Clone(o.Data), *s})
	}
	return s, nil
}

// Limits of decoded.
const (
	decodedRows  = 4096
	decodedBytes = 2 << 10 // of one row
)

// decoded has the sessions that were used lately, because decoding one costs a fifth of a read. Each
// request still reads the row, and an entry counts only for the same bytes, so none is out of date.
var decoded, _ = lru.New[fsm.Path, decodedRow](decodedRows) // fails only without a size

type decodedRow struct {
	data []byte
	row  row // is copied for each caller; its Grants are shared
}

// decode returns the session of an object, or nil if it has members that this release does not know:
// they can mean that it has fewer rights.
func decode(o *fsm.Object) *row {
	s := &row{at: o.Path}
	d := json.NewDecoder(bytes.NewReader(o.Data))
	d.DisallowUnknownFields()
	if d.Decode(s) != nil {
		return nil
	}
	return s
}
