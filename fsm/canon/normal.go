package canon

import (
	"math"
	"strconv"
)

// AppendNormal appends the one form that v shares with all values that are Equal to it: whole
// numbers have no fraction, and members are sorted.
func AppendNormal(dst []byte, v Value) []byte {
	switch v.Kind() {
	case Number:
		n := parseNum(v)
		if !n.integer || n.f < math.MinInt64 {
			break
		}
		if n.neg {
			dst = append(dst, '-')
		}
		return strconv.AppendUint(dst, n.mag, 10)
	case Array:
		dst = append(dst, '[')
		for i, e := range elements(v) {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = AppendNormal(dst, e)
		}
		return append(dst, ']')
	case Object:
		dst = append(dst, '{')
		for i, m := range sortedMembers(v) {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = AppendNormal(append(AppendString(dst, m.key), ':'), m.val)
		}
		return append(dst, '}')
	}
	return append(dst, v...)
}
