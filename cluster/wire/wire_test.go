package wire

import (
	"errors"
	"math"
	"reflect"
	"testing"

	"quinto/fsm"
)

type sample struct {
	text   string
	bytes  []byte
	flag   bool
	small  uint8
	medium uint32
	large  uint64
	nested uint64
	list   []string
}

func (s *sample) Fields() Fields {
	return Fields{1: &s.text, 2: &s.bytes, 3: &s.flag, 4: &s.small, 5: &s.medium, 6: &s.large,
		8: Fields{1: &s.nested}, 9: List(&s.list, 2, func(text *string) Fields { return Fields{1: text} })}
}

func TestMessagesSurviveTheWire(t *testing.T) {
	for _, want := range []sample{{}, {"a", []byte("b"), true, 1, 2, math.MaxUint64, 3, []string{"", "c"}}} {
		var got sample
		if err := Decode(Encode(&want), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v, want %+v: %v", got, want, err)
		}
	}
}

// An older node sends fewer fields, and a newer one sends more.
func TestUnknownFieldsAreSkipped(t *testing.T) {
	var got sample
	if err := Decode([]byte("\x01\x38\x05\x0a\x01a\x7a\x01x"), &got); err != nil || !reflect.DeepEqual(got, sample{text: "a"}) {
		t.Errorf("%+v %v", got, err)
	}
}

func TestBadMessagesAreRefused(t *testing.T) {
	for b, want := range map[string]error{
		"":                             fsm.ErrCorrupt,
		"\x02":                         fsm.ErrUnknownType,
		"\x01\x0a\x05a":                fsm.ErrCorrupt, // cut short
		"\x01\x42\x01\x08":             fsm.ErrCorrupt, // the same, in a nested message
		"\x01\x4a\x00\x4a\x00\x4a\x00": fsm.ErrCorrupt, // beyond the limit of the list
	} {
		if err := Decode([]byte(b), new(sample)); !errors.Is(err, want) {
			t.Errorf("%q: %v", b, err)
		}
	}
}
