package idle

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

func TestALoopRunsOnlyWhileItsFeatureIsInUse(t *testing.T) {
	for name, wait := range map[string]func(*Pacer, context.Context, time.Duration) bool{"Tick": (*Pacer).Tick, "Sleep": (*Pacer).Sleep} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := apitest.New(t)
				pacer := NewPacer(&feature.Node{View: f.View, Watch: f.Watch}, HasObjects("rule"))
				var rounds atomic.Int32
				duringRound := make(chan fsm.Op, 1)
				go func() {
					for wait(pacer, t.Context(), time.Second) {
						rounds.Add(1)
						if len(duringRound) > 0 {
							f.Apply(<-duringRound)
						}
					}
				}()
				expect := func(when string, span time.Duration, want int32) {
					t.Helper()
					time.Sleep(span)
					synctest.Wait()
					if got := rounds.Swap(0); got != want {
						t.Errorf("%s: %d rounds in %v, want %d", when, got, span, want)
					}
				}
				expect("never used", time.Hour+time.Second/2, 1)
				f.Apply(feature.PutObject("rule", "a", struct{}{}, 0))
				expect("switched on", time.Second/2, 1)
				expect("in use", time.Minute, 60)
				duringRound <- fsm.DeleteObject{Kind: "rule", ID: "a"}
				expect("deleted during a round, so that the next one has to clean up", time.Hour, 2)
				duringRound <- feature.PutObject("rule", "b", struct{}{}, 0)
				f.Apply(feature.PutObject("other", "a", struct{}{}, 0))
				time.Sleep(time.Minute)
				synctest.Wait()
				rounds.Store(0)
				expect("switched on during a round", time.Minute, 60)
			})
		})
	}
}
