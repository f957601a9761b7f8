package config

import (
	"crypto/hmac"
	"crypto/sha256"
	"regexp"
	"slices"
	"strings"
)

// fingerprintBytes is the length of an HMAC. That is enough to tell two values of a setting apart.
const fingerprintBytes = 8

// ofOneNode are settings that may differ between nodes, because they do not change answers.
var ofOneNode = []string{serverPrefix, "quinto.", "aws_", "heartbeat_timeout_seconds", "version_json_path"}

// Fingerprints returns an HMAC of each setting that changes answers, by its name. If two nodes
// differ in one, they answer the same request differently. Nobody can read the values, which
// include secrets, from an HMAC without the key. Still, only other nodes should see it.
func (c *Config) Fingerprints(key []byte) map[string][]byte {
	c = c.Current()
	fingerprints := make(map[string][]byte, len(c.answers))
	for name, text := range c.answers {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(name + "\x00" + text)) // never fails
		fingerprints[name] = h.Sum(nil)[:fingerprintBytes]
	}
	return fingerprints
}

// answering collects the settings that change answers, from the table and from what plugins
// read.
func (l *loader) answering() map[string]string {
	knows := knowledge(l.declared)
	all := map[string]string{}
	add := func(name, text string) {
		if l.changesAnswers(name) {
			all[name] = entry{text: text}.line()
		}
	}
	for _, row := range l.table() {
		add(row.Name, row.Default)
	}
	for name, from := range l.values {
		if _, effect := knows(name); effect {
			add(name, from.text)
		}
	}
	return all
}

// ofAllNodes are those of quinto's own settings that say who may do what, and how much. A node that
// differs in one is a way around the others.
var ofAllNodes = regexp.MustCompile(`^quinto\.(.*_principals$|limit_|quota_|rate_|session_|passkey_|accounts_as_kinto|` +
	`leader_zones|erasure_|admin_second_factor|backup_recipients|attachments_(access|store|user_bytes|bucket_bytes))`)

func (l *loader) changesAnswers(name string) bool {
	if ofAllNodes.MatchString(name) {
		return true
	}
	if s, ok := l.declared.find(name); ok {
		return !s.PerNode
	}
	return !slices.ContainsFunc(ofOneNode, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
