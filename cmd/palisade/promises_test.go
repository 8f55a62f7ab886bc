package main

import (
	"slices"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/test/nics"
)

func TestEveryRestrictionIsInTheTestOfPromises(t *testing.T) {
	for _, f := range features() {
		for _, r := range f.New(feature.Node{}).Restrictions {
			name := r.Names().Table
			if name == "app_links" {
				continue // links need a bridged or routed NIC; TestSlowACustomerRunsAShopWithHisOwnDatabase counts their packets
			}
			if name == "attackers" {
				continue // only old data has it; TestEveryRestrictionSurvivesAnUpgradeAndBack counts its packets
			}
			if !slices.ContainsFunc(nics.Kinds(), func(k nics.Kind) bool { return k.Name == name }) {
				t.Errorf("add the restriction %q of the feature %s to Kinds in test/nics", name, f.Name)
			}
		}
	}
}
