package words

import (
	"strings"
	"testing"
	"unicode"

	"golang.org/x/text/unicode/norm"
	"golang.org/x/text/unicode/rangetable"
)

func TestBothSearchesFindWhatPeopleType(t *testing.T) {
	for text, search := range map[string]string{
		"Işık": "ışık", "Diyarbakır": "DİYARBAKIR", "Łódź": "lodz", "Đà Nẵng": "da nang", "Tromsø": "tromso", "cœur": "coeur",
		"Ærø": "aero", "Þórður": "thordur", "Ħamrun": "hamrun", "Ɗan Ƙasa": "dan kasa", "Gəncə": "gence", "Қазақ": "казак",
		"\ufb01nance": "finance", "ｺｰﾋｰ ｶﾞﾑ": "コーヒー ガム", "Text\u00addatei": "textdatei", "ภาษา\u200bไทย": "ภาษาไทย",
		norm.NFD.String("테스트 がぎ"): "테스트 がぎ", "𝐁𝐨𝐥𝐝": "bold", "葛\U000E0100城": "葛城", "O’Brien": "o'brien", "пʼять": "п'ять",
		"ألبانيا": "البانيا", "مـــدرسة": "مدرسه", "ﻻ": "لا", "کتاب\u200cها": "كتابها", "٢٠٢٤": "2024",
		"שָׁלוֹם": "שלום", "I ❤️ 🍕!": "🍕 ❤", "the brown fox": "“brown fox”",
		"कॉफ\u093Cी": "कॉफी", "⏰│⌚": "⏰ ⌚",
	} {
		for _, pair := range [][2]string{{text, search}, {search, text}} {
			if pair[1] == "I ❤️ 🍕!" || pair[1] == "the brown fox" { // they have more words
				continue
			}
			data := record(pair[0], "")
			anywhere, err := ParseParts(pair[1])
			if err != nil || !anywhere.Possible(new(Text), "r", data) || !anywhere.MatchAll(new(Text), "r", data) {
				t.Errorf("%q does not find %q without an index: %v", pair[1], pair[0], err)
			}
			if !mustParse(t, pair[1]).Match(read(data)) {
				t.Errorf("%q does not find %q", pair[1], pair[0])
			}
		}
	}
}

func TestMarksOfOtherScriptsCount(t *testing.T) {
	for a, b := range map[string]string{"が": "か", "ぱ": "ば", "ไม้": "ไม่", "काम": "कम", "간": "가"} {
		if foldString(a) == foldString(b) {
			t.Errorf("%s is %s", a, b)
		}
	}
}

func TestEveryCharacterFoldsLikeItsOtherForms(t *testing.T) {
	rangetable.Visit(rangetable.Merge(unicode.L, unicode.M, unicode.N, unicode.P, unicode.S), func(r rune) {
		if unicode.Is(unicode.Unified_Ideograph, r) {
			return
		}
		want := foldString(string(r))
		forms := []string{want, norm.NFD.String(string(r))}
		if unicode.IsLetter(r) && r != 'ﷺ' && r != 'ﷻ' {
			forms = append(forms, norm.NFKC.String(string(r)), string(unicode.ToUpper(r)), string(unicode.ToLower(r)))
		}
		for _, form := range forms {
			if got := foldString(form); got != want {
				t.Errorf("%U is %+q, but %+q is %+q", r, want, form, got)
			}
		}
	})
}

// An invisible character after each one keeps a text from the fast path for ASCII.
func TestASCIIIsSplitLikeOtherText(t *testing.T) {
	var all []byte
	for c := range byte(128) {
		all = append(all, c, 'X')
	}
	for _, text := range []string{string(all), strings.Repeat("Long", 40) + " é a東b🍕c", strings.Repeat("a-", 3000)} {
		var fast, slow Text
		fast.add(text, nil)
		if slow.add(strings.Join(strings.Split(text, ""), "\u00ad")+"\u00ad", nil); string(fast.words) != string(slow.words) {
			t.Errorf("%.300q, want %.300q", fast.words, slow.words)
		}
	}
}
