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

func TestTheTapsOfAProxmoxGuestAreLoadedAtBoot(t *testing.T) {
	present := map[enforce.Element]struct{}{{Tap: "tap100i0"}: {}, {Tap: "tap100i31"}: {}, {Tap: "tap101i0"}: {}}
	if got := bootable(present, nil, func(fsm.Kind) bool { return false }); len(got) != 2 || got[0].Tap != "tap100i0" {
		t.Errorf("loaded %v", got)
	}
}
