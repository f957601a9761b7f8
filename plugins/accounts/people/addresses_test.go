//go:build !race

package people_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	_ "quinto/plugins/defaultbucket"
)

const withValidation = withAccounts + "kinto.account_validation = true\n"

func TestClickDoesNotConfirmAStrangersAccount(t *testing.T) {
	t.Parallel()
	c, smtp := startWithMail(t, withValidation)
	const ann = "ann@example.com"
	c.do(201, "PUT accounts/"+ann, data(`"password":"his","phone":"his"`))
	confirm := validation(smtp, ann)
	c.do(401, confirm, "")
	c.do(401, confirm, data(`"password":"hers"`))
	c.do(200, "POST batch", `{"requests":[{"method":"POST","path":"/`+confirm[len("POST "):]+`"}]}`).has(`"status":401`)

	c.do(201, "PUT accounts/Ann@example.com", data(`"password":"hers"`))
	mail := smtp.AwaitNth(2, ann, "for the account "+ann)
	c.as(ann, "hers").do(401, confirm, "").has("as in a reset")
	c.as(ann, "his").do(401, "POST sessions", "")
	c.as(mail.Link()).do(200, "PATCH accounts/"+ann, data(`"password":"hers"`)).has(`"validated":true`).lacks("phone")
	c.as(mail.Link()).do(401, "PATCH accounts/"+ann, data(`"password":"again"`))
	c.as(ann, "his").do(401, "POST sessions", "")
	c.as(ann, "hers").do(201, "POST sessions", "")
}

// The clients of Kinto 19 send nothing but the key.
func TestWhereAKeyAloneConfirms(t *testing.T) {
	t.Parallel()
	const reachable = "kinto.http_host = data.example.com\n"
	for settings, want := range map[string]struct{ remote, local int }{
		"":        {401, 200},
		reachable: {401, 401},
		"quinto.confirm_needs_credentials = true\n":              {401, 401},
		"quinto.confirm_needs_credentials = false\n" + reachable: {200, 403}, // it is used up
	} {
		c, smtp := startWithMailOnly(t, withValidation+settings)
		c.do(201, "PUT accounts/ann@example.com", data(`"password":"his"`))
		confirm := validation(smtp, "ann@example.com")
		c.as("ann@example.com", "hers").do(401, confirm, "")
		c.with("X-Forwarded-For", "192.0.2.1").do(want.remote, confirm, "")
		c.do(want.local, confirm, "")
	}
}

func TestStrangerCannotHoldBackAMail(t *testing.T) {
	t.Parallel()
	c, smtp := startWithMail(t, withoutAccounts+"quinto.rate_mail = 1/86400\n")
	ask := func(want int, c client) { c.do(want, "PATCH people/me", data(`"email":"ann@example.com"`)) }
	for i := range 10 {
		ask(200, c.as(fmt.Sprint("eve", i), "x"))
	}
	ask(429, c.as("eve", "x")) // nor can he fill the mailbox
	ann := c.as("ann", "x").with("X-Forwarded-For", "203.0.113.1")
	ask(200, ann)
	name, key := smtp.Await("ann@example.com", ann.id()[len("basicauth:"):]).Link()
	ann.do(200, "POST accounts/"+name+"/validate/"+key, "")
}

func TestMistypedAddressCanBeWithdrawn(t *testing.T) {
	t.Parallel()
	c, smtp := startWithMail(t, withAccounts)
	c.do(201, "PUT accounts/ann", data(`"password":"x","email":"anm@example.com"`))
	ann := c.as("ann", "x")
	ann.do(200, "PATCH accounts/ann", data(`"email":null`)).lacks("pending")
	ann.do(403, validation(smtp, "anm@example.com"), "")
	ann.do(200, "PATCH accounts/ann", data(`"email":"ann@example.com"`))
	ann.do(200, validation(smtp, "ann@example.com"), "")
	for i, withdrawal := range []string{`"email":"ann@example.com"`, `"email":"ann@Example.com"`, `"email_pending":null`} {
		wrong := fmt.Sprint(i, "@example.com")
		ann.do(200, "PATCH accounts/ann", data(`"email":"`+wrong+`"`))
		confirm := validation(smtp, wrong)
		c.do(401, confirm, "")
		c.as(smtp.Await(wrong, "").Link()).do(401, "PATCH accounts/ann", data(`"password":"taken"`))
		ann.do(200, "PATCH accounts/ann", data(`"nick":"A"`)).has(wrong)
		ann.do(200, "PUT accounts/ann", ann.do(200, "GET accounts/ann", "").body).has(wrong)
		ann.do(200, "PATCH accounts/ann", data(withdrawal)).lacks("pending").has(`"email":"ann@example.com"`)
		ann.do(403, confirm, "")
	}
}

