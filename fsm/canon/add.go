package canon

import (
	"math"
	"math/big"
	"strconv"
)

// MaxExact is the greatest whole number that every reader of JSON keeps exactly (RFC 7493, 2.2).
const MaxExact = 1<<53 - 1

// Add returns obj with an amount added to one of its members. A member that is missing or null counts
// as 0. ok is false if it is no number, or if it, the amount or the sum is beyond ±MaxExact.
func Add(obj Value, key string, amount float64) (_ Value, ok bool) {
	var sum float64
	if old, has := obj.Get(key); has && old.Kind() != Null {
		if sum, ok = old.Float(); !ok {
			return nil, false
		}
	}
	if !(max(math.Abs(sum), math.Abs(amount), math.Abs(sum+amount)) <= MaxExact) { // also NaN
		return nil, false
	}
	if sum = Sum(sum, amount); sum == math.Trunc(sum) {
		return Set(obj, key, strconv.AppendInt(nil, int64(sum), 10)), true
	}
	return Set(obj, key, AppendFloat(nil, sum)), true
}

// Sum adds two numbers as the decimals that JSON shows, so that 0.1 + 0.7 - 0.1 - 0.7 is 0.
func Sum(a, b float64) float64 {
	x, okA := new(big.Rat).SetString(strconv.FormatFloat(a, 'g', -1, 64))
	y, okB := new(big.Rat).SetString(strconv.FormatFloat(b, 'g', -1, 64))
	if !okA || !okB {
		return a + b
	}
	sum, _ := x.Add(x, y).Float64()
	return sum
}
