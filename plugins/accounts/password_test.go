package accounts

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"quinto/plugins"
	"quinto/plugins/kit/rate"
)

func TestShortPasswordsAreRefused(t *testing.T) {
	values := map[string]string{minLength: "12"}
	s := &plugins.Settings{Lookup: func(name string) (string, bool) { return values[name], values[name] != "" }}
	policy, err := NewPasswordPolicy(s)
	if err != nil {
		t.Fatal(err)
	}
	for password, good := range map[string]bool{"a": false, "eleven lett": false, "twelve lette": true, "семь цапель": false,
		strings.Repeat("e\u0301", 6): false, strings.Repeat("a", 73): false} {
		if why := policy.Check(password); (why == "") != good {
			t.Errorf("%q: %q", password, why)
		}
	}
	s.Trial = true
	if policy, err = NewPasswordPolicy(s); err != nil || policy.Check("secret") != "" {
		t.Errorf("a server for trying out refuses a short password: %v", err)
	}
}

func TestGuessesCountForTheAddressAndForTheName(t *testing.T) {
	from := func(i int) context.Context { return plugins.WithClient(t.Context(), fmt.Sprint("192.0.2.", i)) }
	for kind, guess := range map[string]func(i int) (context.Context, string){
		"name after name":       func(i int) (context.Context, string) { return from(200), fmt.Sprint("user", i) },
		"address after address": func(i int) (context.Context, string) { return from(i), "ann" },
	} {
		var g guesses
		g.limit(rate.New("guesses", plugins.Rate{Count: 2, Per: time.Hour}))
		g.welcome(from(200), "ann")
		made := 0
		for i := range 50 {
			ctx, user := guess(i)
			_ = g.try(ctx, user, pair{}, func() (bool, error) { made++; return false, nil })
		}
		if made != 2*widerTimes || g.check(guess(99)) == nil {
			t.Errorf("%s: %d guesses", kind, made)
		}
		if err := g.check(from(200), "ann"); err != nil {
			t.Errorf("%s: the owner is locked out: %v", kind, err)
		}
	}
}

func TestGuessesBehindAnUnknownProxyCountForEachName(t *testing.T) {
	var g guesses
	g.limit(rate.New("guesses", plugins.Rate{Count: 2, Per: time.Hour}))
	ctx, made := plugins.WithClient(t.Context(), "10.0.0.1"), 0
	for i := range 150 {
		_ = g.try(ctx, fmt.Sprint("user", i%50), pair{}, func() (bool, error) { made++; return false, nil })
	}
	if made != 2*50 {
		t.Errorf("%d guesses", made)
	}
}
