package ruleset

import (
	"slices"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

func TestOnlyFixedTapsAreLoadedAtBoot(t *testing.T) {
	port := enforce.Element{Tap: "tap0a1b2c3d-4e"}
	got := bootable(map[enforce.Element]struct{}{port: {}, {Tap: "vnet0"}: {}}, nil, func(fsm.Kind) bool { return false })
	if !slices.Equal(got, []enforce.Element{port}) {
		t.Errorf("loaded %v, want %v", got, port)
	}
}
