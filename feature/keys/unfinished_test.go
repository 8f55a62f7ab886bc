package keys

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestAnUnfinishedRotationIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := apitest.New(t)
		f.Form()
		node := featuretest.Node(f, feature.Node{})
		monitor := &rotationMonitor{node: &node}
		leading, stepDown := context.WithCancel(t.Context())
		defer stepDown()
		go func() { _ = monitor.run(leading) }()
		want := func(err error, text string) {
			t.Helper()
			time.Sleep(time.Minute) // virtual
			if got := monitor.problem().Look(time.Now()); err != nil || !strings.Contains(got, text) || text == "" && got != "" {
				t.Fatalf("the problem is %q, want %q: %v", got, text, err)
			}
		}
		want(nil, "")
		want(f.RotateGossipKey(t.Context(), "test", ""), "gossip key")
		f.Apply(fsm.UseGossipKey{ID: "g2"})
		f.Apply(fsm.RemoveGossipKey{ID: "g1"})
		want(nil, "")
		want(f.RotateCA(t.Context(), "test", ""), "new certificates on n1")
		stepDown()
		want(nil, "")
	})
}
