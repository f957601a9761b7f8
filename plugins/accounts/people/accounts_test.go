//go:build !race

// The race detector makes each hash of a password take seconds.

package people_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestAccountLifecycle(t *testing.T) {
	t.Parallel()
	c, smtp := startWithMail(t, withAccounts+"kinto.account_validation = true\n")
	c.do(200, "GET ", "").has(`"validation_enabled":true`)
	c.do(201, "PUT accounts/bob", `{"data":{"password":"one","email":"bob@example.com","validated":true},"permissions":{"write":["system.Everyone"]}}`).
		has(`"validated":false`).has(`"email_pending":"bob@example.com"`).lacks(`"email"`).lacks("Everyone")
	c.with("If-None-Match", "*").do(412, "PUT accounts/bob", data(`"password":"x"`)).lacks("example.com")
	bob, confirm := c.as("bob", "one"), validation(smtp, "bob@example.com")
	bob.do(401, "POST sessions", "")
	c.do(405, strings.Replace(confirm, "POST", "GET", 1), "")
	c.do(403, confirm+"a", "").has("Account ID and activation key do not match")
	bob.do(200, confirm, "").has(`"validated":true`).lacks("password")
	bob.do(403, confirm, "")
	smtp.Await("bob@example.com", "now belongs")

	session := bob.session()
	session.do(200, "PATCH accounts/bob", data(`"nick":"B","validated":false,"email_pending":"eve@example.com"`)).has(`"validated":true`).lacks("eve@")
	for _, body := range []string{data(`"password":"x"`), data(`"email":"eve@example.com"`), `{"permissions":{"write":["system.Everyone"]}}`} {
		session.do(403, "PATCH accounts/bob", body)
	}
	session.do(403, "DELETE accounts/bob?data=true", "")

	bob.do(400, "PATCH accounts/bob", data(`"email":null`))
	bob.do(200, "PATCH accounts/bob", data(`"email":"new@example.com"`)).has(`"email":"bob@example.com"`).has(`"email_pending":"new@example.com"`)
	smtp.Await("bob@example.com", "replace or remove")
	session.do(200, validation(smtp, "new@example.com"), "")

	c.do(200, "POST accounts/new@example.com/reset-password", "")
	reset := c.as(smtp.Await("new@example.com", "#quinto=reset:bob:").Link())
	reset.do(401, "POST sessions", "")
	reset.do(401, "PATCH accounts/bob", data(`"password":"two","email":"eve@example.com"`))
	reset.do(200, "PATCH accounts/bob", data(`"password":"two"`))
	reset.do(401, "PATCH accounts/bob", data(`"password":"three"`))
	session.do(401, "GET people/me", "")

	bob = c.as("bob", "two")
	bob.do(201, "PUT buckets/b", `{"permissions":{"read":["system.Everyone"]}}`)
	bob.do(400, "DELETE accounts/bob?data=yes", "")
	bob.do(200, "DELETE accounts/bob?data=true", "").has(`"deleted":true`)
	c.do(401, "GET buckets/b", "")
	c.do(201, "PUT accounts/robert", data(`"password":"x","email":"new@example.com"`))
	smtp.Await("new@example.com", "#quinto=validate:robert:") // the address is free again
}

func TestAddressesStaySecret(t *testing.T) {
	t.Parallel()
	c, smtp := startWithMail(t, withAccounts+"kinto.account_validation = true\n")
	c.do(201, "PUT accounts/ann@example.com", data(`"password":"one"`))
	c.do(400, "PUT accounts/bob@example.com", data(`"password":"x","email":"eve@example.com"`))
	// A reset also helps if the first mail is lost.
	c.do(200, "POST accounts/ann@example.com/reset-password", "")
	c.as(smtp.Await("ann@example.com", "#quinto=reset:").Link()).do(200, "PATCH accounts/ann@example.com", data(`"password":"two"`)).has(`"validated":true`)

	varies := regexp.MustCompile(`\$2b[^"]*|\d{13}|(ann|bob)@`)
	revision := func() int {
		n, err := strconv.Atoi(c.do(200, "POST accounts/-/reset-password", "").header.Get("Quinto-Revision"))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for _, probe := range []struct {
		client
		request string
	}{
		{c, "POST accounts/%s/reset-password"}, {c, "POST accounts/%s/validate/x"}, {c, "GET accounts/%s"}, {c, "PATCH accounts/%s"}, {c, "DELETE accounts/%s"},
		{c.with("If-Match", `"1"`), "PUT accounts/%s"}, {c.with("If-None-Match", "*"), "PUT accounts/%s"},
	} {
		seen := func(name string) string {
			before := revision()
			a := probe.do(0, fmt.Sprintf(probe.request, name), data(`"password":"x"`))
			return fmt.Sprint(a.status, len(a.header), revision()-before, varies.ReplaceAllString(a.body, ""))
		}
		if taken, free := seen("ann@example.com"), seen("bob@example.com"); taken != free {
			t.Errorf("%s:\n%s\n%s", probe.request, taken, free)
		}
	}
	smtp.Await("ann@example.com", "already in use")
	ann, bob := c.as("ann@example.com", "two"), c.as("bob@example.com", "x")
	bob.do(200, validation(smtp, "bob@example.com"), "")
	for _, by := range []string{"id", "email"} {
		ann.do(200, "PATCH people/me", data(`"findable":false`))
		bob.do(200, "GET people?"+by+"=ann@example.com", "").has(nobody)
		ann.do(200, "PATCH people/me", data(`"findable":true`))
		bob.do(200, "GET people?"+by+"=ann@example.com", "").has("account:ann@example.com")
	}
}

func TestOptionalAddressAndRates(t *testing.T) {
	t.Parallel()
	c, smtp := startWithMail(t, withAccounts+"quinto.rate_signup = 1/86400\nquinto.rate_mail = 1/86400\n")
	one, two := c.with("X-Forwarded-For", "203.0.113.1"), c.with("X-Forwarded-For", "203.0.113.2")
	one.do(201, "PUT accounts/ann", data(`"password":"x","validated":true`)).lacks("validated")
	one.do(429, "PUT accounts/bob", data(`"password":"x"`))
	two.do(201, "PUT accounts/bob", data(`"password":"x","email":"bob@example.com"`))
	bob := c.as("bob", "x")
	bob.do(200, "GET people?id=ann", "").has(`{"id":"account:ann","name":"ann"}`)
	for range 10 {
		one.do(200, "POST accounts/bob/reset-password", "")
	}
	one.do(429, "POST accounts/nobody/reset-password", "")
	bob.do(200, validation(smtp, "bob@example.com"), "")
	smtp.Await("bob@example.com", "now belongs")
	if got := smtp.Find("bob@example.com", "#quinto=reset"); len(got) > 0 {
		t.Errorf("an address that was not confirmed got a key: %v", got)
	}
	for range 5 {
		two.do(200, "POST accounts/bob/reset-password", "")
	}
	bob.do(200, "PATCH accounts/bob", data(`"email":null`)).lacks("email")
	smtp.Await("bob@example.com", "replace or remove")
	smtp.Await("bob@example.com", "#quinto=reset")
	if got := smtp.Find("bob@example.com", "#quinto=reset"); len(got) != 1 {
		t.Errorf("%d mails, the limit is 1", len(got))
	}
}
