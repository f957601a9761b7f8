package plan_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/kinds"
)

type reason struct{ URI, Permission, As, Setting string }

type explanation struct {
	Permission string
	Because    []reason
	Hidden     []string
	More       bool
}

// explains asks who may do what, and expects this status. principal can be empty.
func explains(c *apitest.Client, status int, user, uri, principal string) (all []explanation) {
	c.T.Helper()
	query := url.Values{"uri": {uri}}
	if principal != "" {
		query.Set("principal", principal)
	}
	r := c.Want(status, "", user, "GET /__access__?"+query.Encode(), "")
	if r.Status == 200 {
		if err := json.Unmarshal(r.Body, &all); err != nil {
			c.T.Fatalf("%v: %s", err, r.Body)
		}
	}
	return all
}

// jungle makes random trees of permissions.
type jungle struct {
	*rand.Rand
	c     *apitest.Client
	users map[string]string // ids by name; "" is an anonymous client
	names []string
}

func (j *jungle) one(of []string) string { return of[j.IntN(len(of))] }

// principals returns up to two random ones, which can be groups of a bucket.
func (j *jungle) principals(bucket string) []string {
	all := []string{}
	for range j.IntN(3) {
		switch j.IntN(12) {
		case 0:
			all = append(all, "system.Everyone")
		case 1:
			all = append(all, "system.Authenticated")
		case 2, 3, 4, 5:
			all = append(all, bucket+j.one([]string{"/groups/g", "/groups/h", "/groups/none"}))
		default:
			all = append(all, j.users[j.one(j.names)])
		}
	}
	return all
}

// settings returns random settings that give rights.
func (j *jungle) settings(root string) map[string]string {
	all := map[string]string{"quinto.admin_principals": root, "batch_max_requests": "100"}
	for _, kind := range []string{"bucket", "group", "collection", "record"} {
		for _, permission := range []string{"create", "read", "write"} {
			if j.IntN(4) == 0 {
				all[kind+"_"+permission+"_principals"] = strings.Join(j.principals("/buckets/t0"), " ")
			}
		}
	}
	return all
}

// plant creates a bucket with a group, a collection and a record, and returns their URIs by kind.
func (j *jungle) plant(number int) map[string]string {
	bucket := fmt.Sprint("/buckets/t", number)
	uris := map[string]string{"bucket": bucket, "group": bucket + "/groups/g", "collection": bucket + "/collections/c", "record": bucket + "/collections/c/records/r"}
	type part struct {
		Path string         `json:"path"`
		Body map[string]any `json:"body"`
	}
	var parts []part
	for _, k := range kinds.Core() {
		permissions := map[string][]string{}
		for _, name := range k.Permissions {
			if j.IntN(3) == 0 {
				permissions[name] = j.principals(bucket)
			}
		}
		data := map[string]any{}
		if k.Name == "group" {
			data["members"] = slices.DeleteFunc(j.principals(bucket), func(p string) bool { return p == "system.Everyone" || p[0] == '/' })
		}
		parts = append(parts, part{uris[k.Name], map[string]any{"data": data, "permissions": permissions}})
	}
	members := []string{j.users[j.one(j.names[:3])]}
	parts = append(parts, part{bucket + "/groups/h", map[string]any{"data": map[string]any{"members": members}}})
	body, _ := json.Marshal(map[string]any{"defaults": map[string]string{"method": "PUT"}, "requests": parts}) // of texts
	if r := j.c.Want(200, "", "root", "POST /batch", string(body)); strings.Count(string(r.Body), `"status":201`) != len(parts) {
		j.c.T.Fatalf("%s\n%s", body, r.Body)
	}
	return uris
}

// does reports whether the API really lets a user do what a permission says. It changes nothing.
func (j *jungle) does(user, uri, permission string) bool {
	line, body, headers := "GET "+uri, "", []string(nil)
	switch child, creates := strings.CutSuffix(permission, ":create"); {
	case creates:
		line, body = "POST "+uri+"/"+child+"s", `{"data":1}` // 400 if allowed
	case permission == "write":
		line, body, headers = "PATCH "+uri, `{"data":{}}`, []string{"if-match", `"1"`} // 412 if allowed
	}
	status := j.c.Do(user, line, body, headers...).Status
	if !slices.Contains([]int{200, 400, 401, 403, 412}, status) {
		j.c.T.Fatalf("%s as %q: %d", line, user, status)
	}
	return status != 401 && status != 403
}

