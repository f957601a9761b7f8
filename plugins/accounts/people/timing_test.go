package people_test

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"quinto/plugins/accounts"
)

var (
	rounds = flag.Int("rounds", 0, "measure each request of TestTiming this often")
	page   = flag.String("page", "", "write the result of TestTiming to this file")
)

const (
	// maxDifference is how far two medians may be apart, in percent.
	maxDifference = 5
	// pause keeps the mails from using up the processors.
	pause = 30 * time.Millisecond

	timingHead = `# Does the time tell who has an account?

Written by ` + "`make soak ONLY=timing`" + `. One durable node with a real SMTP server, on loopback, without rate
limits. Each request is sent for an address that has an account and for one that has none, in random
order. The medians may differ by %d %%.

| request | times each | with an account, ms | without, ms | difference |
| --- | --- | --- | --- | --- |
`
)

// TestTiming is a measurement for a quiet machine: make soak ONLY=timing.
func TestTiming(t *testing.T) {
	if *rounds == 0 {
		t.Skip("make soak ONLY=timing runs it")
	}
	c, smtp := startWithMail(t, withAccounts+"kinto.account_validation = true\nquinto.rate_mail = 100000/1\nquinto.rate_people = 0\nquinto.rate_login = 0\n")
	for _, name := range []string{"ann@example.com", "eve@example.com"} {
		c.do(201, "PUT accounts/"+name, data(`"password":"x"`))
		c.as(name, "x").do(200, validation(smtp, name), "")
	}
	eve := c.as("eve@example.com", "x").session()
	text := fmt.Sprintf(timingHead, maxDifference)
	for _, probe := range []struct {
		name  string
		times int // short requests need more, or chance would decide
		pause time.Duration
		send  func(address string)
	}{
		{"reset", 2, pause, func(a string) { c.do(200, "POST accounts/"+a+"/reset-password", "") }},
		{"sign-in with a wrong password", 1, 0, func(a string) { c.as(a, fmt.Sprint(rand.Int())).do(401, "POST sessions", "") }},
		{"people by address", 5, 0, func(a string) { eve.do(200, "GET people?email="+a, "").has(nobody) }},
		{"people by id", 5, 0, func(a string) { eve.do(200, "GET people?id="+a, "").has(nobody) }},
	} {
		n := probe.times * *rounds
		var took [2][]float64
		for range n {
			for _, i := range rand.Perm(2) {
				time.Sleep(probe.pause)
				begun := time.Now()
				probe.send([]string{"ann@example.com", "bob@example.com"}[i])
				took[i] = append(took[i], time.Since(begun).Seconds()*1000)
			}
		}
		slices.Sort(took[0])
		slices.Sort(took[1])
		with, without := took[0][n/2], took[1][n/2]
		difference := 100 * (with - without) / without
		text += fmt.Sprintf("| %s | %d | %.3f | %.3f | %+.1f %% |\n", probe.name, n, with, without, difference)
		if math.Abs(difference) > maxDifference {
			t.Errorf("%s: the medians differ by %.1f %%", probe.name, difference)
		}
	}
	t.Log(text)
	if *page != "" {
		if err := os.WriteFile(*page, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// Only TestTiming needs real hashes.
func TestMain(m *testing.M) {
	if flag.Parse(); *rounds == 0 {
		accounts.HashQuickly()
	}
	m.Run()
}
