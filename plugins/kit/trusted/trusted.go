// Package trusted compares a URL that a client sent with the patterns that the operator trusts.
//
// The API of this package is stable.
package trusted

import (
	"errors"
	"strings"
)

var errAmbiguous = errors.New("programs may read this URL differently")

// parts are the parts of a URL, for comparison with a pattern.
type parts struct{ scheme, host, port, rest string }

// splitURL splits a URL, or a pattern with "*", by Kinto's rules
// (kinto/plugins/openid/utils.py). These refuse everything that browsers may read differently:
// spaces and unprintable characters, user names, unusual characters in host and port, and dot
// segments. It only allows ASCII.
func splitURL(text string) (p parts, err error) {
	for i := range len(text) {
		if text[i] <= ' ' || text[i] >= 0x7f {
			return p, errAmbiguous
		}
	}
	scheme, rest, found := strings.Cut(text, "://")
	p.scheme = strings.ToLower(scheme)
	if !found || p.scheme != "http" && p.scheme != "https" {
		return p, errAmbiguous
	}
	authority := rest
	if i := strings.IndexAny(rest, "/?#"); i >= 0 {
		authority, p.rest = rest[:i], rest[i:]
	}
	if p.rest == "" {
		p.rest = "/"
	}
	if err := p.splitHost(strings.ToLower(authority)); err != nil {
		return p, err
	}
	path, _, _ := strings.Cut(p.rest, "#")
	path, _, _ = strings.Cut(path, "?")
	path = strings.NewReplacer("%2e", ".", `\`, "/").Replace(strings.ToLower(path))
	for segment := range strings.SplitSeq(path, "/") {
		if segment == "." || segment == ".." {
			return p, errAmbiguous
		}
	}
	return p, nil
}

// splitHost sets host and port from an authority in lower case.
func (p *parts) splitHost(authority string) error {
	allowed := "abcdefghijklmnopqrstuvwxyz0123456789.-*"
	var port string
	if inner, bracketed := strings.CutPrefix(authority, "["); bracketed {
		allowed = "0123456789abcdef:."
		var behind string
		if p.host, behind, bracketed = strings.Cut(inner, "]"); !bracketed || behind != "" && behind[0] != ':' {
			return errAmbiguous
		}
		port = strings.TrimPrefix(behind, ":")
	} else {
		p.host, port, _ = strings.Cut(authority, ":")
	}
	if p.host == "" || strings.Trim(p.host, allowed) != "" || strings.Trim(port, "0123456789*") != "" {
		return errAmbiguous
	}
	if p.port = port; port == "" {
		p.port = map[string]string{"http": "80", "https": "443"}[p.scheme]
	}
	return nil
}

// URL reports whether a URL matches one of the patterns. Scheme, host, port and the
// rest are compared separately, and "*" stands for any text in each.
func URL(url string, patterns []string) bool {
	c, err := splitURL(url)
	if err != nil {
		return false
	}
	for _, pattern := range patterns {
		t, err := splitURL(pattern)
		if err == nil && c.scheme == t.scheme && glob(t.host, c.host) && glob(t.port, c.port) && glob(t.rest, c.rest) {
			return true
		}
	}
	return false
}

// glob reports whether a text matches a pattern in which "*" stands for any text, in one pass.
func glob(pattern, text string) bool {
	first, more, wild := strings.Cut(pattern, "*")
	if !wild {
		return text == pattern
	}
	text, ok := strings.CutPrefix(text, first)
	if !ok {
		return false
	}
	pieces := strings.Split(more, "*")
	last := pieces[len(pieces)-1]
	for _, piece := range pieces[:len(pieces)-1] {
		i := strings.Index(text, piece)
		if i < 0 {
			return false
		}
		text = text[i+len(piece):]
	}
	return strings.HasSuffix(text, last)
}