// The explanation of permissions is what the API does, for 1,000 random trees with random settings.
// QUINTO_SEED repeats a run.
func TestExplanationsAreTrue(t *testing.T) {
	seed, err := strconv.ParseUint(os.Getenv("QUINTO_SEED"), 10, 64)
	if err != nil {
		seed = rand.Uint64()
	}
	t.Logf("QUINTO_SEED=%d", seed)
	j := &jungle{Rand: rand.New(rand.NewPCG(seed, 1)), users: map[string]string{"": "system.Everyone"}, names: []string{"ann", "ben", "cem", ""}}
	first, _ := apitest.New(t, nil)
	for _, name := range append(j.names[:3:3], "root") {
		j.users[name] = apitest.UserOf(t, first, name)
	}
	forests, trees := 20, 50
	if testing.Short() {
		forests = 2
	}
	allowed, refused := 0, 0
	for range forests {
		j.c, _ = apitest.New(t, j.settings(j.users["root"]))
		for number := range trees {
			for _, uri := range j.plant(number) {
				user := j.one(j.names)
				told := explains(j.c, 200, user, uri, j.users[user])
				if all := explains(j.c, 200, "root", uri, j.users[user]); !reflect.DeepEqual(all, told) {
					t.Fatalf("%s: an administrator is told %+v, %q %+v", uri, all, user, told)
				}
				for _, e := range told {
					if does := j.does(user, uri, e.Permission); does != (len(e.Because) > 0) || e.Hidden != nil || e.More {
						t.Fatalf("%q may %s %s: %v, but is told %+v", user, e.Permission, uri, does, e)
					} else if does {
						allowed++
					} else {
						refused++
					}
				}
				j.askAsAnother(uri, user, told)
			}
		}
	}
	if min(allowed, refused) < forests*trees {
		t.Errorf("%d allowed, %d refused: that is no good mixture", allowed, refused)
	}
}

// askAsAnother checks that others only learn about a user what is true, if they may write the object.
func (j *jungle) askAsAnother(uri, user string, truth []explanation) {
	j.c.T.Helper()
	other := j.one(j.names)
	if other == user || user == "" {
		return
	}
	if !j.does(other, uri, "write") {
		explains(j.c, map[bool]int{true: 401, false: 403}[other == ""], other, uri, j.users[user])
		return
	}
	for i, e := range explains(j.c, 200, other, uri, j.users[user]) {
		for _, because := range e.Because {
			if !slices.Contains(truth[i].Because, because) {
				j.c.T.Fatalf("%s: %q is told about %q: %+v, true is %+v", uri, other, user, because, truth[i])
			}
		}
		if e.Hidden == nil && len(e.Because) != len(truth[i].Because) {
			j.c.T.Fatalf("%s: %q is told about %q: %+v, true is %+v", uri, other, user, e, truth[i])
		}
	}
}

