package node_test

import (
	"encoding/base64"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"quinto/node"
	"quinto/node/nodetest"
	"quinto/plugins/defaultbucket"
)

// person sends requests with the policy basicauth.
type person struct {
	t          *testing.T
	n          *node.Node
	header     string
	ID, Bucket string
}

func (p *person) do(status int, method, path, body string) {
	p.t.Helper()
	ask(p.t, p.n, status, method, path, body, nil, "Authorization", p.header)
}

func newPerson(t *testing.T, n *node.Node, name string) *person {
	t.Helper()
	p := &person{t: t, n: n, header: "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":pw"))}
	var hello struct{ User person }
	ask(t, n, 200, "GET", "/", "", &hello, "Authorization", p.header)
	p.ID, p.Bucket = hello.User.ID, hello.User.Bucket
	return p
}

// town returns three users of a node on which everybody creates buckets, and its data folder.
func town(t *testing.T, more string) (ann, bob, eve *person, data string) {
	t.Helper()
	dir := t.TempDir()
	n := nodetest.Start(t, nodetest.Dir(dir), nodetest.INI(`[app:main]
kinto.userid_hmac_secret = a
kinto.default_bucket_hmac_secret = b
kinto.includes = kinto.plugins.default_bucket
kinto.bucket_create_principals = system.Authenticated
multiauth.policies = basicauth
`+more)).Nodes[0]
	return newPerson(t, n, "ann"), newPerson(t, n, "bob"), newPerson(t, n, "eve"), filepath.Join(dir, "data0")
}

func grant(permission string, principals ...string) string {
	list := fmt.Sprintf("%q", principals[0])
	for _, p := range principals[1:] {
		list += fmt.Sprintf(",%q", p)
	}
	return fmt.Sprintf(`{"permissions": {%q: [%s]}}`, permission, list)
}

// cannotCreate tries each way to create an object.
func (p *person) cannotCreate(list, id string) {
	p.t.Helper()
	p.do(403, "PUT", list+"/"+id, "")
	p.do(403, "POST", list, `{"data": {"id": "`+id+`"}}`)
	var batch struct{ Responses []struct{ Status int } }
	ask(p.t, p.n, 200, "POST", "/batch", `{"requests": [{"method": "PUT", "path": "`+list+"/"+id+`"}]}`, &batch, "Authorization", p.header)
	if got := batch.Responses[0].Status; got != 403 {
		p.t.Errorf("%s/%s in a batch: %d", list, id, got)
	}
}

func TestGroupInTheSettingsIsForAdministrators(t *testing.T) {
	first, _, _, _ := town(t, "")
	ann, _, eve, _ := town(t, "quinto.admin_principals = /buckets/staff/groups/admins "+first.ID)
	if got := ann.n.MissingGroups(t.Context()); !slices.Equal(got, []string{"/buckets/staff/groups/admins"}) {
		t.Errorf("missing: %v", got)
	}
	eve.cannotCreate("/buckets", "staff")
	eve.do(201, "PUT", "/buckets/staf", "")
	ann.do(201, "PUT", "/buckets/staff", grant("write", eve.ID))
	eve.cannotCreate("/buckets/staff/groups", "admins")
	ann.do(201, "PUT", "/buckets/staff/groups/admins", "")
	eve.do(200, "DELETE", "/buckets/staff", "")
	eve.cannotCreate("/buckets", "staff")
}

func TestDeletedGroupsAreNotForStrangers(t *testing.T) {
	const editors = "/buckets/team/groups/editors"
	ann, bob, eve, data := town(t, "")
	conn, err := node.Dial(t.Context(), data)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	purge := func() {
		if err := node.Ask(t.Context(), conn, node.CallPurgeDeleted, node.PurgeRequest{Resources: []string{"bucket", "group"}}, new(node.PurgeAnswer)); err != nil {
			t.Fatal(err)
		}
	}
	open := grant("group:create", "system.Authenticated")
	bob.do(201, "PUT", "/buckets/team", open)
	ann.do(201, "PUT", "/buckets/team/groups/own", "")
	ann.do(200, "DELETE", "/buckets/team/groups/own", "")
	purge()
	eve.cannotCreate("/buckets/team/groups", "own")
	ann.do(201, "PUT", "/buckets/team/groups/own", "")

	bob.do(201, "PUT", editors, "")
	bob.do(201, "PUT", "/buckets/plain", "")
	ann.do(201, "PUT", "/buckets/private", grant("write", editors))
	for range 2 { // the second bucket of the name has no groups
		bob.do(200, "DELETE", "/buckets?in_id=team,plain", "")
		purge()
		eve.cannotCreate("/buckets", "team")
		bob.do(201, "PUT", "/buckets/team", open)
		eve.cannotCreate("/buckets/team/groups", "editors")
	}
	bob.do(201, "PUT", editors, "")
	eve.do(201, "PUT", "/buckets/plain", "")
}

func TestPersonalBucketIsNotForStrangers(t *testing.T) {
	ann, _, eve, _ := town(t, "")
	eve.cannotCreate("/buckets", ann.Bucket)
	eve.do(201, "PUT", "/buckets/0f8fad5b-d9cb-469f-a165-70867728950e", "")
	var rare []*person // whose ids look like random UUIDs
	for i := 0; len(rare) < 2; i++ {
		p := newPerson(t, ann.n, fmt.Sprint(i))
		if id := defaultbucket.BucketID("b", p.ID); id[14] == '4' && id[19] == '8' {
			rare = append(rare, p)
		}
	}
	for _, p := range []*person{ann, rare[0]} {
		p.do(200, "PATCH", "/buckets/default", grant("write", eve.ID))
		p.do(200, "DELETE", "/buckets/default", "")
		eve.cannotCreate("/buckets", p.Bucket)
		p.do(201, "PUT", "/buckets/default/collections/diary/records/r", "")
	}
	eve.do(201, "PUT", "/buckets/"+rare[1].Bucket, grant("write", rare[1].ID))
	rare[1].do(403, "PUT", "/buckets/default/collections/diary/records/r", "")
}

func TestRemovedWriterLosesWhatHeOnlyChanged(t *testing.T) {
	const inherited, shared = "/buckets/b/collections/c", "/buckets/g/collections/c"
	for asKinto, afterwards := range map[bool]int{false: 403, true: 200} {
		ann, bob, _, _ := town(t, fmt.Sprint("quinto.accounts_as_kinto = ", asKinto))
		ann.do(201, "PUT", "/buckets/b", grant("write", bob.ID))
		ann.do(201, "PUT", inherited, grant("read", "x:reader"))
		ann.do(201, "PUT", "/buckets/g", "")
		ann.do(201, "PUT", "/buckets/g/groups/g", `{"data": {"members": ["`+bob.ID+`"]}}`)
		ann.do(201, "PUT", shared, grant("write", "/buckets/g/groups/g"))
		for _, path := range []string{inherited, shared} {
			var got struct{ Permissions map[string][]string }
			ask(t, ann.n, 200, "PATCH", path, `{"data": {"a": 1}}`, &got, "Authorization", bob.header)
			if !slices.Contains(got.Permissions["write"], ann.ID) {
				t.Errorf("a writer of %s sees %v", path, got.Permissions)
			}
		}
		ann.do(200, "PUT", "/buckets/b", grant("write", ann.ID))
		ann.do(200, "PUT", "/buckets/g/groups/g", `{"data": {"members": []}}`)
		bob.do(afterwards, "GET", inherited, "")
		bob.do(afterwards, "GET", shared, "")
	}
}
