package people_test

import (
	"fmt"
	"strings"
	"testing"

	"quinto/plugins/accounts/people"
)

func TestProfile(t *testing.T) {
	c := start(t, withoutAccounts+"quinto.rate_people = 3/86400\n")
	ann, bob := c.as("ann", "x").session(), c.as("bob", "x")
	search := "GET people?id=" + ann.id()
	c.do(401, search, "")
	bob.do(400, "GET people", "")
	bob.do(200, search, "").has(nobody)
	ann.do(200, "PATCH people/me", data(`"key":{"kty":"EC","x":"1"}`))
	ann.do(200, "PATCH people/me", data(`"name":"Ann"`))
	bob.do(200, search, "").has(`"name":"Ann","key":{"kty":"EC","x":"1"}}`)
	bob.do(200, search[:len(search)-1], "").has(nobody)
	bob.do(429, search, "").has(`"errno":117`)
	ann.do(200, "POST batch", `{"requests":[{"method":"GET","path":"/people?id=x"},{"method":"GET","path":"/people?id=`+ann.id()+`"}]}`).has(nobody).has(`"Ann"`)
	ann.do(200, "GET people?id=a/%00", "").has(nobody)
	for _, wrong := range []string{`"key":{"d":"private"}`, `"key":1`, `"key":{"a":[[[[[]]]]]}`, `"name":1`, `"name":"a\nb"`, `"findable":"yes"`, `"id":"x"`,
		`"email":"bob@example.com"`, `"name":"` + strings.Repeat("x", 20_000) + `"`} {
		bob.do(400, "PATCH people/me", data(wrong))
	}
	bob.with("Content-Type", "text/plain").do(415, "POST invitations", "{}")
}

func (c client) invite(uri, right string) answer {
	c.t.Helper()
	return c.do(201, "POST invitations", data(`"uri":"`+uri+`","right":"`+right+`"`))
}

func (c client) accept(want int, invitation answer) answer {
	c.t.Helper()
	return c.do(want, "POST invitations/"+invitation.text("data.id")+"/accept", `{"key":"`+invitation.text("data.key")+`"}`)
}

func TestInvitations(t *testing.T) {
	c := start(t, withoutAccounts)
	ann, bob, eve := c.as("ann", "x"), c.as("bob", "x"), c.as("eve", "x")
	const list = "buckets/b/collections/c"
	ann.do(201, "PUT buckets/b", "")
	ann.do(201, "PUT "+list, "")
	eve.do(403, "POST invitations", data(`"uri":"/buckets/b","right":"read"`))
	for _, wrong := range []string{`"uri":"/accounts/ann","right":"read"`, `"uri":"/buckets/b","right":"member"`, `"uri":"/buckets/b/groups/none","right":"read"`, ``} {
		ann.do(400, "POST invitations", data(wrong))
	}

	once := ann.with("Idempotency-Key", "1")
	first := once.invite("/"+list, "read").has("/#quinto=invite:")
	once.invite("/"+list, "read").lacks("key") // what the log has
	ann.do(200, "GET invitations", "").has(first.text("data.url"))
	other := ann.invite("/buckets/b", "write")
	bob.do(403, "POST invitations/"+other.text("data.id")+"/accept", `{"key":"`+first.text("data.key")+`"}`)
	c.accept(401, first)
	ann.accept(200, first)
	bob.accept(200, first).has(data(`"uri":"/` + list + `","right":"read"`))
	eve.accept(403, first)
	bob.do(200, "GET permissions?resource_name=collection", "").has(list)
	bob.do(403, "POST "+list+"/records", "")
	ann.do(200, "GET buckets/b/history", "").has(bob.id())

	eve.do(404, "DELETE invitations/"+other.text("data.id"), "")
	ann.do(200, "DELETE invitations/"+other.text("data.id"), "")
	eve.accept(403, other)

	// An invitation ends with its author's permission, and with its bucket.
	ann.do(201, "PUT buckets/b/groups/g", data(`"members":["x"]`))
	ann.do(200, "PATCH "+list, `{"permissions":{"write":["/buckets/b/groups/g"]}}`)
	bob.accept(200, ann.invite("/buckets/b/groups/g", "member"))
	kept := bob.invite("/"+list, "write")
	ann.do(200, "DELETE buckets/b/groups/g", "")
	eve.accept(403, kept)
	kept = ann.invite("/buckets/b", "read")
	ann.do(200, "DELETE buckets/b", "")
	ann.do(201, "PUT buckets/b", "")
	for range people.MaxInvitations - 1 {
		ann.invite("/buckets/b", "read")
	}
	eve.accept(403, kept)
	ann.do(403, "POST invitations", data(`"uri":"/buckets/b","right":"read"`)).has("open invitations")
}

