package index

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"quinto/fsm/canon"
)

// SampleValues are of all kinds, and close to each other where the encoding could go wrong.
func SampleValues() []string {
	all := strings.Fields(`null "" "\u0000" "\u0001" "\u0002" "\"" "a" "a\u0000" "ab" "é" "😀" -1e300 -18446744073709551616 -9223372036854775808
		-9223372036854775807 -9007199254740993 -9007199254740992.0 -1.5 -1 -5e-324 -0.0 0 5e-324 0.1 1 1.0 9007199254740992 9007199254740993
		9007199254740994.0 9007199254740995 9223372036854775807 9223372036854775808.0 18446744073709550591 18446744073709551615
		18446744073709551616 1e300 false true [] [null] [1] [1.0] [[]] [1,2] [[[[1]]]] [[[[2]]]] {} {"b":1} {"aa":0} {"a":1,"b":2} {"b":2.0,"a":1}`)
	for n := MaxValueBytes - 3; n <= MaxValueBytes; n++ {
		all = append(all, `"`+strings.Repeat("x", n)+`"`)
	}
	return all
}

func checkOrder(t *testing.T, a, b string) {
	x, _ := canon.Canonical([]byte(a), canon.Limits{})
	y, _ := canon.Canonical([]byte(b), canon.Limits{})
	ex, ey := encode(x), encode(y)
	got, want := bytes.Compare(ex, ey), canon.Compare(x, y)
	if got != want && !(got == 0 && isCut(ex)) || got != 0 && (bytes.HasPrefix(ex, ey) || bytes.HasPrefix(ey, ex)) {
		t.Errorf("%s and %s compare as %d, but are %x and %x", x, y, want, ex, ey)
	}
}

func TestEncodingsSortLikeValues(t *testing.T) {
	all := append(SampleValues(), "")
	for _, a := range all {
		for _, b := range all {
			for _, form := range []string{"%s", "[%s,1]", `{"k":%s,"l":1}`} {
				checkOrder(t, fmt.Sprintf(form, a), fmt.Sprintf(form, b))
			}
		}
	}
}

func FuzzEncodingsSortLikeValues(f *testing.F) {
	all := SampleValues()
	for i := range all[1:] {
		f.Add(all[i], all[i+1])
	}
	f.Fuzz(checkOrder)
}
