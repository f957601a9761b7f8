package trace

import (
	"strings"
	"testing"
	"testing/synctest"

	otlp "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"golang.org/x/time/rate"

	"quinto/internal/logging"
)

const ids = "-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-"

func TestParse(t *testing.T) {
	for header, want := range map[string]bool{"00" + ids + "01": true, "00" + ids + "03": true, "01" + ids + "01-more": true,
		"00" + ids + "00": false, "00" + ids + "01-more": false, "ff" + ids + "01": false, "00" + strings.ToUpper(ids) + "01": false,
		"00" + ids[:34] + "0000000000000000-01": false, "00" + ids: false, "": false} {
		if _, _, got := parse(header); got != want {
			t.Errorf("%q: sampled is %v", header, got)
		}
	}
}

func TestOffAllocatesNothing(t *testing.T) {
	off, header, ctx := Open(Options{}), []byte("00"+ids+"01"), t.Context()
	if n := testing.AllocsPerRun(100, func() {
		s := off.Of(off.Request(header).In(ctx)).Child("step")
		s.Number("n", 1)
		s.End(false)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// A client that asks for a trace of everything gets few, and a collector that hangs delays nobody.
func TestFloodIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracer := &Tracer{o: Options{OneIn: 1}, asked: rate.NewLimiter(1, 10), drawn: rate.NewLimiter(1, 10), queue: make(chan *otlp.Span, 4)}
		for range 1000 {
			tracer.Request([]byte("00" + ids + "01")).End(false)
		}
		if _, dropped := tracer.Counts(); dropped != 6 || tracer.Request(nil) == nil {
			t.Errorf("%d are dropped, or others get no trace", dropped)
		}
	})
}

func TestLogHasNoSecretOfTheCollector(t *testing.T) {
	var log strings.Builder
	tracer := Open(Options{URL: "http://secret@127.0.0.1:1/secret?key=secret", OneIn: 1, Log: logging.New(&log, logging.Options{})})
	tracer.Request(nil).End(false)
	tracer.Close()
	if got := log.String(); !strings.Contains(got, "dropped") || strings.Contains(got, "secret") {
		t.Error(got)
	}
}
