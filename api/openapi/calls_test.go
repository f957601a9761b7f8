package openapi_test

import (
	"crypto/ecdh"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"path"
	"strings"
)

// These functions call each operation of the document, in this order. Where success would need
// another server, a device or a key from a mail, the answer is a refusal.

// kinds has the name and the plural of Kinto's kinds, and the ids of one object.
var kinds = []struct{ name, plural, parent, id string }{
	{"bucket", "buckets", "", "b"},
	{"group", "groups", "b ", "g"},
	{"collection", "collections", "b ", "c"},
	{"record", "records", "b c ", "r"},
}

func callObjects(c *client) {
	const password = `"password":"a long password"`
	c.send(201, "update_account", "ann", `{"data":{`+password+`}}`)
	c.send(201, "create_account", "", `{"data":{"id":"bob",`+password+`}}`)
	c.send(401, "get_buckets", "", "")
	c.user = ann
	c.send(200, "patch_account", "ann", `{"data":{"town":"Oslo"}}`)
	c.send(200, "get_account", "ann", "")
	c.send(200, "get_accounts", "", "")
	for _, k := range kinds {
		one := k.parent + k.id
		c.send(201, "update_"+k.name, one, `{"data":{"title":"fox"},"permissions":{"read":["account:carl"]}}`, "Quinto-Sync", "1")
		c.send(412, "update_"+k.name, one, `{}`, "If-None-Match", "*")
		c.send(201, "create_"+k.name, k.parent, `{"data":{"id":"other"}}`)
		c.send(200, "create_"+k.name, k.parent, `{"data":{"id":"other"}}`)
		c.send(200, "patch_"+k.name, one, `{"data":{"n":1}}`, "Response-Behavior", "diff")
		c.send(200, "patch_"+k.name, one, `[{"op":"add","path":"/data/n","value":2}]`, "Content-Type", "application/json-patch+json")
		etag := c.send(200, "get_"+k.name, one+"?_fields=n", "").response.Header.Get("ETag")
		c.send(304, "get_"+k.name, one, "", "If-None-Match", etag)
		c.send(200, "delete_"+k.name, k.parent+"other", "")
		c.send(200, "get_"+k.plural, k.parent+"?_since=0&_sort=-last_modified,id&_limit=5", "")
	}
	c.send(404, "get_record", "b c none", "")
	c.send(200, "get_records", "b c?_group=title&_sum=n", "")
	c.send(200, "patch_collection", "b c", `{"data":{"quinto":{"indexes":{"search":{"text":["title"]}}},"cache_expires":5}}`)
	c.send(200, "batch", "", `{"defaults":{"method":"PUT"},"requests":[{"path":"/buckets/b/groups/h"},{"path":"/none"}]}`, "Quinto-Sync", "1")
}

func callReads(c *client) {
	for id := range strings.FieldsSeq("server_info __heartbeat__ __lbheartbeat__ __version__ __nodes__ contribute get_openapi_spec get_counters get_permissionss get_changes") {
		c.send(200, id, "", "")
	}
	c.send(200, "get_access", "?uri=/buckets/b&principal=account:carl", "")
	c.send(200, "get_indexes", "b c", "")
	c.send(200, "get_constraints", "b c", "")
	c.send(200, "try_write", "", `{"as":"account:carl","method":"PUT","path":"/buckets/b/collections/c/records/tried"}`)
	c.send(200, "search_records", "?q=fox", "")
	c.send(200, "get_history", "b", "")
	c.send(200, "get_history_snapshot", "b c 4000000000000", "")
	c.send(200, "get_collection-changeset", "b c?_expected=0", "")
	c.send(200, "get_bucket_webhooks", "b", "")
	c.send(200, "get_collection_webhooks", "b c", "")
	c.send(200, "get_changes_feed", "", "")
	c.send(200, "get_bucket_changes_feed", "b?_limit=1", "")
	c.send(200, "follow_streams", "", `{"streams":[{"n":1,"get":"/buckets/b/collections/c/records"}],"wait":0}`)
	c.send(201, "create_stream_ticket", "", `{"uri":"/buckets/b/collections/c/records"}`)
}