func TestExplanations(t *testing.T) {
	first, _ := apitest.New(t, nil)
	alice, bob, carol, root := apitest.UserOf(t, first, "alice"), apitest.UserOf(t, first, "bob"), apitest.UserOf(t, first, "carol"), apitest.UserOf(t, first, "root")
	c, _ := apitest.New(t, map[string]string{"quinto.admin_principals": root, "record_read_principals": carol})
	c.WithGroup(`"` + bob + `"`)
	r1 := records + "/r1"
	group := reason{URI: "/buckets/b/collections/c", Permission: "write", As: "/buckets/b/groups/g"}
	if got, want := explains(c, 200, "bob", r1, bob), []explanation{{Permission: "read", Because: []reason{group}}, {Permission: "write", Because: []reason{group}}}; !reflect.DeepEqual(got, want) {
		t.Errorf("%+v", got)
	}
	if got := explains(c, 200, "carol", r1, carol)[0].Because; !reflect.DeepEqual(got, []reason{{Permission: "read", As: carol, Setting: "record_read_principals"}}) {
		t.Errorf("%+v", got)
	}
	if got := explains(c, 200, "root", r1, root)[1].Because; !reflect.DeepEqual(got, []reason{{Permission: "write", As: root, Setting: "quinto.admin_principals"}}) {
		t.Errorf("%+v", got)
	}
	// Without a principal, the answer is about everybody. Only administrators see the settings.
	if got := fmt.Sprint(explains(c, 200, "alice", r1, "")[0]); !strings.Contains(got, alice) || !strings.Contains(got, "groups/g") || strings.Contains(got, carol) || !strings.Contains(got, "[settings]") {
		t.Error(got)
	}
	if got := fmt.Sprint(explains(c, 200, "root", r1, "")[0]); !strings.Contains(got, carol) || strings.Contains(got, "[settings]") {
		t.Error(got)
	}
	for _, uri := range []string{"", "/", "/buckets", "/permissions", "/nope/x", "/__user_data__/x", "/buckets/b/history/x", "buckets/b"} {
		explains(c, 400, "alice", uri, bob)
	}
	explains(c, 404, "alice", records+"/none", bob)
	explains(c, 403, "carol", "/buckets/none", bob)
	if got := fmt.Sprint(explains(c, 200, "carol", "/buckets/none", carol)); got != fmt.Sprint(explains(c, 200, "carol", "/buckets/b", carol)) {
		t.Errorf("carol learns that there is no such bucket: %s", got)
	}
	c.Want(405, "", "alice", "POST /__access__", "")
	c.Want(200, `"because":[{"uri"`, "alice", "POST /batch", `{"requests":[{"path":"/__access__?uri=/buckets/b"}]}`)
}

// Nobody finds out who is in a group by naming it in an object of his own, and nobody sees the
// permissions above his object.
func TestExplanationsKeepSecrets(t *testing.T) {
	c, _ := apitest.New(t, nil)
	bob, carol := apitest.UserOf(t, c, "bob"), apitest.UserOf(t, c, "carol")
	c.WithGroup(`"` + carol + `"`)
	c.Want(201, "", "bob", "PUT /buckets/mine", `{"permissions":{"read":["/buckets/b/groups/g"]}}`)
	for _, principal := range []string{carol, apitest.UserOf(t, c, "dan")} {
		if got := explains(c, 200, "bob", "/buckets/mine", principal)[0]; len(got.Because) > 0 || !slices.Equal(got.Hidden, []string{"/buckets/b/groups"}) {
			t.Errorf("%+v", got)
		}
	}
	c.Want(200, "", "alice", "PATCH "+records+"/r1", `{"permissions":{"write":["`+bob+`"]}}`)
	if got := explains(c, 200, "bob", records+"/r1", carol)[0]; len(got.Because) > 0 || !slices.Equal(got.Hidden, []string{"/buckets/b", "/buckets/b/collections/c"}) {
		t.Errorf("%+v", got)
	}
}

// An explanation has a bound, however many principals an object has.
func TestExplanationsAreBounded(t *testing.T) {
	c, _ := apitest.New(t, nil)
	all := make([]string, 9000)
	for i := range all {
		all[i] = fmt.Sprintf(`"/buckets/g%d/groups/g"`, i)
	}
	c.Want(201, "", "alice", "PUT /buckets/many", `{"permissions":{"read":[`+strings.Join(all, ",")+`]}}`)
	if got := explains(c, 200, "alice", "/buckets/many", "")[0]; len(got.Because) != 1000 || !got.More {
		t.Errorf("%d reasons, more: %v", len(got.Because), got.More)
	}
	if got := explains(c, 200, "alice", "/buckets/many", "account:bob")[0]; len(got.Because) != 0 || len(got.Hidden) != 20 {
		t.Errorf("%d reasons, hidden: %d", len(got.Because), len(got.Hidden))
	}
}
