package featuretest

import (
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/sharedconfig"
)

// ShareConfig changes the state as if nodes had started with these config keys; all members if none is named.
func ShareConfig(t testing.TB, f Fleet, keys sharedconfig.Keys, nodes ...string) {
	t.Helper()
	apply := func(ops []fsm.Op) {
		for _, op := range ops {
			if res, err := f.Propose(t.Context(), fsm.Command{Actor: "node:n1", Op: op}); err != nil || res.Err != nil {
				t.Fatal(err, res.Err)
			}
		}
	}
	if len(nodes) == 0 {
		for n := range f.View().Members() {
			nodes = append(nodes, n.ID)
		}
	}
	for _, node := range nodes {
		apply(sharedconfig.Publish(f.View(), node, keys))
	}
	apply(sharedconfig.Agree(f.View()))
}
