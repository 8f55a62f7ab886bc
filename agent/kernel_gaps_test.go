package agent

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/kernelgaps"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestANodePublishesWhatItsKernelLacksAtEachStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := apitest.New(t)
		f.Apply(fsm.PutNode{Node: fsm.Node{ID: "n1"}})
		for _, missing := range [][]fsm.Kind{{fsm.Limit}, {fsm.Ports}, nil} {
			ctx, stop := context.WithCancel(t.Context())
			parts := publishKernelGaps(func() []fsm.Kind { return missing }).New(featuretest.Node(f, feature.Node{}))
			go func() { _ = parts.Loops[0].Run(ctx) }()
			synctest.Wait()
			stop()
			synctest.Wait()
			for _, kind := range []fsm.Kind{fsm.Limit, fsm.Ports} {
				if nodes := kernelgaps.NodesWithout(f.View(), kind); (len(nodes) == 1) != slices.Contains(missing, kind) {
					t.Errorf("the kernel lacks %v, and the nodes without %s are %v", missing, kind, nodes)
				}
			}
		}
	})
}
