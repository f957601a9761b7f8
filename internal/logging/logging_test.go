package logging

import (
	"errors"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

func TestLines(t *testing.T) {
	for json, want := range map[bool]string{
		false: `[WARN]  quinto.api: slow: node=n1 took=1s error="no room"`,
		true:  `{"@level":"warn","@message":"slow","@module":"quinto.api","error":"no room","node":"n1","took":1000000000}`,
	} {
		var out strings.Builder
		log := Named(New(&out, Options{Name: "quinto", JSON: json, NoTime: true}), "api").With("node", "n1")
		log.Debug("hidden")
		log.Warn("slow", "took", time.Second, "error", errors.New("no room"))
		if out.String() != want+"\n" {
			t.Errorf("got  %swant %s", &out, want)
		}
	}
}

type secret string

func (secret) LogValue() slog.Value { return slog.StringValue("hidden") }

// Plugins can use all of log/slog.
func TestGroupsAndWhatJSONLacks(t *testing.T) {
	for json, want := range map[bool]string{
		false: `[INFO]  m: user.key=hidden id=1 a.b.key=hidden share=NaN`,
		true:  `{"@level":"info","@message":"m","a.b.key":"hidden","id":1,"share":"NaN","user.key":"hidden"}`,
	} {
		var out strings.Builder
		log := New(&out, Options{JSON: json, NoTime: true}).With(slog.Group("user", "key", secret("1234")))
		log.Info("m", slog.Attr{}, slog.Group("", "id", 1), slog.Group("a", slog.Group("b", "key", secret("1234"))), "share", math.NaN())
		if out.String() != want+"\n" {
			t.Errorf("got  %swant %s", &out, want)
		}
	}
}

func TestLinesOfLibraries(t *testing.T) {
	var out strings.Builder
	var level slog.LevelVar
	log := New(&out, Options{Level: &level, NoTime: true})
	raft := ForRaft(Named(log, "raft"), func(_ slog.Level, message string, _ []any) bool { return message == "harmless" })
	raft.Error("harmless")
	raft.With("id", 7).Warn("behind", "by", hclog.Fmt("%d%%", 5))
	level.Set(Level("debug"))
	raft.Error("harmless")
	ForMemberlist(log).Print("[ERR] memberlist: no answer")
	want := "[WARN]  raft: behind: id=7 by=\"5%\"\n[DEBUG] raft: harmless\n[DEBUG] memberlist: no answer\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
