package canon

import (
	"cmp"
	"math"
	"strconv"
)

// number rewrites the number at pos. Integers of 64 bits stay exact, and longer ones become
// doubles, as in Kinto. Doubles are rounded correctly. For more than 15 digits, Kinto's
// rapidjson can be wrong by a few units in the last place, and would then change its own output
// again.
func (p *parser) number() error {
	start := p.pos
	if p.peek() == '-' {
		p.pos++
	}
	switch c := p.peek(); {
	case c == '0':
		p.pos++
	case c >= '1' && c <= '9':
		p.digits()
	default:
		return p.fail(p.pos, "Invalid value.")
	}
	integer := true
	if p.peek() == '.' {
		integer = false
		p.pos++
		if !p.digits() {
			return p.fail(p.pos, "Miss fraction part in number.")
		}
	}
	if c := p.peek(); c == 'e' || c == 'E' {
		integer = false
		p.pos++
		if c := p.peek(); c == '+' || c == '-' {
			p.pos++
		}
		if !p.digits() {
			return p.fail(p.pos, "Miss exponent in number.")
		}
	}
	lexeme := p.src[start:p.pos]
	if integer && isInt64ish(lexeme) {
		if string(lexeme) == "-0" {
			lexeme = lexeme[1:]
		}
		p.dst = append(p.dst, lexeme...)
		return nil
	}
	f, err := strconv.ParseFloat(string(lexeme), 64)
	if err != nil {
		return p.fail(start, "Number too big to be stored in double.")
	}
	p.dst = AppendFloat(p.dst, f)
	return nil
}

func (p *parser) digits() bool {
	start := p.pos
	for p.pos < len(p.src) && p.src[p.pos] >= '0' && p.src[p.pos] <= '9' {
		p.pos++
	}
	return p.pos > start
}

// isInt64ish reports whether a lexeme, an optional sign and digits, fits int64 or uint64.
func isInt64ish(lexeme []byte) bool {
	if len(lexeme) < 19 {
		return true
	}
	if len(lexeme) > 20 {
		return false
	}
	var err error
	if lexeme[0] == '-' {
		_, err = strconv.ParseInt(string(lexeme), 10, 64)
	} else {
		_, err = strconv.ParseUint(string(lexeme), 10, 64)
	}
	return err == nil
}

// AppendFloat appends a finite double as Kinto and Python's repr write it: with the shortest
// digits that read back as the same double, and always with a fraction (1.0). Below 1e-4 and
// from 1e16 on there is an exponent, with its sign and at least two digits (1e+16).
func AppendFloat(dst []byte, f float64) []byte {
	if abs := math.Abs(f); abs != 0 && (abs < 1e-4 || abs >= 1e16) {
		return strconv.AppendFloat(dst, f, 'e', -1, 64)
	}
	start := len(dst)
	dst = strconv.AppendFloat(dst, f, 'f', -1, 64)
	for _, c := range dst[start:] {
		if c == '.' {
			return dst
		}
	}
	return append(dst, '.', '0')
}

// num is a number prepared for comparisons: integers of up to 64 bits by sign and magnitude,
// however they were written, and all others as doubles.
type num struct {
	integer bool
	neg     bool
	mag     uint64
	f       float64
}

// twoTo64 is the first integer beyond uint64.
const twoTo64 = 1 << 64

func parseNum(v Value) num {
	if len(v) > 0 && v[0] == '-' {
		if mag, err := strconv.ParseUint(string(v[1:]), 10, 64); err == nil {
			return num{integer: true, neg: mag != 0, mag: mag, f: -float64(mag)}
		}
	} else if mag, err := strconv.ParseUint(string(v), 10, 64); err == nil {
		return num{integer: true, mag: mag, f: float64(mag)}
	}
	f, _ := strconv.ParseFloat(string(v), 64)
	if abs := math.Abs(f); abs < twoTo64 && abs == math.Trunc(abs) {
		return num{integer: true, neg: f < 0, mag: uint64(abs), f: f}
	}
	return num{f: f}
}

// compareNumbers is also exact for an integer above 2^53 and a double close to it, where
// comparing doubles would not be.
func compareNumbers(a, b Value) int {
	x, y := parseNum(a), parseNum(b)
	if !x.integer || !y.integer {
		// A double that is not a 64-bit integer is either below 2^53 and has a fraction, or it
		// is at least 2^64. Rounding the other number to a double then keeps the order, except
		// that 2^64-1 becomes 2^64.
		if x.f == y.f && x.integer != y.integer {
			if x.integer == (x.f > 0) {
				return -1
			}
			return 1
		}
		return cmp.Compare(x.f, y.f)
	}
	if x.neg != y.neg {
		if x.neg {
			return -1
		}
		return 1
	}
	if x.neg {
		return cmp.Compare(y.mag, x.mag)
	}
	return cmp.Compare(x.mag, y.mag)
}
