package main

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
)

// providerMark in settings is replaced with the URL of an OpenID provider for both servers of a
// pair. Its answers only depend on the request. It accepts the tokens good-NAME and the codes
// NAME. The code "bare" gives no ID token.
const providerMark = "{idp}"

// providerProfiles are the members of its users' profiles besides sub and email.
var providerProfiles = map[string]string{
	"anna": `,"name":"\u00c4nna \"A\"","groups":["x",{"y":1.50}],"email_verified":true`,
	"eve":  `,"email_verified":false`,
}

// providerIssuer is its name in ID tokens. It is not its URL, which differs in each run, because
// the tokens are part of recorded answers. For the same reason the key is fixed.
const providerIssuer = "https://provider.example.org"

var providerKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

func idToken(client, user string) string {
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"EdDSA","kid":"k"}`)) + "." + encode(fmt.Appendf(nil, `{"iss":%q,"aud":%q,"sub":%q}`, providerIssuer, client, user))
	return signed + "." + encode(ed25519.Sign(providerKey, []byte(signed)))
}

// startProvider serves the provider until stop is called.
func startProvider() (url string, stop func()) {
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	mux.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"issuer":%[2]q,"authorization_endpoint":"%[1]s/auth","token_endpoint":"%[1]s/token","userinfo_endpoint":"%[1]s/me","jwks_uri":"%[1]s/keys"}`, server.URL, providerIssuer)
	})
	mux.HandleFunc("/keys", func(w http.ResponseWriter, _ *http.Request) {
		public := providerKey[ed25519.SeedSize:]
		fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"k","x":%q}]}`, base64.RawURLEncoding.EncodeToString(public))
	})
	mux.HandleFunc("/me", func(w http.ResponseWriter, r *http.Request) {
		token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		switch name, good := strings.CutPrefix(token, "good-"); {
		case good:
			fmt.Fprintf(w, `{"sub":%q,"email":"%[1]s@example.org"%s}`, name, providerProfiles[name])
		case token == "html":
			fmt.Fprint(w, "<html>")
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	mux.HandleFunc("/token", func(w http.ResponseWriter, r *http.Request) {
		if err := r.ParseForm(); err != nil || r.PostForm.Get("client_secret") != "s3cret" || r.PostForm.Get("code") == "bad" {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"error": "invalid_grant"}`)
			return
		}
		code, id := r.PostForm.Get("code"), ""
		if code != "bare" {
			id = idToken(r.PostForm.Get("client_id"), code)
		}
		fmt.Fprintf(w, `{"access_token": "good-%s", "id_token": %q, "token_type": "Bearer", "of": "a?b>c~"}`, code, id)
	})
	return server.URL, server.Close
}
