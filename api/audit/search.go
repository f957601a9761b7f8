package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
)

// Query says which events a search finds. Empty fields allow everything. It travels between nodes.
type Query struct {
	// Words must all be in the line, in any case.
	Words string `json:"words,omitempty"`
	User  string `json:"user,omitempty"`
	// Action also finds the actions that go on with a dot: "account" finds "account.delete".
	Action string `json:"action,omitempty"`
	Result string `json:"result,omitempty"`
	// Since is the earliest time, and Before the first one that is too late.
	Since  time.Time `json:"since,omitzero"`
	Before time.Time `json:"before,omitzero"`
	// Limit is how many events are wanted. It must be positive.
	Limit int `json:"limit"`
}

// ErrOff is the error of a search in a nil Log.
var ErrOff = errors.New("the audit log is off")

// Search returns the newest events that match, the newest first. With an error, which can be that
// of ctx, it returns what it has found until then.
func (l *Log) Search(ctx context.Context, q Query) (found []Event, err error) {
	if l == nil {
		return nil, ErrOff
	}
	for c := classes; c > 0; c-- { // the important ones first, in case there is not enough time
		s := search{Query: q, words: bytes.Fields(bytes.ToLower([]byte(q.Words)))}
		if l.o.Dir != "" {
			err = errors.Join(err, s.inFiles(ctx, &l.files[c-1]))
		} else {
			l.mu.Lock()
			text := bytes.Join(l.recent[c-1], nil)
			l.mu.Unlock()
			s.in(text)
		}
		found = append(found, s.found...)
	}
	return Newest(found, q.Limit), err
}

// Newest sorts events, the newest first, and returns at most limit of them.
func Newest(events []Event, limit int) []Event {
	slices.SortStableFunc(events, func(a, b Event) int { return b.Time.Compare(a.Time) })
	return events[:min(len(events), limit)]
}

// search is a search in one class.
type search struct {
	Query
	words [][]byte
	found []Event
}

func (s *search) inFiles(ctx context.Context, f *files) error {
	all, err := f.list()
	if err != nil {
		return err
	}
	for _, one := range slices.Backward(all) {
		if len(s.found) >= s.Limit || one.day < s.Since.UTC().Format(time.DateOnly) {
			break
		}
		if !s.Before.IsZero() && one.day > s.Before.UTC().Format(time.DateOnly) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		text, err := os.ReadFile(one.path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		s.in(text)
	}
	return nil
}

// in searches lines, the last one first. It only decodes those that may match.
func (s *search) in(text []byte) {
	user, action, result := quoted(s.User), quoted(s.Action), quoted(s.Result)
	for len(text) > 0 && len(s.found) < s.Limit {
		start := bytes.LastIndexByte(text[:len(text)-1], '\n') + 1
		line := text[start:]
		text = text[:start]
		if !bytes.Contains(line, user) || !bytes.Contains(line, action) || !bytes.Contains(line, result) || !s.hasWords(line) {
			continue
		}
		if e := parse(line); s.matches(&e) {
			s.found = append(s.found, e)
		}
	}
}

// quoted returns the start of a text, as far as a line has it without escapes.
func quoted(text string) []byte {
	if at := strings.IndexAny(text, `"\`); at >= 0 {
		text = text[:at]
	}
	return []byte(`"` + text)
}

func (s *search) hasWords(line []byte) bool {
	if len(s.words) > 0 {
		line = bytes.ToLower(line)
	}
	return !slices.ContainsFunc(s.words, func(word []byte) bool { return !bytes.Contains(line, word) })
}

func (s *search) matches(e *Event) bool {
	return !e.Time.IsZero() && !e.Time.Before(s.Since) && (s.Before.IsZero() || e.Time.Before(s.Before)) &&
		(s.User == "" || e.User == s.User) && (s.Result == "" || e.Result == s.Result) &&
		(s.Action == "" || e.Action == s.Action || strings.HasPrefix(e.Action, s.Action+"."))
}

// parse returns the event of a line. That of a damaged line has no time.
func parse(line []byte) (e Event) {
	if json.Unmarshal(line, &e) != nil {
		return Event{}
	}
	return e
}
