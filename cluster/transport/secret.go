package transport

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"net"
)

// Without TLS, both sides of a connection prove that they know Config.Secret before they say
// anything else. Otherwise every user of a machine could connect to the ports on its loopback
// address, and could listen on the port of a node that is down. The secret itself is never sent:
//
//	dials    preamble, with a nonce
//	accepts  proveIt (1), another nonce (16), HMAC of both (32)
//	dials    another HMAC of both (32)
//	accepts  welcome and its id, or a refusal
//
// Everything after that is sent in plaintext, so it is only for machines and networks where nobody
// can listen in.

const nonceBytes = 16

// errNoProof means that the other side is a stranger, or a node with another secret in its
// settings.
var errNoProof = errors.New("the other side did not prove this cluster's secret: it has another userid_hmac_secret")

// Guarded reports whether connections must prove the secret.
func (m *Mux) Guarded() bool { return m.cfg.TLS == nil && m.cfg.Secret != nil }

func newNonce() string {
	b := make([]byte, nonceBytes)
	rand.Read(b) // never fails: crypto/rand ends the program instead
	return string(b)
}

// proof returns what side sends as its proof, on a connection that began with this preamble.
func (m *Mux) proof(side, preamble, nonce string) []byte {
	mac := hmac.New(sha256.New, m.cfg.Secret)
	for _, part := range []string{side, preamble, nonce} {
		mac.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		mac.Write([]byte(part))
	}
	return mac.Sum(nil)
}

const (
	accepts = "accepts"
	dials   = "dials"
)

// challenge makes the other side of c, which has sent preamble, prove itself.
func (m *Mux) challenge(c net.Conn, h *Hello, preamble string) error {
	if !m.Guarded() {
		return nil
	}
	if h.Nonce == "" {
		return errNoProof
	}
	nonce := newNonce()
	if _, err := c.Write(append(append([]byte{proveIt}, nonce...), m.proof(accepts, preamble, nonce)...)); err != nil {
		return err
	}
	got := make([]byte, sha256.Size)
	if _, err := io.ReadFull(c, got); err != nil {
		return err
	}
	if !hmac.Equal(got, m.proof(dials, preamble, nonce)) {
		return errNoProof
	}
	return nil
}

// introduceSelf says on c who this node is, and returns the answer.
func (m *Mux) introduceSelf(c net.Conn, ch Channel, to string) (byte, error) {
	h := m.host.Hello(to)
	if m.Guarded() {
		h.Nonce = newNonce()
	}
	preamble := EncodePreamble(ch, h)
	if _, err := c.Write(preamble); err != nil {
		return 0, err
	}
	return m.answered(c, string(preamble))
}

// answered reads the answer to preamble. If the other side asks for a proof, this node proves
// itself first.
func (m *Mux) answered(c net.Conn, preamble string) (byte, error) {
	var answer [1]byte
	if _, err := io.ReadFull(c, answer[:]); err != nil || !m.Guarded() {
		return answer[0], err
	}
	if answer[0] != proveIt { // even a refusal does not count, because anyone could have sent it
		return 0, errNoProof
	}
	rest := make([]byte, nonceBytes+sha256.Size)
	if _, err := io.ReadFull(c, rest); err != nil {
		return 0, err
	}
	nonce := string(rest[:nonceBytes])
	if !hmac.Equal(rest[nonceBytes:], m.proof(accepts, preamble, nonce)) {
		return 0, errNoProof
	}
	if _, err := c.Write(m.proof(dials, preamble, nonce)); err != nil {
		return 0, err
	}
	_, err := io.ReadFull(c, answer[:])
	return answer[0], err
}
