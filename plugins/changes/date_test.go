package changes

import (
	"context"
	"errors"
	"testing"
	"time"

	"quinto/plugins"
)

// Or a collection that changes in each second could not be read.
func TestARequestWaitsForADateOnlyOnce(t *testing.T) {
	ctx, header := plugins.WithMemo(t.Context()), map[string]string{"Last-Modified": "a date"}
	later, waits := errors.AsType[*plugins.Deferred](new(Changes).settleDate(ctx, header, 5000, 6199))
	if !waits || later.Work(ctx) != nil {
		t.Fatalf("it waits: %v", waits)
	}
	if err := new(Changes).settleDate(ctx, header, 5000, 6200); err != nil || len(header) != 1 {
		t.Errorf("without a new change: %v, %v", err, header)
	}
	if err := new(Changes).settleDate(ctx, header, 6100, 6200); err != nil || len(header) != 0 {
		t.Errorf("with a new change: %v, %v", err, header)
	}
}

func TestARequestWithLittleTimeGetsNoDate(t *testing.T) {
	hurried, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	header := map[string]string{"Last-Modified": "a date"}
	if err := new(Changes).settleDate(plugins.WithMemo(hurried), header, 5000, 5000); err != nil || len(header) != 0 {
		t.Errorf("%v, %v", err, header)
	}
}
