package openid

import (
	"slices"
	"testing"
	"time"
)

func TestRecentIsBoundedByCountBytesAndTime(t *testing.T) {
	now := time.Unix(0, 0)
	r := newRecent[string, int](3, 10)
	for _, step := range []struct {
		key   string
		bytes int
		want  []string
	}{
		{"a", 4, []string{"a"}},
		{"a", 4, []string{"a"}},
		{"b", 4, []string{"a", "b"}},
		{"c", 4, []string{"b", "c"}},
		{"d", 1, []string{"b", "c", "d"}},
		{"e", 1, []string{"c", "d", "e"}},
	} {
		r.put(step.key, 0, step.bytes, now.Add(time.Minute))
		if got := r.entries.Keys(); !slices.Equal(got, step.want) {
			t.Fatalf("after %s: %v, want %v", step.key, got, step.want)
		}
	}
	if _, ok := r.get("c", now.Add(time.Minute)); ok || r.bytes != 2 {
		t.Errorf("an old entry stays: %d bytes", r.bytes)
	}
}
