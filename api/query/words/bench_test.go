package words

import (
	"strings"
	"testing"
)

func BenchmarkSplit(b *testing.B) {
	for name, text := range map[string]string{
		"english": "The quick brown fox jumps over the lazy dog, 42 times. ",
		"german":  "Größere Füchse springen über den faulen Hund, 42 Mal. ",
		"russian": "Быстрая бурая лиса прыгает через ленивую собаку. ",
		"chinese": "敏捷的棕色狐狸跳过了那只懒狗。",
	} {
		data, fields := record(strings.Repeat(text, 20), ""), NewFields([]string{"title"})
		b.Run(name, func(b *testing.B) {
			t := read(data) // makes the tables
			for b.Loop() {
				t.Reset()
				t.Read(fields, data)
			}
		})
	}
}
