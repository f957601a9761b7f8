package words

import (
	"maps"
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
	"golang.org/x/text/unicode/rangetable"
	"golang.org/x/text/unicode/runenames"
)

// Folding removes the differences that a reader does not see, or that a keyboard does not offer. It
// is Unicode's NFKC_Casefold (UAX #44), and then the removal of diacritics in the scripts where people
// leave them out: "muller" finds "Müller". In other scripts a mark makes another letter.

var (
	// invisible is Unicode's Default_Ignorable_Code_Point, and the few other format characters.
	invisible = []*unicode.RangeTable{unicode.Cf, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point}
	// optional are the scripts whose marks are left out. Inherited has the accents that all share.
	optional = []*unicode.RangeTable{unicode.Inherited, unicode.Cyrillic, unicode.Arabic, unicode.Hebrew, unicode.Syriac}
	// variants are the scripts with letters that are forms of others, but do not decompose.
	variants = []*unicode.RangeTable{unicode.Latin, unicode.Cyrillic, unicode.Hebrew}
	// variation is what the name of such a letter has more: ł is LATIN SMALL LETTER L WITH STROKE.
	variation = regexp.MustCompile(` (WITH .*|BAR$|DOTLESS|OPEN|BARRED|STRAIGHT|FINAL)`)
)

// typed is what people type for characters of which Unicode's tables do not say it. The letters
// follow CLDR's Latin-ASCII, and Lucene's normalisation of Arabic and Persian.
var typed = map[rune]string{
	'æ': "ae", 'œ': "oe", 'ð': "d", 'þ': "th", 'ŋ': "n", 'ə': "e", 'ǝ': "e", 'ĸ': "q",
	'ٱ': "ا", 'ة': "ه", 'ہ': "ه", 'ە': "ه", 'ى': "ي", 'ی': "ي", 'ے': "ي", 'ک': "ك", 'ـ': "",
	'װ': "וו", 'ױ': "וי", 'ײ': "יי",
	'‘': "'", '’': "'", 'ʻ': "'", 'ʼ': "'", 'ʾ': "'", 'ʿ': "'", '׳': "'",
	'“': `"`, '”': `"`, '„': `"`, '״': `"`,
}

const (
	// The marks that make が of か and ぱ of は. They are Inherited, but never left out.
	voiced, semiVoiced = '\u3099', '\u309A'
	// nukta is the dot of Hindi's borrowed letters, which most people leave out.
	nukta = '\u093C'
	// maxExpansion bounds the letters that one character becomes, and so the work for a text. Two
	// Arabic signs for whole phrases would have more, and stay as they are.
	maxExpansion = 6
)

// folded has the folded form of each character that has another one, in NFC.
var folded = sync.OnceValue(func() map[rune]string {
	all, plain, caser := map[rune]string{}, plainLetters(), cases.Fold()
	step := func(text string) string {
		var b strings.Builder
		// Without ToLower, the two cases of Cherokee would change places.
		for _, r := range caser.String(strings.ToLower(strings.Map(keep, norm.NFKD.String(text)))) {
			if other, ok := plain[r]; ok {
				b.WriteString(other)
			} else {
				b.WriteRune(r)
			}
		}
		return norm.NFC.String(b.String())
	}
	assigned := rangetable.Merge(append(invisible, unicode.L, unicode.M, unicode.N, unicode.P, unicode.S, unicode.Z)...)
	rangetable.Visit(assigned, func(r rune) {
		if unicode.Is(unicode.Unified_Ideograph, r) { // two thirds of all, and none changes
			return
		}
		text := step(string(r))
		if text != string(r) {
			text = step(text) // a plain letter may decompose: ҋ is й, which is и
		}
		if strings.ContainsRune("™℠№", r) || len(text) > len("⁄") && strings.Contains(text, "⁄") {
			text = " " + text + " " // Acme™ is not "acmetm", and 1½ is not 11/2
		}
		if text != string(r) && utf8.RuneCountInString(text) <= maxExpansion {
			all[r] = text
		}
	})
	return all
})

// keep returns r, or -1 if it is left out.
func keep(r rune) rune {
	if r == nukta || unicode.In(r, invisible...) || unicode.Is(unicode.M, r) && unicode.In(r, optional...) && r != voiced && r != semiVoiced {
		return -1
	}
	return r
}

// plainLetters returns what is typed for small letters, digits and signs that do not decompose.
func plainLetters() map[rune]string {
	plain, named := map[rune]string{}, map[string]rune{}
	rangetable.Visit(rangetable.Merge(variants...), func(r rune) { named[runenames.Name(r)] = r })
	for name, r := range named {
		if base, ok := named[variation.ReplaceAllString(name, "")]; ok && base != r {
			plain[r] = string(base)
		}
	}
	digits := 0 // Unicode has them in rows from 0 to 9
	rangetable.Visit(unicode.Nd, func(r rune) { plain[r], digits = string(rune('0'+digits%10)), digits+1 })
	rangetable.Visit(unicode.Dash, func(r rune) { plain[r] = "-" })
	maps.Copy(plain, typed)
	return plain
}

// Span is a part of a text, in bytes.
type Span struct{ From, To int }

// standsAlone reports whether a text begins with an ASCII character that nothing combines with.
func standsAlone(text string) bool {
	return text[0] < utf8.RuneSelf && (len(text) == 1 || text[1] < utf8.RuneSelf)
}

// lowerASCII is the folded form of such a character.
func lowerASCII(c byte) byte {
	if c >= 'A' && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// form is a folded character.
type form struct {
	letters string
	joins   bool // it combines with the one before it, or is left out
}

// formOf folds the character r, which is written as text.
func formOf(r rune, text string) form {
	if other, changes := folded()[r]; changes {
		text = other
	}
	return form{text, text == "" || !norm.NFC.PropertiesString(text).BoundaryBefore()}
}

// commonForms has formOf of the characters with up to two bytes: the alphabets from Latin to Arabic.
var commonForms = sync.OnceValue(func() []form {
	all := make([]form, 0x800)
	for r := range rune(len(all)) {
		all[r] = formOf(r, string(r))
	}
	return all
})

// foldFirst folds the first character of a text, together with those that combine with it or are
// left out. It also returns how many bytes that were.
func foldFirst(text string) (letters string, size int) {
	var combined []byte
	for table := commonForms(); size < len(text); {
		r, n := utf8.DecodeRuneInString(text[size:])
		var next form
		if int(r) < len(table) {
			next = table[r]
		} else {
			next = formOf(r, text[size:size+n])
		}
		switch {
		case size == 0:
			letters = next.letters
		case next.joins:
			combined = append(combined, next.letters...)
		default:
			text, n = text[:size], 0
		}
		size += n
	}
	if combined != nil {
		letters = norm.NFC.String(letters + string(combined))
	}
	return letters, size
}

// foldString returns the folded form of a text.
func foldString(text string) string {
	var b strings.Builder
	for text != "" {
		letters, size := foldFirst(text)
		b.WriteString(letters)
		text = text[size:]
	}
	return b.String()
}
