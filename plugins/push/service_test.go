package push

import (
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"
)

// hang is in place of a status: the service does not answer until it is told another.
const hang = 0

// phone is a push service with one browser. It checks each request as a service does, and decrypts
// it as a browser does.
type phone struct {
	*httptest.Server
	t     *testing.T
	vapid string // the key to which it has subscribed
	key   *ecdh.PrivateKey
	auth  []byte

	mu      sync.Mutex
	answers []int // the last is repeated
	asked   []time.Time
	got     []message
}

func newPhone(t *testing.T, vapid string, answers ...int) *phone {
	p := &phone{t: t, vapid: vapid, key: must(ecdh.P256().GenerateKey(rand.Reader)), auth: []byte(rand.Text()[:authBytes]), answers: answers}
	p.Server = httptest.NewServer(p)
	t.Cleanup(func() {
		p.answer(http.StatusCreated)
		p.Close()
	})
	return p
}

func (p *phone) answer(statuses ...int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answers = statuses
}

func (p *phone) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	p.check(r)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.asked = append(p.asked, time.Now())
	for p.answers[0] == hang {
		p.mu.Unlock()
		time.Sleep(10 * time.Millisecond)
		p.mu.Lock()
		if r.Context().Err() != nil {
			return
		}
	}
	status := p.answers[0]
	if len(p.answers) > 1 {
		p.answers = p.answers[1:]
	}
	switch status {
	case http.StatusCreated:
		p.got = append(p.got, p.open(body))
	case http.StatusTooManyRequests:
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(status)
}

var vapidHeader = regexp.MustCompile(`^vapid t=([\w-]+\.([\w-]+))\.([\w-]{86}), k=([\w-]+)$`)

func (p *phone) check(r *http.Request) {
	h := r.Header
	parts := vapidHeader.FindStringSubmatch(h.Get("Authorization"))
	if parts == nil || parts[4] != p.vapid || h.Get("Content-Encoding") != "aes128gcm" || h.Get("TTL") != "86400" || len(h.Get("Topic")) != 32 {
		p.t.Errorf("headers: %v", h)
		return
	}
	key := must(ecdsa.ParseUncompressedPublicKey(elliptic.P256(), must(b64.DecodeString(p.vapid))))
	sum, signature := sha256.Sum256([]byte(parts[1])), must(b64.DecodeString(parts[3]))
	if !ecdsa.Verify(key, sum[:], new(big.Int).SetBytes(signature[:32]), new(big.Int).SetBytes(signature[32:])) {
		p.t.Error("the signature is wrong")
	}
	var claims struct {
		Aud, Sub string
		Exp      int64
	}
	json.Unmarshal(must(b64.DecodeString(parts[2])), &claims)
	if left := time.Until(time.Unix(claims.Exp, 0)); claims.Aud != "http://"+r.Host || claims.Sub != "mailto:ops@example.com" || left <= 0 || left > 24*time.Hour {
		p.t.Errorf("claims: %+v", claims)
	}
}

func (p *phone) open(body []byte) (m message) {
	salt, server, sealed := body[:16], body[21:86], body[86:]
	gcm, nonce, _ := contentKey(must(p.key.ECDH(must(ecdh.P256().NewPublicKey(server)))), p.auth, salt, p.key.PublicKey().Bytes(), server)
	plain, err := gcm.Open(nil, nonce, sealed, nil)
	if err != nil || json.Unmarshal(plain[:len(plain)-1], &m) != nil {
		p.t.Errorf("%q: %v", plain, err)
	}
	return m
}

// requests returns when the service was asked.
func (p *phone) requests() []time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.asked)
}

func (p *phone) awaitRequest() {
	p.t.Helper()
	eventually(p.t, "a request", func() bool { return len(p.requests()) > 0 })
}

// await waits until the last message has this title.
func (p *phone) await(title string) (last message) {
	p.t.Helper()
	eventually(p.t, "the message "+title, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		if len(p.got) > 0 {
			last = p.got[len(p.got)-1]
		}
		return last.Title == title
	})
	return last
}

func eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !f(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("waited too long for ", what)
		}
	}
}
