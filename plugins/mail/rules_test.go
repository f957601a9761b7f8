package mail

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/mailer/mailtest"
)

func TestOnlyTheOperatorsChoiceCanWriteHooks(t *testing.T) {
	plain := withHooks(`{"template":"x","recipients":["victim@example.org"]}`)
	from := func(sender string) string {
		return strings.Replace(plain, `"template"`, `"sender":"`+sender+`","template"`, 1)
	}
	settings := map[string]string{"mail.default_sender": "app@example.com", "quinto.admin_principals": "account:admin",
		principalsSetting: "account:ann", sendersSetting: "editors@example.com"}
	for _, c := range []struct {
		user, old, now string
		status         int
	}{
		{"eve", `{}`, plain, 403}, {"eve", plain, strings.Replace(plain, "victim", "other", 1), 403},
		{"eve", plain, `{"a":1,` + plain[1:], 0}, {"eve", plain, `{}`, 0},
		{"ann", `{}`, plain, 0}, {"admin", `{}`, plain, 0}, {"ann", `{}`, from("Us <Editors@example.com>"), 0},
		{"ann", `{}`, from("billing@example.com"), 400}, {"admin", `{}`, from("Your bank <app@example.com>"), 400},
	} {
		for _, kind := range []string{"bucket", "collection"} {
			change := &plugins.Change{Kind: kind, Path: "/buckets/b", Old: &fsm.Object{Data: []byte(c.old)}, New: &fsm.Object{Data: []byte(c.now)},
				Is: func(principal string) bool { return principal == "account:"+c.user }}
			refused := new(plugins.Error)
			if err := load(t, settings).BeforeCommit(t.Context(), change); err != nil && !errors.As(err, &refused) || refused.Status != c.status {
				t.Errorf("%+v: %v", c, err)
			}
			if err := load(t, map[string]string{plugins.AsKintoSetting: "true"}).BeforeCommit(t.Context(), change); err != nil {
				t.Errorf("as Kinto, %+v: %v", c, err)
			}
		}
	}
	// Such a hook is older than the rules.
	old := state{objects: map[fsm.Path]string{"/buckets/b": from("billing@example.com")}}
	if got := look(t, load(t, settings), old, recordCreated()); len(got) != 1 || got[0].From != "app@example.com" {
		t.Errorf("%+v", got)
	}
}

func TestEmailerIsNoRelay(t *testing.T) {
	s := mailtest.Open(t)
	m := loadFor(t, s)
	for i := range 25 {
		d := recordCreated()
		d.ID, d.Event.UserID = fmt.Sprint("msg_", i), fmt.Sprint("account:eve", i)
		st := state{objects: map[fsm.Path]string{"/buckets/b": withHooks(fmt.Sprintf(`{"template":"x","recipients":["N%d <Victim+%[1]d@example.org>"]}`, i))}}
		if err := send(t, m, st, d); (err == nil) != (i < 3) || err != nil && (!plugins.IsPermanent(err) || !strings.Contains(err.Error(), "quinto.rate_mail")) {
			t.Errorf("mail %d: %v", i, err)
		}
	}
	if got := s.Mails(); len(got) != 3 {
		t.Errorf("%d mails", len(got))
	}
}

func TestCountOfTheMailsThatAUserCauses(t *testing.T) {
	r, err := readRules(&plugins.Settings{Lookup: func(string) (string, bool) { return "", false }})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3*hookShare + 1 {
		if err := r.admit("", fmt.Sprint(i, "@example.com")); (err == nil) != (i < 3*hookShare) {
			t.Fatalf("mail %d: %v", i, err)
		}
	}
	if err := r.admit("account:ann", "0@example.com"); err != nil {
		t.Error(err)
	}
}

func TestOtherMailsDoNotUseUpThoseOfReviews(t *testing.T) {
	r, err := readRules(&plugins.Settings{Lookup: func(string) (string, bool) { return "", false }})
	if err != nil {
		t.Fatal(err)
	}
	for e, share := range map[*fsm.Event]int{{}: 3, {Annotation: `{"event":"ReviewRequested"}`}: 60} {
		for i := range share + 1 {
			if err := r.of(e).admit("account:ann", "bob@example.com"); (err == nil) != (i < share) {
				t.Fatalf("mail %d of %d: %v", i, share, err)
			}
		}
	}
}
