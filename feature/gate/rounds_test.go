package gate

import (
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestRoundsEqualAFullComputation(t *testing.T) {
	featuretest.CheckRounds(t, func() *restrict.Enforcer[terms] { return newGates(time.Now).Enforcer },
		fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Gate}})
}
