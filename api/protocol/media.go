package protocol

import (
	"slices"
	"strconv"
	"strings"
)

// The media types of bodies. Each type of a PATCH changes the stored object in its own way
// (conformance row 4.4).
const (
	JSON       = "application/json"
	MergePatch = "application/merge-patch+json"
	JSONPatch  = "application/json-patch+json"
)

// MediaType returns a Content-Type without its parameters.
func MediaType(contentType string) string {
	media, _, _ := strings.Cut(contentType, ";")
	return strings.TrimSpace(media)
}

// IsJSON reports whether a media type is one of JSON, or absent.
func IsJSON(media string) bool {
	rest, ok := strings.CutPrefix(media, "application/")
	return media == "" || ok && strings.HasSuffix(rest, "json")
}

// CheckMedia returns a 415 unless media is one of types or absent.
func CheckMedia(media string, types ...string) error {
	if media == "" || slices.Contains(types, media) {
		return nil
	}
	return negotiation(415, "Content-Type", "Content-Type header should be one of ['"+strings.Join(types, "', '")+"']")
}

// CheckAccept returns a 406 if the request has an Accept header that excludes JSON.
func CheckAccept(r *Request) error {
	if accept, sent := r.Header["accept"]; sent && !acceptsJSON(accept) {
		return negotiation(406, "Accept", "Accept header should be one of ['application/json']")
	}
	return nil
}

// negotiation returns the 406 or 415 for a header.
func negotiation(status int, header, description string) *Error {
	f := Invalid(FieldError{Location: "header", Name: header, Description: description})
	f.Status = status
	return f
}

// acceptsJSON reads an Accept header as WebOb does: the most specific range that includes JSON
// counts, q=0 excludes it, and a header that cannot be parsed is ignored.
func acceptsJSON(accept string) bool {
	if strings.TrimSpace(accept) == "" {
		return false
	}
	best, accepted := 0, false
	for element := range strings.SplitSeq(accept, ",") {
		media, parameters, _ := strings.Cut(strings.TrimSpace(element), ";")
		media = strings.ToLower(strings.TrimSpace(media))
		if media == "" {
			continue
		}
		if !strings.Contains(media, "/") {
			return true
		}
		q, plain := quality(parameters)
		specific := map[string]int{"*/*": 1, "application/*": 2, JSON: 3}[media]
		if plain && specific > best {
			best, accepted = specific, q > 0
		}
	}
	return accepted
}

// quality reads the q parameter of an Accept element. plain is false if the element has other
// parameters: it then names another media type.
func quality(parameters string) (q float64, plain bool) {
	if strings.TrimSpace(parameters) == "" {
		return 1, true
	}
	first, _, _ := strings.Cut(parameters, ";")
	name, value, _ := strings.Cut(strings.TrimSpace(first), "=")
	if !strings.EqualFold(name, "q") {
		return 0, false
	}
	q, err := strconv.ParseFloat(value, 64)
	if err != nil {
		return 1, true
	}
	return q, true
}
