package query

import (
	"math/big"
	"strconv"
	"strings"

	"quinto/fsm/canon"
)

// sum adds numbers as the decimals that they are written as, and rounds once at the end. So 0.1 and
// 0.2 make 0.3, and the order in which records are read cannot change the result. The range of a
// double bounds it to some 650 digits.
type sum struct {
	digits   big.Int
	exponent int // of ten; never above 0
}

// add adds a canonical number. It uses term for its work.
func (s *sum) add(number canon.Value, term *big.Int) {
	text, power, scientific := strings.Cut(string(number), "e")
	whole, fraction, _ := strings.Cut(text, ".")
	exponent := 0
	if scientific {
		exponent, _ = strconv.Atoi(power)
	}
	exponent -= len(fraction)
	if small, err := strconv.ParseInt(whole+fraction, 10, 64); err == nil {
		term.SetInt64(small)
	} else {
		term.SetString(whole+fraction, 10)
	}
	if exponent < s.exponent {
		s.digits.Mul(&s.digits, powerOfTen(s.exponent-exponent))
		s.exponent = exponent
	} else if exponent > s.exponent {
		term.Mul(term, powerOfTen(exponent-s.exponent))
	}
	s.digits.Add(&s.digits, term)
}

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

// value returns an integer if the sum is one of 64 bits, else the nearest double, or null if there
// is none.
func (s *sum) value() canon.Value {
	exact := new(big.Rat).SetFrac(&s.digits, powerOfTen(-s.exponent))
	if !exact.IsInt() {
		return roundNumber(exact.FloatString(-s.exponent))
	}
	return roundNumber(exact.Num().String())
}

func roundNumber(text string) canon.Value {
	if v, err := canon.Canonical([]byte(text), canon.Limits{}); err == nil {
		return v
	}
	return canon.Value("null")
}
