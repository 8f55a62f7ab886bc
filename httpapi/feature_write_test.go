package httpapi

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

func TestRepeatPausesAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, failures := newFleet(t), 3
		f.FailWith = func(fsm.Command) error {
			if failures == 0 {
				return nil
			}
			failures--
			return fsm.ErrUnavailable
		}
		ctx := api.WithCaller(t.Context(), &api.Caller{Actor: "token:root"})
		start := time.Now()
		_, err := newServer(t, f).shared.Fleet().Repeat(ctx, fsm.PutAccount{ID: "a"})
		if took := time.Since(start); err != nil || took != 3*api.StepPause {
			t.Errorf("three failures took %s, %v", took, err)
		}
	})
}
