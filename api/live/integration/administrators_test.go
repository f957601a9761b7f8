package integration_test

import (
	"strings"
	"testing"

	_ "quinto/plugins/changes"
	_ "quinto/plugins/history"
)

// Administrators reach everything through every kind of endpoint, and leave no trace in permissions.
// Here they are a group, so that somebody can become one, and stop being one, at any time.
func TestAdministrators(t *testing.T) {
	url, records, _ := liveNode(t, "quinto.admin_principals = /buckets/staff/groups/admins\nkinto.includes = kinto.plugins.history kinto_changes\n"+
		"kinto.experimental_permissions_endpoint = true\nquinto.accounts_as_kinto = true\n") // so that alice can create the group
	boss, record := hello(t, url, "boss"), records+"/r"
	do(t, 201, "alice", "PUT", url+"buckets/staff", "")
	do(t, 201, "alice", "PUT", record, `{"data":{"v":1}}`)
	do(t, 403, "boss", "GET", record, "")
	do(t, 201, "alice", "PUT", url+"buckets/staff/groups/admins", `{"data":{"members":["`+boss+`"]}}`)
	has := func(path string, want ...string) {
		t.Helper()
		body := string(do(t, 200, "boss", "GET", path, ""))
		for _, text := range want {
			if !strings.Contains(body, text) {
				t.Errorf("%s: no %s in %s", path, text, body)
			}
		}
	}
	alice := hello(t, url, "alice")
	has(record, `"permissions":{"write":["`+alice+`"]}`)
	do(t, 200, "boss", "PATCH", record, `{"data":{"v":2}}`)
	do(t, 201, "boss", "PUT", records+"/by-boss", `{"data":{"v":1}}`)
	has(records, `"id":"r"`, `"id":"by-boss"`)
	has(records+"/by-boss", `"permissions":{}`)
	if body := string(do(t, 200, "alice", "GET", record, "")); strings.Contains(body, boss) {
		t.Errorf("the administrator is in the permissions: %s", body)
	}
	has(url+"buckets", `"id":"b"`, `"id":"staff"`)
	has(url+"permissions?exclude_resource_name=record", `"uri":"/buckets/b/collections/c"`, `"uri":"/buckets/staff"`, `"bucket:create"`)
	has(url+"buckets/b/history?uri=/buckets/b/collections/c/records/r", `"action":"create"`, `"action":"update"`)
	has(url+"buckets/b/snapshot/collections/c@99999999999999", `"id":"r"`)
	has(url+"buckets/b/collections/c/changeset?_expected=0", `"id":"r"`)
	if body := string(do(t, 200, "boss", "POST", url+"batch", `{"requests":[{"path":"/buckets/b"},{"method":"DELETE","path":"/buckets/b/collections/c/records/by-boss"}]}`)); strings.Count(body, `"status":200`) != 2 {
		t.Error(body)
	}
	for _, path := range []string{records, url + "buckets/b", url + "changes"} {
		s := listen(t, path, "boss", "")
		s.next("start")
		do(t, 200, "alice", "PATCH", record, `{"data":{"seen":"`+path+`"}}`)
		if _, c := s.next("change"); c.Data["seen"] != path {
			t.Errorf("%s: %+v", path, c)
		}
	}
	do(t, 200, "alice", "PATCH", url+"buckets/staff/groups/admins", `{"data":{"members":[]}}`)
	do(t, 403, "boss", "GET", record, "")
}
