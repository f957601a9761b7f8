package wait

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitingEndsWithTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 4500*time.Millisecond)
		defer cancel()
		begin, ticks := time.Now(), 0
		if !Sleep(ctx, time.Second) {
			t.Error("Sleep says that the context has ended")
		}
		for range Ticks(ctx, time.Second) {
			ticks++
		}
		if Sleep(ctx, time.Hour) || ticks != 3 || time.Since(begin) != 4500*time.Millisecond {
			t.Errorf("%d ticks, over after %s", ticks, time.Since(begin))
		}
	})
}
