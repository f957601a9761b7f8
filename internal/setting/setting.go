// Package setting parses the values of settings: texts, lists and flags as Kinto does, and rates.
// It knows no setting by name.
package setting

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// native applies Kinto's rule for values (kinto.core.utils.native_value): a value that is JSON
// is parsed, and everything else is text. Numbers stay text, so that a version `1.10` does not
// become 1.1. null means unset, and becomes an empty text.
func native(text string) any {
	var value any
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		return text
	}
	switch value := value.(type) {
	case nil:
		return ""
	case string:
		return value
	case []any:
		return value
	}
	return text
}

// Text returns the value of a setting as one text. A JSON string loses its quotes.
func Text(raw string) string {
	if text, ok := native(raw).(string); ok {
		return text
	}
	return raw
}

// List returns the value of a setting as a list, by the rules of Pyramid's aslist. A text is
// split at white space. If the value is a JSON array, each of its strings is split.
func List(raw string) []string {
	switch value := native(raw).(type) {
	case []any:
		var all []string
		for _, item := range value {
			all = append(all, strings.Fields(fmt.Sprint(item))...)
		}
		return all
	case string:
		return strings.Fields(value)
	}
	return nil
}

// FlagWords are the words that Flag accepts, for errors.
const FlagWords = "true, yes, on, 1, false, no, off, 0"

// Flag returns the value of a setting that is true or false. ok is false for any other word.
func Flag(text string) (value, ok bool) {
	switch strings.ToLower(text) {
	case "t", "true", "y", "yes", "on", "1":
		return true, true
	case "f", "false", "n", "no", "off", "0", "":
		return false, true
	}
	return false, false
}

// Rate is how often something may happen. The zero value has no limit.
type Rate struct {
	Count int
	Per   time.Duration
}

// RateForm says which texts ParseRate accepts.
const RateForm = "COUNT/SECONDS, both from 1 to 1000000, or 0 for no limit"

// ParseRate reads a rate such as "10/60".
func ParseRate(text string) (r Rate, ok bool) {
	const most = 1_000_000
	if text == "0" { // most requests come here
		return Rate{}, true
	}
	first, second, _ := strings.Cut(text, "/")
	count, _ := strconv.Atoi(first)
	seconds, _ := strconv.Atoi(second)
	if min(count, seconds) < 1 || max(count, seconds) > most {
		return Rate{}, false
	}
	return Rate{count, time.Duration(seconds) * time.Second}, true
}
