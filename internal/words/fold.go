package words

import (
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// Texts are compared without regard to capital letters. Letters of the Latin, Greek and Cyrillic
// scripts also lose their accents, because people leave them out: "muller" finds "Müller". In other
// scripts a mark makes another letter.

// tableEnd is the first letter that is not in the table of folded letters. The scripts with capital
// letters are before it, except for rare ones.
const tableEnd = 0x2000

var accented = []*unicode.RangeTable{unicode.Latin, unicode.Greek, unicode.Cyrillic}

// folded has the folded form of each letter below tableEnd.
var folded = sync.OnceValue(func() *[tableEnd]string {
	var all [tableEnd]string
	fold := cases.Fold()
	for r := range rune(tableEnd) {
		text := string(r)
		if parts := norm.NFKD.String(text); unicode.In([]rune(parts)[0], accented...) {
			text = ""
			for _, part := range parts {
				if !unicode.Is(unicode.Mn, part) {
					text += string(part)
				}
			}
		} else if unicode.Is(unicode.Inherited, r) { // an accent that follows its letter
			text = ""
		}
		all[r] = fold.String(text)
	}
	return &all
})

// Wide forms of ASCII, as Japanese keyboards write them, are this far from it.
const (
	firstWide, lastWide = '\uFF01', '\uFF5E'
	wide                = firstWide - '!'
)

// AppendLetter appends the folded form of a letter, which can be empty.
func AppendLetter(dst []byte, r rune) []byte {
	if r >= firstWide && r <= lastWide {
		r -= wide
	}
	if r >= tableEnd {
		r = unicode.ToLower(r)
	}
	switch {
	case r >= 'A' && r <= 'Z':
		return append(dst, byte(r)+'a'-'A')
	case r < utf8.RuneSelf:
		return append(dst, byte(r))
	case r < tableEnd:
		return append(dst, folded()[r]...)
	}
	return utf8.AppendRune(dst, r)
}

// AppendFolded appends the folded form of a text.
func AppendFolded(dst []byte, text string) []byte {
	for _, r := range text {
		dst = AppendLetter(dst, r)
	}
	return dst
}
