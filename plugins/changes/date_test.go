package changes

import (
	"context"
	"errors"
	"testing"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// Or a collection that changes in each second could not be read.
func TestARequestWaitsForADateOnlyOnce(t *testing.T) {
	ctx, header := plugins.WithMemo(t.Context()), map[string]string{"Last-Modified": "a date"}
	later, waits := errors.AsType[*plugins.Deferred](settleDate(ctx, header, 5000, 6199))
	if !waits || later.Work(ctx) != nil {
		t.Fatalf("it waits: %v", waits)
	}
	if err := settleDate(ctx, header, 5000, 6200); err != nil || len(header) != 1 {
		t.Errorf("without a new change: %v, %v", err, header)
	}
	if err := settleDate(ctx, header, 6100, 6200); err != nil || len(header) != 0 {
		t.Errorf("with a new change: %v, %v", err, header)
	}
}

func TestADateThatCannotBeWaitedForIsLeftOut(t *testing.T) {
	hurried, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	for ctx, modified := range map[context.Context]fsm.Timestamp{hurried: 5000, t.Context(): 60_000} {
		header := map[string]string{"Last-Modified": "a date"}
		if err := settleDate(plugins.WithMemo(ctx), header, modified, 5000); err != nil || len(header) != 0 {
			t.Errorf("at %d: %v, %v", modified, err, header)
		}
	}
}
