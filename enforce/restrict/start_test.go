package restrict

import (
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestOnlyAFixedTapIdentifiesASavedGuest(t *testing.T) {
	guests := map[string]Guest{"a": {NICs: []fsm.NIC{{Tap: "vnet0"}}}, "b": {NICs: []fsm.NIC{{Tap: "vnet1"}, {Tap: "one-5-1"}}}}
	for tap, want := range map[string]string{"vnet0": "", "one-5-1": "b", "one-6-0": ""} {
		if got := guestWithFixedTap(guests, []fsm.NIC{{Tap: tap}}); got != want {
			t.Errorf("%s is taken for a tap of %q, want %q", tap, got, want)
		}
	}
}
