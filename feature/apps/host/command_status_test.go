package host

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
)

func TestLeaveSaysEachNewReasonOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began, said := time.Now(), ""
		noteDeparture(ctx, func(context.Context) (hostapi.Departure, error) {
			return hostapi.Departure{WaitsFor: []string{fmt.Sprint("step ", int(time.Since(began)/(40*time.Second)))}}, nil
		}, func(format string, args ...any) { said += fmt.Sprintf(format, args...) })
		if !strings.HasPrefix(said, "Waiting: step 0.\nYou can") || !strings.HasSuffix(said, "\nWaiting: step 1.\n") ||
			strings.Count(said, "\n") != 3 {
			t.Errorf("it says %q", said)
		}
	})
}
