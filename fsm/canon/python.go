package canon

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
)

// Python returns v as Python's repr() writes it, for error messages in which Kinto shows a
// value: `"None" is not a mapping type`. Use it only for messages.
func Python(v Value) string {
	return string(appendPython(nil, v))
}

// PythonStr gives v as Python's str() writes it: a string as itself, everything else as Python does.
func PythonStr(v Value) string {
	if text, ok := v.String(); ok {
		return text
	}
	return Python(v)
}

// PythonType gives the name of the type that v has in Kinto, as in "<class 'dict'>".
func PythonType(v Value) string {
	name := "dict"
	switch v.Kind() {
	case Null:
		name = "NoneType"
	case Bool:
		name = "bool"
	case Number:
		name = "float"
		if v.IsInt() {
			name = "int"
		}
	case String:
		name = "str"
	case Array:
		name = "list"
	}
	return "<class '" + name + "'>"
}

// Falsy reports what Python's "not v" says: true for null, false, 0, "", [], {} and Missing.
func Falsy(v Value) bool {
	switch v.Kind() {
	case Number:
		f, _ := v.Float()
		return f == 0
	case Bool:
		return v[0] == 'f'
	case Null, Missing:
		return true
	}
	return len(v) == 2 // "", [] or {}
}

func appendPython(dst []byte, v Value) []byte {
	switch v.Kind() {
	case Null, Missing:
		return append(dst, "None"...)
	case Bool:
		if v[0] == 't' {
			return append(dst, "True"...)
		}
		return append(dst, "False"...)
	case String:
		return appendPythonString(dst, unquote(v))
	case Array:
		dst = append(dst, '[')
		first := true
		v.Elements(func(e Value) bool {
			dst = appendPython(appendComma(dst, &first), e)
			return true
		})
		return append(dst, ']')
	case Object:
		dst = append(dst, '{')
		first := true
		v.each(func(m rawMember) bool {
			dst = appendPythonString(appendComma(dst, &first), unquote(m.key))
			dst = appendPython(append(dst, ": "...), m.val)
			return true
		})
		return append(dst, '}')
	}
	return append(dst, v...) // canonical numbers are written as in Python
}

func appendComma(dst []byte, first *bool) []byte {
	if *first {
		*first = false
		return dst
	}
	return append(dst, ", "...)
}

func appendPythonString(dst []byte, s string) []byte {
	quote := byte('\'')
	if strings.Contains(s, "'") && !strings.Contains(s, `"`) {
		quote = '"'
	}
	dst = append(dst, quote)
	for _, r := range s {
		switch {
		case r == rune(quote) || r == '\\':
			dst = append(dst, '\\', byte(r))
		case r == '\n':
			dst = append(dst, `\n`...)
		case r == '\r':
			dst = append(dst, `\r`...)
		case r == '\t':
			dst = append(dst, `\t`...)
		case unicode.IsPrint(r):
			dst = append(dst, string(r)...)
		case r < 0x100:
			dst = fmt.Appendf(dst, `\x%02x`, r)
		case r < 0x10000:
			dst = fmt.Appendf(dst, `\u%04x`, r)
		default:
			dst = fmt.Appendf(dst, `\U%08x`, r)
		}
	}
	return append(dst, quote)
}

// Text returns v like PostgreSQL's ->> operator: a string as it is, everything else as
// unescaped JSON with ", " and ": ". Kinto's like_ filter searches in it. For Null and Missing
// it returns false.
func Text(v Value) (string, bool) {
	switch v.Kind() {
	case Null, Missing:
		return "", false
	case String:
		return v.String()
	case Array, Object:
		return string(appendText(nil, v)), true
	}
	return string(v), true
}

func appendText(dst []byte, v Value) []byte {
	first := true
	switch v.Kind() {
	case Array:
		dst = append(dst, '[')
		v.Elements(func(e Value) bool {
			dst = appendText(appendComma(dst, &first), e)
			return true
		})
		return append(dst, ']')
	case Object:
		dst = append(dst, '{')
		v.each(func(m rawMember) bool {
			dst = appendText(appendComma(dst, &first), m.key)
			dst = appendText(append(dst, ": "...), m.val)
			return true
		})
		return append(dst, '}')
	case String:
		return appendUnescaped(dst, v)
	}
	return append(dst, v...)
}

// appendUnescaped decodes the \u escapes of printable text. The result is still a JSON string.
func appendUnescaped(dst []byte, v []byte) []byte {
	for len(v) > 0 {
		i := bytes.IndexByte(v, '\\')
		if i < 0 || i+1 == len(v) {
			return append(dst, v...)
		}
		dst = append(dst, v[:i]...)
		v = v[i:]
		r, n := unescape(v)
		if v[1] == 'u' && r >= 0x20 {
			dst = append(dst, string(r)...)
		} else {
			dst = append(dst, v[:n]...)
		}
		v = v[n:]
	}
	return dst
}
