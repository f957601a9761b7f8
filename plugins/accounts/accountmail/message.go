package accountmail

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/json"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// Purpose says what a message is for. It is the name of its template. The texts are in the log.
type Purpose string

// The purposes of messages. The first three have a key.
const (
	Validate  Purpose = "validate"  // confirm this address
	Reset     Purpose = "reset"     // choose a new password
	Invite    Purpose = "invite"    // somebody shares something
	Validated Purpose = "validated" // the first address is confirmed
	Exists    Purpose = "exists"    // instead of Validate: this address has an account already
	Changed   Purpose = "changed"   // the password or the address has changed
	Address   Purpose = "address"   // to the old address: it is to be replaced
	APIKey    Purpose = "api-key"   // there is a new API key
	Passkey   Purpose = "passkey"   // there is a new passkey
	Codes     Purpose = "codes"     // one-time codes were turned on or off
)

// Message is one mail that is to be sent, as the log has it.
type Message struct {
	Purpose Purpose `json:"purpose"`
	To      string  `json:"to"`   // empty: no mail is sent
	User    string  `json:"user"` // whom it is about, or who invites; with the prefix
	Name    string  `json:"name"` // in the link: of the account or the invitation
	// Stamp is a text that changes when the key must stop working: see package stamp. Without one,
	// the user is locked out: the message is not sent, and no key fits.
	Stamp string `json:"stamp,omitempty"`
	// Known says that User has confirmed To. Otherwise the recipient may be a stranger.
	Known   bool              `json:"known,omitempty"`
	Until   fsm.Timestamp     `json:"until"`             // ms; the key ends, and the mail is no longer sent
	Context map[string]string `json:"context,omitempty"` // from Policy.Context
}

// encode returns the data of a message's object.
func (l *Message) encode() ([]byte, error) {
	data, err := json.Marshal(l)
	if err != nil {
		return nil, err
	}
	return canon.Canonical(data, canon.Limits{})
}

// A key is the time at which it ends, and a signature.
const (
	untilBytes     = 5 // seconds since 1970
	signatureBytes = 20
)

var keyEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// sign returns an HMAC of texts that cannot be moved from one to another.
func (o *Policy) sign(texts ...string) []byte {
	mac := hmac.New(sha256.New, o.secret)
	for _, text := range texts {
		mac.Write(binary.BigEndian.AppendUint32(nil, uint32(len(text))))
		mac.Write([]byte(text))
	}
	return mac.Sum(nil)[:signatureBytes]
}

// Key returns the key of a message: 40 small letters and digits.
func (o *Policy) Key(l *Message) string {
	until := binary.BigEndian.AppendUint64(nil, uint64(l.Until/1000))[8-untilBytes:]
	return keyEncoding.EncodeToString(append(until, o.sign(string(l.Purpose), l.User, l.Name, l.To, l.Stamp, string(until))...))
}

// Fits reports whether key is that of a message like l, and has not ended. l.Until does not count.
// The keys are compared in constant time.
func (o *Policy) Fits(key string, l Message, now fsm.Timestamp) bool {
	raw, err := keyEncoding.DecodeString(key)
	if err != nil || len(raw) != untilBytes+signatureBytes {
		return false
	}
	var seconds [8]byte
	copy(seconds[8-untilBytes:], raw)
	l.Until = fsm.Timestamp(binary.BigEndian.Uint64(seconds[:]) * 1000)
	return hmac.Equal([]byte(key), []byte(o.Key(&l))) && now < l.Until && l.Stamp != ""
}

func (l *Message) hasKey() bool {
	return l.Purpose == Validate || l.Purpose == Reset || l.Purpose == Invite
}

// URL returns the link of a message. It leads to the application, or to otherwise if the settings
// name none. The key is behind a #, so that it is in no log and no Referer.
func (o *Policy) URL(l *Message, otherwise string) string {
	page := pageOf(l.Context[formURL]) // a query could make the page redirect, with the key
	if page = cmp.Or(page, o.home, otherwise); !l.hasKey() {
		return page
	}
	return page + "#quinto=" + string(l.Purpose) + ":" + l.Name + ":" + o.Key(l)
}
