package blocklayout

import (
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// retiredChains returns chains that releases before 0.10.0 wrote. The kernel of a node that skips releases may still have them, so they
// are listed to be deleted.
func retiredChains() []chain {
	never := func(setList) bool { return false }
	return []chain{
		{family: ruleset.Inet, name: "reject", needed: never}, // nft can't parse a keyword as a name
		{family: ruleset.Inet, name: "page_nat", needed: never},
		{family: ruleset.Inet, name: "page_nat_own", needed: never},
	}
}