func callFiles(c *client) {
	const form = "--x\r\nContent-Disposition: form-data; name=\"attachment\"; filename=\"a.txt\"\r\nContent-Type: text/plain\r\n\r\nhello\r\n--x--\r\n"
	location := c.send(201, "create_attachment", "b c file", form, "Content-Type", "multipart/form-data; boundary=x").text("location")
	if _, below, absolute := strings.Cut(location, "/attachments/"); absolute {
		location = below
	}
	c.send(200, "download_attachment", location, "")
	c.send(206, "download_attachment", location, "", "Range", "bytes=1-2")
	c.send(200, "get_attachment_link", location, "")
	c.send(204, "delete_attachment", "b c file", "")

	const tus, version = "Tus-Resumable", "1.0.0"
	created := c.send(201, "create_upload", "b c file", "", tus, version, "Upload-Length", "5", "Upload-Metadata", "filename YS50eHQ=")
	upload := "b c file " + path.Base(created.response.Header.Get("Location"))
	c.send(204, "continue_upload", upload, "hello", tus, version, "Upload-Offset", "0", "Content-Type", "application/offset+octet-stream")
	c.send(200, "get_upload", upload, "", tus, version)
	c.send(204, "delete_upload", upload, "", tus, version)
}

func callUsers(c *client) {
	session := c.send(201, "create_session", "", `{"data":{"name":"phone"}}`)
	bearer := []string{"Authorization", "Bearer " + session.text("token")}
	c.send(200, "get_sessions", "", "")
	c.send(200, "renew_session", "current", "", bearer...)

	const endpoint = "https://fcm.googleapis.com/fcm/send/1"
	key, _ := ecdh.P256().GenerateKey(nil)
	encode := base64.RawURLEncoding.EncodeToString
	subscription := fmt.Sprintf("%.8x", sha256.Sum256([]byte(endpoint)))
	c.send(200, "update_push_subscription", subscription, fmt.Sprintf(`{"data":{"endpoint":%q,"lists":["/buckets/b/collections/c"],"keys":{"p256dh":%q,"auth":%q}}}`,
		endpoint, encode(key.PublicKey().Bytes()), encode(make([]byte, 16))), bearer...)
	c.send(200, "get_push_subscriptions", "", "", bearer...)
	c.send(200, "delete_push_subscription", subscription, "", bearer...)
	c.send(200, "delete_session", "current", "", bearer...)
	c.send(200, "delete_sessions", "", "")

	c.send(201, "create_totp", "", "")
	c.send(200, "get_totp", "", "")
	c.send(400, "confirm_totp", "", `{"data":{"secret":"wrong","code":"000000"}}`)
	c.send(404, "create_recovery_codes", "", "")
	c.send(404, "delete_totp", "", "")
	c.send(200, "begin_passkey", "", `{"data":{"purpose":"register"}}`)
	c.send(400, "finish_passkey", "", `{"data":{"state":"wrong","credential":{}}}`)
	c.send(200, "get_passkeys", "", "")
	c.send(404, "delete_passkey", "none", "")
	c.send(400, "get_openid_login", "none?callback=https://app.example/&scope=openid", "")
	c.send(400, "get_openid_token", "none?code=1&state=2", "")

	c.send(200, "reset_password", "bob", "")
	c.send(403, "validate_account", "ann wrong", "")
	c.send(200, "patch_profile", "", `{"data":{"name":"Ann","findable":true}}`)
	c.send(200, "get_profile", "", "")
	c.send(200, "get_people", "?id=account:ann", "")
	invitation := c.send(201, "create_invitation", "", `{"data":{"uri":"/buckets/b","email":"carl@app.example","right":"read"}}`).text("id")
	c.send(200, "get_invitations", "", "")
	c.send(403, "accept_invitation", invitation, `{"key":"wrong"}`)
	c.send(200, "delete_invitation", invitation, "")
}

func callOperator(c *client) {
	c.send(403, "get_settings", "", "")
	c.user = root
	for id := range strings.FieldsSeq("get_cluster get_cluster_members get_backups get_settings get_log get_audit") {
		c.send(200, id, "", "")
	}
	for _, action := range []string{"promote", "demote", "remove"} {
		c.send(404, "create_member_"+action, "none", "{}")
	}
	c.send(200, "create_member_forget", "none", "{}")
	c.send(409, "create_cluster_transfer", "", "{}")
	c.send(409, "create_backup", "", "{}")
	c.send(404, "create_backup_verify", "none", "{}")
	c.send(200, "lock_user", "account:bob", "")
	c.send(200, "get_locks", "", "")
	c.send(200, "unlock_user", "account:bob", "")
}

func callDeletions(c *client) {
	c.user = ann
	c.send(200, "delete_history", "b", "")
	for i := range kinds {
		k := kinds[len(kinds)-1-i]
		c.send(200, "delete_"+k.plural, k.parent, "")
	}
	c.send(200, "delete_account", "ann", "")
	c.user = strings.Replace(ann, "ann", "bob", 1)
	c.send(200, "delete_accounts", "", "")
	c.user = root
	c.send(200, "delete_user-data", "account:bob", "")
	c.send(200, "delete_profile", "", "")
	c.send(202, "create_flush", "", "")
}
