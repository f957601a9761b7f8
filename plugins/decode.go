package plugins

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
)

// DecodeCommand reads the body of a command, such as POST /__hooks__/NAME/pause, into v. Without a
// body, v stays as it is. fields lists the members of v for the error; empty: there are none. The
// error is an *Error: 415 for anything but JSON, 400 for other members.
//
// The server has refused commands from pages of other sites before.
func (r *RouteRequest) DecodeCommand(v any, fields string) error {
	// Any web page can make a browser send text, a form or nothing, so only JSON is accepted.
	if media, _, _ := strings.Cut(r.Header["content-type"], ";"); !strings.EqualFold(strings.TrimSpace(media), "application/json") {
		return &Error{Status: http.StatusUnsupportedMediaType, Message: "The Content-Type of a command must be application/json, also without a body."}
	}
	decoder := json.NewDecoder(bytes.NewReader(r.Body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(v); err != nil && !errors.Is(err, io.EOF) || decoder.More() {
		expected := "an empty JSON object is needed, or no body"
		if fields != "" {
			expected = "a JSON object is needed, with " + fields + ", or no body"
		}
		return &Error{Status: http.StatusBadRequest, Location: "body", Message: expected}
	}
	return nil
}
