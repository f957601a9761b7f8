package auth_test

import (
	"strings"
	"testing"

	"quinto/api/internal/apitest"
)

// TestGroupsOfOthersDoNotMatter checks that a write depends on the group that allows it, but not
// on groups of other users.
func TestGroupsOfOthersDoNotMatter(t *testing.T) {
	c, n := apitest.New(t, nil)
	bob := c.QuotedID("bob")
	c.WithGroup(bob)
	c.Want(201, "", "mallory", "PUT /buckets/m", "")
	plans, meanwhile := 0, func() {}
	n.BeforePropose = func() {
		plans++
		f := meanwhile
		meanwhile = func() {}
		f()
	}
	meanwhile = func() {
		c.Want(201, "", "mallory", "PUT /buckets/m/groups/g", `{"data":{"members":[`+bob+`,"system.Authenticated"]}}`)
	}
	c.Want(201, "", "bob", "PUT "+records+"/by-bob", "")
	if plans != 2 { // one for each user
		t.Errorf("%d plans: his write lost to a group of hers", plans)
	}
	meanwhile = func() { c.Want(200, "", "alice", "PUT /buckets/b/groups/g", `{"data":{"members":[]}}`) }
	c.Want(403, "", "bob", "PUT "+records+"/too-late", "")
}

// TestGroupsInABatch checks that a part that changes a group changes what the parts after it may
// do.
func TestGroupsInABatch(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithGroup("")
	bob := c.QuotedID("bob")
	as := func(user string) string {
		return `"headers":{"Authorization":"` + apitest.Request(user, "GET /", "").Header["authorization"] + `"}`
	}
	get := `{"path":"` + records + `/r1",` + as("bob") + `}`
	set := func(members string) string {
		return `{"method":"PUT","path":"/buckets/b/groups/g","body":{"data":{"members":[` + members + `]}},` + as("alice") + `}`
	}
	resp := c.Want(200, "", "alice", "POST /batch", `{"requests":[`+strings.Join([]string{get, set(bob), get, set(""), get, set(`"system.Authenticated"`), get}, ",")+`]}`)
	var got []string
	for _, part := range strings.Split(string(resp.Body), `"status":`)[1:] {
		got = append(got, part[:3])
	}
	if want := "403 200 200 200 403 200 200"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// TestSharedListOfANewMember checks that the service remembers that nothing is shared with a user,
// until the user joins a group that matters.
func TestSharedListOfANewMember(t *testing.T) {
	c, _ := apitest.New(t, nil)
	bob := c.QuotedID("bob")
	c.WithRecords(3)
	c.Want(201, "", "alice", "PUT /buckets/b/groups/g", "")
	c.Want(200, "", "alice", "PATCH "+records+"/r2", `{"permissions":{"read":["/buckets/b/groups/g","/buckets/b/groups/none"]}}`)
	for range 2 {
		c.Want(403, "", "bob", "GET "+records, "")
	}
	c.Want(200, `"status":403`, "bob", "POST /batch", `{"requests":[{"path":"`+records+`"},{"path":"/"},{"path":"`+records+`"}]}`)
	c.Want(200, "", "alice", "PUT /buckets/b/groups/g", `{"data":{"members":[`+bob+`]}}`)
	if got := apitest.IDs(t, c.Want(200, "", "bob", "GET "+records, "").Body); got != "r2" {
		t.Errorf("he sees %s", got)
	}
}
