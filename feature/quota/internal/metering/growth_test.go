package metering

import (
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestGrowthCountsFromASumThatHasLostVMs(t *testing.T) {
	fleet, id := apitest.New(t), state.AccountID("ann")
	fleet.Form()
	fleet.Apply(state.KindQuota.Put(id, state.Quota{Account: "ann", QuotaTerms: state.QuotaTerms{Bytes: 1000}}, nil))
	view := featuretest.Node(fleet, feature.Node{}).View()
	sums := func(bytes uint64) map[string]ledger.NodeSum {
		return map[string]ledger.NodeSum{id: {Key: state.SumKey{Owner: "ann"}, Traffic: bill.Traffic{Out: bytes}}}
	}
	reported := sums(500)
	for _, step := range []struct {
		bytes uint64
		grown bool
	}{{510, false}, {511, true}, {100, false}, {110, false}, {111, true}} {
		if got := hasGrown(view, reported, sums(step.bytes)); got != step.grown {
			t.Errorf("with %d bytes, hasGrown is %v", step.bytes, got)
		}
	}
}
