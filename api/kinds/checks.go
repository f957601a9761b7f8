package kinds

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// MaxMembers bounds the members of a group. Each is a row of the store.
const MaxMembers = 10_000

// CheckPrincipal refuses a text that cannot be a key of the store.
func CheckPrincipal(s string) string {
	if len(s) > fsm.MaxNameBytes {
		return fmt.Sprintf("Longer than %d bytes", fsm.MaxNameBytes)
	}
	if strings.IndexByte(s, 0) >= 0 {
		return "Invalid character 0x00"
	}
	return ""
}

// checkMember refuses members that are not users (conformance row 4.2).
func checkMember(s string) string {
	if strings.HasPrefix(s, "/buckets/") || s == plugins.Everyone {
		return "'" + s + "' is not a valid user ID."
	}
	return CheckPrincipal(s)
}

func checkGroup(data []byte) ([]byte, []plugins.FieldError) {
	members, ok := canon.Value(data).Get("members")
	if !ok {
		return canon.Set(data, "members", canon.Value("[]")), nil
	}
	if members.Len() > MaxMembers {
		return data, []plugins.FieldError{{Name: "members", Description: fmt.Sprintf("More than %d members", MaxMembers)}}
	}
	_, fieldErrors := protocol.TextArray("members", members, checkMember)
	return data, fieldErrors
}

// groupMembers returns the members of a group, sorted, each once.
func groupMembers(data canon.Value) []string {
	members, _ := data.Get("members")
	var out []string
	members.Elements(func(e canon.Value) bool {
		if s, ok := e.String(); ok {
			out = append(out, s)
		}
		return true
	})
	slices.Sort(out)
	return slices.Compact(out)
}

// SchemaField is the field of a collection that has the schema of its records. A record has in it
// the time of the schema by which it was checked.
const SchemaField = "schema"

// BucketSchemas are the fields of a bucket that have schemas of what is in it.
var BucketSchemas = []string{"collection:schema", "group:schema", "record:schema"}

// UnusableSchemas returns the field errors of the schemas in a bucket or a collection, which plural
// says, if their patterns have to be those of RE2.
func UnusableSchemas(plural string, data []byte) (fieldErrors []plugins.FieldError) {
	switch plural {
	case "buckets":
		for _, name := range BucketSchemas {
			fieldErrors = append(fieldErrors, CheckSchema(data, name, true)...)
		}
	case "collections":
		fieldErrors = CheckSchema(data, SchemaField, true)
	}
	return fieldErrors
}

func checkBucket(data []byte) ([]byte, []plugins.FieldError) {
	var fieldErrors []plugins.FieldError
	for _, name := range BucketSchemas {
		fieldErrors = append(fieldErrors, CheckSchema(data, name, false)...)
	}
	return data, fieldErrors
}

// MaxCacheSeconds is the greatest cache_expires of a collection, as in Kinto. Caches read a greater
// max-age as this one (RFC 9111, 1.2.2).
const MaxCacheSeconds int64 = 1 << 31

func checkCollection(data []byte) ([]byte, []plugins.FieldError) {
	fieldErrors := CheckSchema(data, SchemaField, false)
	expires, ok := canon.Value(data).Get("cache_expires")
	if !ok {
		return data, fieldErrors
	}
	if canon.Falsy(expires) && expires.Kind() != canon.Number && expires.Kind() != canon.Bool {
		return canon.Delete(data, "cache_expires"), fieldErrors
	}
	n, ok := pythonInt(expires)
	if !ok {
		return data, append(fieldErrors, plugins.FieldError{Name: "cache_expires", Description: `"` + canon.PythonStr(expires) + `" is not a number`})
	}
	if seconds, _ := n.Float(); seconds > float64(MaxCacheSeconds) {
		return data, append(fieldErrors, plugins.FieldError{Name: "cache_expires", Description: fmt.Sprintf("%.0f is greater than maximum value %d", seconds, MaxCacheSeconds)})
	}
	return canon.Set(data, "cache_expires", n), fieldErrors
}

// pythonInt is Python's int(), for results that fit 64 bits.
func pythonInt(v canon.Value) (canon.Value, bool) {
	switch v.Kind() {
	case canon.Bool:
		if v[0] == 't' {
			return canon.Value("1"), true
		}
		return canon.Value("0"), true
	case canon.Number:
		if f, _ := v.Float(); !v.IsInt() && math.Abs(f) < 1<<62 {
			return strconv.AppendInt(nil, int64(f), 10), true
		}
		return v, true
	case canon.String:
		s, _ := v.String()
		n, err := strconv.ParseInt(strings.TrimSpace(s), 10, 64)
		return strconv.AppendInt(nil, n, 10), err == nil
	}
	return nil, false
}
