package signer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/outbound"
)

// Limits of one call of Autograph.
const (
	autographTimeout  = 20 * time.Second
	maxAutographBytes = 32 << 10 // of its answer
)

// autograph is a client of Mozilla's signing service (https://github.com/mozilla-services/autograph).
type autograph struct {
	backendSettings
	endpoint *url.URL
	client   *http.Client
	log      *slog.Logger
	// The log warns when this share of the validity of the server's certificate is left, within these bounds.
	percent, leastDays, mostDays int64
}

func newAutograph(s *plugins.Settings, own backendSettings) (backend, error) {
	server, err := outbound.ParseURL(own.url)
	switch {
	case err != nil:
		return nil, fmt.Errorf("signer.autograph.server_%w", err)
	case own.hawkID == "" || own.hawkSecret == "":
		return nil, errors.New("signer.autograph.hawk_id or hawk_secret is missing")
	case len(strings.Fields(own.keyIDs)) > MaxKeys:
		return nil, fmt.Errorf("signer.autograph.key_ids: up to %d are allowed", MaxKeys)
	}
	a := &autograph{backendSettings: own, endpoint: &url.URL{Scheme: server.Scheme, Host: server.Host, Path: "/sign/data"}, client: outbound.NewClient(nil), log: s.Log}
	const prefix, century = "signer.heartbeat_certificate_", 36500
	var errs [3]error
	a.percent, errs[0] = s.Number(prefix+"percentage_remaining_validity", 5, 0, 100)
	a.leastDays, errs[1] = s.Number(prefix+"min_remaining_days", 10, 0, century)
	a.mostDays, errs[2] = s.Number(prefix+"max_remaining_days", 30, 0, century)
	return a, errors.Join(errs[:]...)
}

// Close closes the idle connections to Autograph.
func (s *Signer) Close() error {
	for _, b := range s.backends {
		if a, ok := b.(*autograph); ok {
			a.client.CloseIdleConnections()
		}
	}
	return nil
}

func (*autograph) remote() bool { return true }

// publicKeys returns none. The key that a signature names proves nothing, as anybody can make such a pair.
func (*autograph) publicKeys() ([]*ecdsa.PublicKey, error) { return nil, nil }

func (a *autograph) sign(ctx context.Context, m message) (all []canon.Value, err error) {
	for key := range strings.FieldsSeq(a.keyIDs) {
		answer, err := a.post(ctx, key, m.payload)
		if err == nil {
			answer, err = keptOf(answer)
		}
		if err != nil {
			return nil, fmt.Errorf("autograph, key %q: %w", key, outbound.Plain(err))
		}
		all = append(all, answer)
	}
	return all, nil
}

func (a *autograph) post(ctx context.Context, key string, payload []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, autographTimeout)
	defer cancel()
	body, err := json.Marshal([]map[string]any{{"input": payload, "keyid": key}})
	req, failed := http.NewRequestWithContext(ctx, http.MethodPost, a.endpoint.String(), bytes.NewReader(body))
	if err = cmp.Or(err, failed); err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", a.hawk(body, time.Now().Unix(), rand.Text()))
	resp, err := a.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.TLS != nil {
		a.warnOfExpiry(resp.TLS.PeerCertificates[0])
	}
	if resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("the answer is %d", resp.StatusCode)
	}
	return outbound.Read(resp.Body, maxAutographBytes)
}

// hawk returns the Authorization of a POST (https://github.com/mozilla/hawk/blob/main/API.md).
func (a *autograph) hawk(body []byte, seconds int64, nonce string) string {
	sum := sha256.New()
	sum.Write([]byte("hawk.1.payload\napplication/json\n"))
	sum.Write(body)
	sum.Write([]byte("\n"))
	hash := base64.StdEncoding.EncodeToString(sum.Sum(nil))
	port := cmp.Or(a.endpoint.Port(), map[string]string{"http": "80", "https": "443"}[a.endpoint.Scheme])
	mac := hmac.New(sha256.New, []byte(a.hawkSecret))
	mac.Write(fmt.Appendf(nil, "hawk.1.header\n%d\n%s\nPOST\n%s\n%s\n%s\n%s\n\n", seconds, nonce, a.endpoint.Path, strings.ToLower(a.endpoint.Hostname()), port, hash))
	return fmt.Sprintf(`Hawk mac=%q, hash=%q, id=%q, ts="%d", nonce=%q`, base64.StdEncoding.EncodeToString(mac.Sum(nil)), hash, a.hawkID, seconds, nonce)
}

// keptOf returns what clients get of an answer of Autograph.
func keptOf(answer []byte) ([]byte, error) {
	list, err := canon.Canonical(answer, canon.Limits{})
	var first canon.Value
	for first = range canon.Value(list).Elements {
		break
	}
	const needed = 3
	var kept canon.ObjectBuilder
	for i, name := range []string{"signature", "x5u", "ref", "mode", "public_key", "type", "signer_id"} {
		if v, ok := first.Get(name); i < needed && v.Kind() != canon.String {
			return nil, cmp.Or(err, fmt.Errorf("the answer has no %q", name))
		} else if ok {
			kept.Add(name, v)
		}
	}
	return kept.Value(), nil
}

func (a *autograph) warnOfExpiry(c *x509.Certificate) {
	const day = 24 * time.Hour
	validity, left := int64(c.NotAfter.Sub(c.NotBefore)/day), int64(time.Until(c.NotAfter)/day)
	if left <= min(a.mostDays, max(a.leastDays, validity*a.percent/100)) {
		a.log.Warn("the certificate of Autograph expires soon", "days", left)
	}
}
