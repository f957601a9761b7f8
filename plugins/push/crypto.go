package push

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	authBytes  = 16 // of a browser's secret
	saltBytes  = 16
	recordSize = 4096
	lastRecord = 2 // ends the text of the last record (RFC 8188 §2)

	tokenLifetime = 12 * time.Hour // RFC 8292 allows 24
	tokenReuse    = tokenLifetime / 2
	maxTokens     = 1000 // that are kept, one for each push service
)

var b64 = base64.RawURLEncoding

// keys are what a browser gives out so that only it can read a message, in base64url.
type keys struct {
	Public string `json:"p256dh"`
	Auth   string `json:"auth"`
}

var errKeys = errors.New("p256dh must be a point of P-256 and auth 16 bytes, both in base64url")

// decode returns errKeys if the keys cannot be used.
func (k keys) decode() (*ecdh.PublicKey, []byte, error) {
	point, badPoint := b64.DecodeString(strings.TrimRight(k.Public, "="))
	auth, badAuth := b64.DecodeString(strings.TrimRight(k.Auth, "="))
	public, err := ecdh.P256().NewPublicKey(point)
	if errors.Join(badPoint, badAuth, err) != nil || len(auth) != authBytes {
		return nil, nil, errKeys
	}
	return public, auth, nil
}

// seal encrypts a message for the browser (RFC 8291).
func (k keys) seal(plain []byte) ([]byte, error) {
	own, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	salt := make([]byte, saltBytes)
	rand.Read(salt) // never fails: crypto/rand ends the program instead
	return k.sealWith(own, salt, plain)
}

// sealWith is seal with a key and a salt, which must never be used again.
func (k keys) sealWith(own *ecdh.PrivateKey, salt, plain []byte) ([]byte, error) {
	browser, auth, err := k.decode()
	if err != nil {
		return nil, err
	}
	shared, err := own.ECDH(browser)
	if err != nil {
		return nil, err
	}
	public := own.PublicKey().Bytes()
	gcm, nonce, err := contentKey(shared, auth, salt, browser.Bytes(), public)
	if err != nil {
		return nil, err
	}
	head := slices.Concat(salt, binary.BigEndian.AppendUint32(nil, recordSize), []byte{byte(len(public))}, public)
	return gcm.Seal(head, nonce, append(slices.Clip(plain), lastRecord), nil), nil
}

// contentKey derives the cipher and the nonce of a message (RFC 8291 §3.4).
func contentKey(shared, auth, salt, browser, server []byte) (cipher.AEAD, []byte, error) {
	material, noMaterial := hkdf.Key(sha256.New, shared, auth, "WebPush: info\x00"+string(browser)+string(server), 32)
	key, noKey := hkdf.Key(sha256.New, material, salt, "Content-Encoding: aes128gcm\x00", 16)
	nonce, noNonce := hkdf.Key(sha256.New, material, salt, "Content-Encoding: nonce\x00", 12)
	block, err := aes.NewCipher(key)
	if err = errors.Join(noMaterial, noKey, noNonce, err); err != nil {
		return nil, nil, err
	}
	gcm, err := cipher.NewGCM(block)
	return gcm, nonce, err
}

// vapid proves to push services that a message is from the server that a browser has subscribed to
// (RFC 8292).
type vapid struct {
	key             *ecdsa.PrivateKey
	public, subject string

	mu     sync.Mutex
	since  time.Time         // no token is older
	tokens map[string]string // by audience; push services ask that they are used again (§5)
}

// newVAPID derives the key from a secret, so all nodes have the same one and none stores it. Any
// change to this would void all subscriptions. One secret in 2^32 gives no valid key, and an error.
func newVAPID(secret, subject string) (*vapid, error) {
	raw, err := hkdf.Key(sha256.New, []byte(secret), nil, "quinto push vapid", 32)
	if err != nil {
		return nil, err
	}
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), raw)
	if err != nil {
		return nil, err
	}
	public, err := key.PublicKey.Bytes()
	return &vapid{key: key, public: b64.EncodeToString(public), subject: subject}, err
}

// authorization returns the header for a request to an endpoint.
func (v *vapid) authorization(endpoint *url.URL, now time.Time) (string, error) {
	audience := endpoint.Scheme + "://" + strings.TrimSuffix(strings.ToLower(endpoint.Host), ":443")
	v.mu.Lock()
	defer v.mu.Unlock()
	if now.Sub(v.since).Abs() > tokenReuse || len(v.tokens) >= maxTokens {
		v.since, v.tokens = now, map[string]string{}
	}
	if v.tokens[audience] == "" {
		token, err := v.sign(map[string]any{"aud": audience, "exp": now.Add(tokenLifetime).Unix(), "sub": v.subject})
		if err != nil {
			return "", err
		}
		v.tokens[audience] = token
	}
	return "vapid t=" + v.tokens[audience] + ", k=" + v.public, nil
}

// sign returns a JWT with ES256 (RFC 7518 §3.4).
func (v *vapid) sign(claims map[string]any) (string, error) {
	text, err := json.Marshal(claims)
	if err != nil {
		return "", err
	}
	token := b64.EncodeToString([]byte(`{"typ":"JWT","alg":"ES256"}`)) + "." + b64.EncodeToString(text)
	sum := sha256.Sum256([]byte(token))
	r, s, err := ecdsa.Sign(rand.Reader, v.key, sum[:])
	if err != nil {
		return "", err
	}
	return token + "." + b64.EncodeToString(slices.Concat(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32)))), nil
}