func TestSpellingOfAnAddressDoesNotCount(t *testing.T) {
	t.Parallel()
	c, smtp := startWithMail(t, withValidation)
	const typed, name = "O'Neil@Bücher.example", "o'neil@xn--bcher-kva.example"
	path := "accounts/" + url.PathEscape(typed)
	c.do(201, "POST accounts", data(`"id":"`+typed+`","password":"one"`)).has(`"id":"` + name)
	c.do(201, "PUT "+path, data(`"id":"`+typed+`","password":"two"`)).has(`"id":"` + name)
	user := c.as(typed, "one")
	user.do(200, validation(smtp, name), "")
	if id := user.id(); id != "account:"+name || c.as(name, "one").id() != id {
		t.Errorf("the user is %s", id)
	}
	user.do(200, "GET people?id="+url.QueryEscape(typed), "").has(name)
	user.do(200, "GET people?email="+url.QueryEscape(typed), "").has(name)
	user.do(200, "PATCH "+path, data(`"nick":"N"`))
	c.do(200, "POST "+path+"/reset-password", "")
	_, key := smtp.Await(name, "#quinto=reset:").Link()
	c.as(typed, key).do(200, "PATCH "+path, data(`"password":"three"`))
}

func TestRealAddressesGetTheirMail(t *testing.T) {
	t.Parallel()
	c, smtp := startWithMail(t, withAccounts)
	c.do(400, "PUT accounts/o'neil@example.com", data(`"password":"x"`)) // as in Kinto
	c.do(201, "PUT accounts/ann", data(`"password":"x","email":"o'neil@example.com"`))
	smtp.Await("o'neil@example.com", "#quinto=validate:")
	ann := c.as("ann", "x")
	ann.do(201, "PUT buckets/b", "")
	for typed, sent := range map[string]string{"info@bücher.example": "info@xn--bcher-kva.example", "r&d=1@Example.com": "r&d=1@example.com"} {
		ann.do(201, "POST invitations", data(`"uri":"/buckets/b","right":"read","email":"`+typed+`"`))
		smtp.Await(sent, "#quinto=invite:")
	}
	ann.do(400, "PATCH accounts/ann", data(`"email":"ann@localhost"`))
	ann.do(400, "PATCH accounts/ann", data(`"email":"=?utf-8?q?a=40evil.org=3e=00?=@example.com"`))
}

func TestAddressIsFreeAfterAnErasure(t *testing.T) {
	t.Parallel()
	c, smtp := startWithMail(t, strings.Replace(withValidation, "quinto.people", "quinto.people kinto.plugins.default_bucket", 1))
	const ann = "ann@example.com"
	for i, query := range []string{"?data=true", ""} {
		password := fmt.Sprint("password ", i)
		c.do(201, "PUT accounts/"+ann, data(`"password":"`+password+`"`))
		_, key := smtp.AwaitNth(i+1, ann, "#quinto=validate:").Link()
		user := c.as(ann, password)
		user.do(200, "POST accounts/"+ann+"/validate/"+key, "")
		user.do(201, "PUT buckets/default/collections/c/records/r", "")
		user.do(200, "DELETE accounts/"+ann+query, "")
	}
	// The second time its rights have stayed.
	c.do(201, "PUT accounts/Ann@example.com", data(`"password":"x"`))
	smtp.Await(ann, "without its data")
}

func TestErasureByAnotherSpellingOfADomainIsRefused(t *testing.T) {
	c, _ := startWithMail(t, withValidation+"kinto.user-data_delete_principals = system.Everyone\n")
	c.do(201, "PUT accounts/k@xn--bcher-kva.example", data(`"password":"x"`))
	c.do(400, "DELETE __user_data__/account:k@b%C3%BCcher.example", "").has("k@xn--bcher-kva.example")
	c.do(200, "DELETE __user_data__/account:k@xn--bcher-kva.example", "")
}
