package filters

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestRoundsEqualAFullComputation(t *testing.T) {
	var ofOne fsm.AddBlock
	ofOne.From = &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}}
	ofAll := ofOne
	ofAll.Target.AllVMs = true
	featuretest.CheckRounds(t, func() *restrict.Enforcer[*terms] { return newEnforcer().Enforcer }, ofOne, ofAll)
}
