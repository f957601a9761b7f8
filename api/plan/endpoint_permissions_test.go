package plan_test

import (
	"fmt"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/plan"
	"quinto/api/resource"
	"quinto/fsm/canon"
)

// TestPermissionsInABatch checks that the list shows the changes of earlier parts.
func TestPermissionsInABatch(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"experimental_permissions_endpoint": "true"})
	c.Want(201, "", "alice", "PUT /buckets/x", "")
	body := string(c.Want(200, "", "alice", "POST /batch", `{"requests":[{"method":"PUT","path":"/buckets/y"},{"path":"/permissions?_fields=uri"},
		{"method":"DELETE","path":"/buckets/x"},{"path":"/permissions?_fields=uri"}]}`).Body)
	for uri, want := range map[string]int{`"uri":"/buckets/y"`: 2, `"uri":"/buckets/x"`: 1, `"uri":"/"`: 2} {
		if got := strings.Count(body, uri); got != want {
			t.Errorf("%s is there %d times, want %d: %s", uri, got, want, body)
		}
	}
}

// A user with more records than the limit did not even get a list of buckets.
func TestPermissionsOfUsersWithManyRecords(t *testing.T) {
	c := &apitest.Client{T: t, Service: apitest.NewServiceOf(t, apitest.NewNode(t), resource.Options{MaxGranted: 4, Config: apitest.Config(t, map[string]string{"experimental_permissions_endpoint": "true"})})}
	c.WithRecords(5)
	c.Want(400, "cannot be listed", "alice", "GET /permissions", "")
	c.Want(400, "cannot be listed", "alice", "GET /permissions?resource_name=record", "")
	for query, want := range map[string]int{"exclude_resource_name=record&_sort=id": 3, "resource_name=bucket": 1, "in_resource_name=bucket,root&_limit=1": 2, "not_resource_name=record": 3} {
		r := c.Want(200, "", "alice", "HEAD /permissions?"+query, "")
		if got := r.Get("Total-Objects"); got != fmt.Sprint(want) {
			t.Errorf("%s: %s objects, want %d", query, got, want)
		}
	}
}

// TestPermissionsPages checks that pages in any order show every entry once.
func TestPermissionsPages(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"experimental_permissions_endpoint": "true"})
	for i := range 7 {
		c.Want(201, "", "alice", fmt.Sprintf("PUT /buckets/p%d", i), "")
	}
	for _, order := range []string{"uri", "-uri", "resource_name", "id", "-id,resource_name"} {
		seen := map[string]bool{}
		next := "/permissions?_limit=3&_sort=" + order
		for next != "" {
			r := c.Want(200, "", "alice", "GET "+next, "")
			data, _ := canon.Value(r.Body).Get("data")
			data.Elements(func(e canon.Value) bool {
				uri, _ := e.Get("uri")
				if seen[string(uri)] {
					t.Errorf("%s: %s twice", order, uri)
				}
				seen[string(uri)] = true
				return true
			})
			if _, next, _ = strings.Cut(r.Get("Next-Page"), "/permissions"); next != "" {
				next = "/permissions" + next
			}
		}
		if len(seen) != 8 {
			t.Errorf("%s: %d entries", order, len(seen))
		}
	}
}

// TestUserData checks that objects that only the user can access are deleted, and that the user is
// removed from all other permissions and groups. The timestamps of other users' objects must not
// change.
func TestUserData(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"user-data_delete_principals": "system.Authenticated"})
	me := func(user string) string {
		id, _ := canon.Value(c.Want(200, "", user, "GET /", "").Body).GetPath("user", "id")
		text, _ := id.String()
		return text
	}
	eve := me("eve")
	c.Want(201, "", "eve", "PUT /buckets/own", "")
	c.Want(201, "", "eve", "PUT /buckets/own/collections/c", "")
	c.Want(201, "", "alice", "PUT /buckets/others", `{"permissions":{"read":["`+eve+`"],"write":["`+eve+`"]}}`)
	c.Want(201, "", "alice", "PUT /buckets/others/groups/g", `{"data":{"n":1,"members":["x","`+eve+`"]}}`)
	before := c.Want(200, "", "alice", "GET /buckets/others", "").Get("ETag")
	c.Want(200, eve, "alice", "DELETE /__user_data__/"+eve, "")
	r := c.Want(200, "", "alice", "GET /buckets/others", "")
	if strings.Contains(string(r.Body), eve) || r.Get("ETag") != before {
		t.Errorf("%s, ETag %s, was %s", r.Body, r.Get("ETag"), before)
	}
	c.Want(200, `"members":["x"]`, "alice", "GET /buckets/others/groups/g", "")
	c.Want(403, "", "eve", "GET /buckets/own", "")
	c.Want(403, "", "eve", "GET /buckets/others", "")
	c.Want(201, "", "eve", "PUT /buckets/own", "")
	c.Want(200, `{"data":[]}`, "eve", "GET /buckets/own/collections", "")
}

// TestUserDataInSteps checks that a large deletion is done in several transactions, and that all
// answers but the last say that there is more to do.
func TestUserDataInSteps(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"user-data_delete_principals": "system.Authenticated", "batch_max_requests": "10000"})
	c.Want(201, "", "alice", "PUT /buckets/b1", "")
	c.Want(201, "", "alice", "PUT /buckets/b1/collections/c", `{"permissions":{"record:create":["system.Authenticated"]}}`)
	id, _ := canon.Value(c.Want(200, "", "eve", "GET /", "").Body).GetPath("user", "id")
	eve, _ := id.String()
	batch := make([]string, 0, plan.MaxUserData+10)
	for i := range cap(batch) {
		batch = append(batch, fmt.Sprintf(`{"method":"PUT","path":"/buckets/b1/collections/c/records/r%d"}`, i))
	}
	c.Want(200, "", "eve", "POST /batch", `{"requests":[`+strings.Join(batch, ",")+`]}`)
	c.Want(202, eve, "alice", "DELETE /__user_data__/"+eve, "")
	c.Want(200, eve, "alice", "DELETE /__user_data__/"+eve, "")
	c.Want(200, `{"data":[]}`, "alice", "GET /buckets/b1/collections/c/records", "")
}

// A stranger names the user in objects that fill a transaction, and does so again after each step.
func TestStrangerCannotKeepAnErasureFromTheUsersOwnData(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"user-data_delete_principals": "system.Authenticated"})
	ann := strings.Trim(c.QuotedID("ann"), `"`)
	c.Want(201, "", "ann", "PUT /buckets/own", "")
	c.Want(201, "", "ann", "PUT /buckets/own/collections/c", "")
	c.Want(200, "", "ann", "PATCH /buckets/own", `{"permissions":{"read":["x"]}}`) // younger than what is in it
	large := `{"data":{"a":"` + strings.Repeat("a", 900<<10) + `"},"permissions":{"read":["` + ann + `"]}}`
	for i := range 4 {
		c.Want(201, "", "eve", fmt.Sprint("PUT /buckets/a", i), large)
	}
	c.Want(202, "", "alice", "DELETE /__user_data__/"+ann, "")
	c.Want(403, "", "ann", "GET /buckets/own", "")
	c.Want(200, "", "alice", "DELETE /__user_data__/"+ann, "")
	c.Want(403, "", "ann", "GET /buckets/a3", "")
}
