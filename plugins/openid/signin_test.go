package openid

import (
	"fmt"
	"net/http"
	"testing"
)

func TestSignInNeedsAnIDTokenForThisClientAndUser(t *testing.T) {
	f := newFake(t)
	s := f.lookup(map[string]string{"use": signInClass})
	c, err := readSignIn(&s, "p")
	if err != nil {
		t.Fatal(err)
	}
	p := newProvider(c)
	defer p.close()
	for name, c := range map[string]struct {
		claims   map[string]any
		accepted bool
	}{
		"ours":            {map[string]any{"aud": "cid", "nonce": "n"}, true},
		"we are a party":  {map[string]any{"aud": []string{"cid", "x"}, "azp": "cid", "nonce": "n"}, true},
		"another party":   {map[string]any{"aud": []string{"cid", "x"}, "azp": "x", "nonce": "n"}, false},
		"another client":  {map[string]any{"aud": "x", "nonce": "n"}, false},
		"another sign-in": {map[string]any{"aud": "cid", "nonce": "m"}, false},
		"another user":    {map[string]any{"aud": "cid", "nonce": "n", "sub": "bob"}, false},
	} {
		token := f.sign(t, "k1", c.claims)
		f.set("/token", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprintf(w, `{"access_token":"a","id_token":%q}`, token)
		})
		if _, err := p.identify(t.Context(), "code", &pending{Nonce: "n"}); (err == nil) != c.accepted {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}
