package filestore

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/util/sender"
)

func TestAnOfferInAnothersNameIsRefused(t *testing.T) {
	answer := new(Replicator).Answers()[string(askOffer)]
	for from, want := range map[string]string{"n3": "only node", "n2": "has no store"} {
		got, err := answer(sender.With(t.Context(), from), []byte(`{"from":"n2"}`))
		if err != nil || !strings.Contains(string(got), want) {
			t.Errorf("an offer of n2 from %s: %s, %v", from, got, err)
		}
	}
}
