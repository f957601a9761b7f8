// Package defaultbucket is Kinto's plugin kinto.plugins.default_bucket. For each user,
// /buckets/default is an alias of a personal bucket. The bucket and its collections are created
// when they are first used. Its API is not stable.
package defaultbucket

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"net/http"
	"strings"
	"uuid"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// Name is the name of the plugin in `includes`.
const Name = "kinto.plugins.default_bucket"

const (
	alias         = "/buckets/default"
	aliasID       = "default"
	secretSetting = "default_bucket_hmac_secret"
)

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return new(plugin) },
		Settings: []plugins.Setting{{Name: secretSetting, Doc: "`kinto.plugins.default_bucket`: secret from which the ids of personal buckets are made"}},
		Exposure: func(*plugins.Settings) plugins.Exposure { return plugins.Exposure{Storage: true} }})
}

// plugin only keeps the secret, because the id of a bucket follows from its user.
type plugin struct{ secret string }

// Provision reads the secret. Without the setting it is empty, as in Kinto, whose code seems to
// fall back to userid_hmac_secret, but does not.
func (p *plugin) Provision(_ context.Context, s plugins.Settings) error {
	if p.secret = s.Text(secretSetting, ""); p.secret == "" {
		s.Log.Warn("without a secret, anybody who knows a user id can compute the id of that user's default bucket", "setting", secretSetting)
	}
	return nil
}

// BucketID returns the id of a user's bucket: the first half of an HMAC-SHA256 of the prefixed
// user id, written as a UUID.
func BucketID(secret, userID string) string {
	h := hmac.New(sha256.New, []byte(secret))
	h.Write([]byte(userID))
	return uuid.UUID(h.Sum(nil)[:16]).String()
}

// Covers implements plugins.Alias.
func (p *plugin) Covers(path string) bool {
	rest, ok := strings.CutPrefix(path, alias)
	return ok && (rest == "" || rest[0] == '/')
}

// Claim implements plugins.Alias. An id does not tell its user, so its form has to do. Of 32
// personal ids, only one looks like the random UUIDs of clients.
func (p *plugin) Claim(at fsm.Path, userID string) plugins.Claim {
	id, err := uuid.Parse(at.ID())
	switch {
	case at.List() != "/buckets" || err != nil || id.String() != at.ID():
		return plugins.ClaimNone
	case userID != "" && at.ID() == BucketID(p.secret, userID):
		return plugins.ClaimOwn
	case id[8]>>6 == 0b10 && (id[6]>>4 == 4 || id[6]>>4 == 7): // variant and version (RFC 9562, 4.1 and 4.2)
		return plugins.ClaimPossible
	}
	return plugins.ClaimLikely
}

// Resolve implements plugins.Alias. The bucket and the collection are created if necessary,
// unless the request itself creates them.
func (p *plugin) Resolve(r *plugins.AliasRequest) (*plugins.AliasTarget, error) {
	id := BucketID(p.secret, r.UserID)
	bucket, rest := fsm.Path("/buckets").Child(id), r.Path[len(alias):]
	// Kinto replaces a missing body with {"data": {}}. Unlike elsewhere, a PUT without a body
	// therefore empties the object.
	t := &plugins.AliasTarget{Path: string(bucket) + rest, EmptyBody: []byte(`{"data":{}}`)}
	if rest == "" {
		t.OldID, t.NewID = aliasID, id
		if r.Method == http.MethodPut {
			return t, nil
		}
	}
	t.Ensure = append(t.Ensure, bucket)
	if tail, ok := strings.CutPrefix(rest, "/collections/"); ok {
		collection, below, deeper := strings.Cut(tail, "/")
		if collection != "" && (r.Method != http.MethodPut || deeper && below != "") {
			t.Ensure = append(t.Ensure, bucket.Child("collections").Child(collection))
		}
	}
	return t, nil
}

// userInfo shows the id of the bucket in the hello view.
func (p *plugin) userInfo(_ context.Context, userID string, _ fsm.Reader) (map[string][]byte, error) {
	return map[string][]byte{"bucket": canon.AppendString(nil, BucketID(p.secret, userID))}, nil
}

// Capabilities implements plugins.CapabilityProvider, with Kinto's text.
func (p *plugin) Capabilities() []plugins.Capability {
	return []plugins.Capability{{Name: "default_bucket", User: p.userInfo, Body: `{"description":"The default bucket is an alias for a personal bucket ` +
		`where collections are created implicitly.","url":"https://kinto.readthedocs.io/en/latest/api/1.x/buckets.html#personal-bucket-default"}`}}
}
