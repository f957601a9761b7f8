package attach_test

import (
	"strings"
	"testing"
)

// A small file is in no folder, and every node serves it like any other, until it is replaced.
func TestSmallFilesTravelInTheLog(t *testing.T) {
	s, last := open(t, 3, "quinto.attachments_log_bytes = 1000"), ""
	for _, size := range []int{0, 1, 999, 1000, 1001} {
		if stored := s.stored(); len(stored) > 0 {
			t.Fatalf("before a file of %d bytes: %v", size, stored)
		}
		content := strings.Repeat("abc\xff", size)[:size]
		at := s.post(file("first.txt", "of two parts, the last counts") + file("a.txt", content)).file()
		for range s.nodes {
			s.do("GET", at, "").is(200, content)
		}
		if size > 3 {
			s.do("GET", at, "", "Range: bytes=1-2").is(206, "bc")
		}
		if last != "" {
			s.do("GET", last, "").want(404)
		}
		last = at
	}
	if len(s.stored()) == 0 {
		t.Error("a file beyond the limit is in no folder")
	}
}
