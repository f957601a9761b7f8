package mailer

import (
	"strconv"
	"strings"
	"unicode"

	"quinto/fsm/canon"
)

// Format fills in the placeholders of Python's str.format: {name}, {name[key][0]}, {{ and }}.
// Unknown placeholders stay as they are. The result has at most most bytes.
func Format(text string, values map[string]canon.Value, most int) string {
	return FormatWith(text, values, most, func(field string, v canon.Value) string {
		if v == nil {
			return "{" + field + "}"
		}
		return shown(v)
	})
}

// FormatWith is Format with another way to write values. show gets what is between the braces, and its
// value; nil: there is none.
func FormatWith(text string, values map[string]canon.Value, most int, show func(field string, v canon.Value) string) string {
	var b strings.Builder
	for text != "" && b.Len() < most {
		at := strings.IndexAny(text, "{}")
		if at < 0 {
			b.WriteString(text)
			break
		}
		b.WriteString(text[:at])
		text = text[at:]
		end := strings.IndexByte(text, '}')
		switch {
		case strings.HasPrefix(text, "{{"), strings.HasPrefix(text, "}}"):
			b.WriteByte(text[0])
			text = text[2:]
		case text[0] == '}' || end < 0:
			b.WriteByte(text[0])
			text = text[1:]
		default:
			v, _ := find(text[1:end], values)
			b.WriteString(show(text[1:end], v))
			text = text[end+1:]
		}
	}
	if b.Len() > most {
		return strings.ToValidUTF8(b.String()[:most], "")
	}
	return b.String()
}

// find returns the value for name[key][0].
func find(field string, values map[string]canon.Value) (v canon.Value, ok bool) {
	name, rest, _ := strings.Cut(field, "[")
	if v, ok = values[name]; !ok || (rest == "" && len(field) > len(name)) {
		return nil, false
	}
	for rest != "" {
		key, after, closed := strings.Cut(rest, "]")
		if !closed {
			return nil, false
		}
		if v.Kind() == canon.Array {
			at, err := strconv.Atoi(key)
			if err != nil || at < 0 || at >= v.Len() {
				return nil, false
			}
			v.Elements(func(e canon.Value) bool {
				v = e
				at--
				return at >= 0
			})
		} else if v, ok = v.Get(key); !ok {
			return nil, false
		}
		if after == "" {
			break
		}
		if rest, ok = strings.CutPrefix(after, "["); !ok {
			return nil, false
		}
	}
	return v, true
}

// shown returns the result of Python's str().
func shown(v canon.Value) string {
	if s, ok := v.String(); ok {
		return s
	}
	return canon.Python(v)
}

// OneLine makes a text safe for a header.
func OneLine(s string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, s))
}
