package accounts_test

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"quinto/plugins/accounts"
)

// sendWith sends a request with headers, and checks the status.
func sendWith(t *testing.T, want int, method, url string, headers ...string) *http.Response {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), method, url, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	a, err := (&http.Client{Timeout: 3 * time.Minute}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Body.Close() })
	if a.StatusCode != want {
		t.Fatalf("%s %s %q: %d, want %d", method, url, headers, a.StatusCode, want)
	}
	return a
}

func basicHeader(user string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user))
}

// Streams end with their credentials, on any node, and not because of any other change of the account.
func TestStreamsEndWithTheirCredentials(t *testing.T) {
	accounts.SkipRaced(t)
	t.Parallel() // most of the time it waits
	urls := start(t, 3, "kinto.bucket_create_principals = system.Authenticated\n")
	url := urls[0]
	ask(t, 201, "PUT", url+"accounts/bob", "", `{"data":{"password":"pw"}}`)
	ask(t, 201, "PUT", url+"buckets/b", "bob:pw", "")
	credentials := []string{"", "", basicHeader("bob:pw")}
	var streams []*bufio.Scanner
	for i := range credentials {
		if credentials[i] == "" {
			var made struct{ Data struct{ Token string } }
			json.Unmarshal([]byte(ask(t, 201, "POST", url+"sessions", "bob:pw", "")), &made)
			credentials[i] = "Bearer " + made.Data.Token
		}
		streams = append(streams, bufio.NewScanner(sendWith(t, 200, "GET", urls[i]+"buckets/b", "Authorization", credentials[i], "Accept", "text/event-stream").Body))
	}
	tell := func(text string, some ...*bufio.Scanner) {
		t.Helper()
		for _, s := range some {
			for !strings.Contains(s.Text(), text) {
				if !s.Scan() {
					t.Fatalf("the stream has ended without %q: %v", text, s.Err())
				}
			}
		}
	}
	ended := func(i int) {
		t.Helper()
		for _, url := range urls {
			sendWith(t, 401, "GET", url+"buckets/b", "Authorization", credentials[i])
		}
		tell(`"credentials"`, streams[i])
	}
	ask(t, 200, "PATCH", url+"accounts/bob", "bob:pw", `{"data":{"nickname":"Bobby"}}`)
	sendWith(t, 200, "DELETE", urls[1]+"sessions/current", "Authorization", credentials[0])
	ended(0)
	ask(t, 200, "PATCH", url+"buckets/b", "bob:pw", `{"data":{"news":1}}`)
	tell("news", streams[1:]...)
	ask(t, 200, "PATCH", url+"accounts/bob", "bob:pw", `{"data":{"password":"new"}}`)
	ended(1)
	tell(`"credentials"`, streams[2])
}

func TestGuessesAreLimited(t *testing.T) {
	accounts.SkipRaced(t)
	t.Parallel()
	url := start(t, 1, "quinto.rate_login = 2/1000000\nkinto.account_cache_ttl_seconds = 3600\n")[0] + "accounts/bob"
	ask(t, 201, "PUT", url, "", `{"data":{"password":"pw"}}`)
	try := func(want int, user, address string) {
		t.Helper()
		sendWith(t, want, "GET", url, "Authorization", basicHeader(user), "X-Forwarded-For", address)
	}
	try(200, "bob:pw", "192.0.2.1")
	for _, name := range []string{"bob", "nobody"} {
		for _, guess := range []int{1, 1, 1, 2} { // a program with an old password counts once
			try(401, fmt.Sprint(name, ":", guess), "192.0.2.1")
		}
		try(429, name+":3", "192.0.2.1")
		try(429, name+":pw", "192.0.2.1") // or guesses would go on, and faster than before
	}
	try(200, "bob:pw", "192.0.2.2")
}

// The retry got a 401, which says that nothing was done, or it was done again for another user.
func TestRetryAfterOwnCredentialsHaveChanged(t *testing.T) {
	accounts.SkipRaced(t)
	url := start(t, 1, "")[0] + "accounts/bob"
	repeat := func(status int, method, body string, users ...string) {
		t.Helper()
		first := ask(t, status, method, url, users[0], body, "Idempotency-Key", method)
		for _, user := range users {
			if again := ask(t, status, method, url, user, body, "Idempotency-Key", method); again != first {
				t.Errorf("%s as %s: first %s, then %s", method, user, first, again)
			}
		}
	}
	const change = `{"data":{"password":"new"}}`
	repeat(201, "PUT", `{"data":{"password":"old"}}`, "bob:old")
	repeat(200, "PATCH", change, "bob:old", "bob:new")
	ask(t, 401, "PATCH", url, "bob:guess", change, "Idempotency-Key", "PATCH")
	ask(t, 401, "PATCH", url, "bob:old", `{"data":{"password":"mine"}}`, "Idempotency-Key", "PATCH")
	repeat(200, "DELETE", "", "bob:new")
}
