package rate

import (
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"quinto/plugins"
)

func TestTokensComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New("tries", plugins.Rate{Count: 3, Per: time.Minute})
		left := func(key string, want int) {
			t.Helper()
			got := 0
			for got < 100 && l.Take(t.Context(), key, "") == nil {
				got++
			}
			if got != want {
				t.Errorf("%q had %d tokens, not %d", key, got, want)
			}
		}
		left("a", 3)
		left("b", 3)
		left("", 100)
		var v *plugins.Error
		if !errors.As(l.Check("a"), &v) || v.Status != 429 || v.Errno != 117 || v.Header["Retry-After"] != "20" {
			t.Errorf("%+v", v)
		}
		time.Sleep(20 * time.Second)
		left("a", 1)
		l.Return("a")
		left("a", 1)
		time.Sleep(time.Hour)
		left("a", 3)
	})
}

func TestARequestPaysOnce(t *testing.T) {
	l, ctx := New("tries", plugins.Rate{Count: 2, Per: time.Hour}), plugins.WithMemo(t.Context())
	for _, what := range []string{"x", "x", "y", "x", "z"} {
		if err := l.Take(ctx, "a", what); (err != nil) != (what == "z") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestAFloodOfKeysRefillsNoBucket(t *testing.T) {
	l := New("tries", plugins.Rate{Count: 2, Per: time.Hour})
	l.use("a", 1)
	l.use("a", 1)
	for i := range 2 * MaxKeys {
		l.use(strconv.Itoa(i), 1)
	}
	if l.Check("a") == nil || len(l.full) != MaxKeys {
		t.Errorf("%v, %d keys", l.Check("a"), len(l.full))
	}
}

var logins = plugins.Setting{Name: "quinto.rate_login", DefaultRate: "10/60"}

func TestAddressesOfProxiesDoNotCount(t *testing.T) {
	for named, private := range map[bool]string{false: "", true: "10.0.0.1"} {
		l, err := Open(&plugins.Settings{Lookup: func(name string) (string, bool) { return "", named && name != logins.Name }}, logins)
		if err != nil {
			t.Fatal(err)
		}
		for client, want := range map[string]string{"": "", "127.0.0.1": "", "::1": "", "10.0.0.1": private,
			"::ffff:192.0.2.1": "192.0.2.1", "2001:db8::1:2": "2001:db8::/64"} {
			if got := l.Times(10).Address(client); got != want {
				t.Errorf("%q: %q", client, got)
			}
		}
	}
}

func TestAPrivateAddressWithoutALimitIsAWarning(t *testing.T) {
	var log strings.Builder
	l, err := Open(&plugins.Settings{Lookup: func(string) (string, bool) { return "", false }, Log: slog.New(slog.NewTextHandler(&log, nil))}, logins)
	for _, address := range []string{"127.0.0.1", "192.0.2.1", "10.0.0.1", "10.0.0.2"} {
		l.Address(address)
	}
	if err != nil || strings.Count(log.String(), "quinto.trusted_proxies") != 1 {
		t.Errorf("%q, %v", &log, err)
	}
}