func TestMailsWithoutAccounts(t *testing.T) {
	c, smtp := startWithMail(t, withoutAccounts+"quinto.rate_mail = 1/86400\n")
	ann, bob := c.as("ann", "x"), c.as("bob", "x")
	const search = "GET people?email=Ann@example.com"
	ann.session().do(403, "PATCH people/me", data(`"email":"ann@example.com"`))
	ann.do(200, "PATCH people/me", data(`"email":"ann@example.com","findable":true`)).has(`"email_pending"`)
	bob.do(200, search, "").has(nobody)
	c.do(401, validation(smtp, "ann@example.com"), "")
	bob.do(403, validation(smtp, "ann@example.com"), "")
	ann.session().do(200, validation(smtp, "ann@example.com"), "")
	ann.do(403, validation(smtp, "ann@example.com"), "")
	bob.do(200, search, "").has(ann.id())
	bob.do(200, "PATCH people/me", data(`"email":"ann@example.com"`)).has(`"email_pending"`)
	smtp.Await("ann@example.com", "already in use")
	ann.do(200, "PATCH people/me", data(`"email":null`)).lacks("email")
	bob.do(200, search, "").has(nobody)

	ann.do(201, "PUT buckets/b", "")
	invite := func(want int, to string) answer {
		t.Helper()
		return ann.do(want, "POST invitations", data(`"uri":"/buckets/b","right":"read","email":"`+to+`"`))
	}
	invite(201, "refused@example.com")
	invite(201, "bob@example.com").lacks("key")
	id, key := smtp.Await("bob@example.com", "#quinto=invite:").Link()
	bob.do(200, "POST invitations/"+id+"/accept", `{"key":"`+key+`"}`)
	invite(429, "B.ob+1@example.com")
	for i := range 6 {
		invite(201, fmt.Sprint(i, "@example.com"))
	}
	invite(429, "eleventh@example.com")
}

// Others cannot keep a user from leaving, however large the objects are that they share.
func TestEraseInSteps(t *testing.T) {
	c := start(t, withoutAccounts)
	ann, eve := c.as("ann", "x"), c.as("eve", "x")
	id, session := ann.id(), ann.session()
	ann.do(200, "PATCH people/me", data(`"name":"Ann"`))
	ann.do(201, "PUT buckets/own", `{"permissions":{"read":["system.Authenticated"]}}`)
	ann.invite("/buckets/own", "read")
	for i := range 6 {
		eve.do(201, fmt.Sprint("PUT buckets/b", i), `{"data":{"x":"`+strings.Repeat("x", 400_000)+`"},"permissions":{"read":["`+id+`"]}}`)
	}
	session.do(403, "DELETE people/me", "")
	ann.do(202, "DELETE people/me", "")
	ann.do(200, "DELETE people/me", "")
	session.do(401, "GET people/me", "")
	eve.do(403, "GET buckets/own", "")
	eve.do(200, "GET people?id="+id, "").has(nobody)
	ann.do(200, "GET buckets", "").has(nobody)
	ann.do(200, "GET invitations", "").has(nobody)
}
