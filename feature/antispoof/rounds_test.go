package antispoof

import (
	"log/slog"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestRoundsEqualAFullComputation(t *testing.T) {
	featuretest.CheckRounds(t, func() *restrict.Enforcer[terms] {
		return newAntiSpoofer(feature.Node{Log: slog.New(slog.DiscardHandler)}).tables
	})
}
