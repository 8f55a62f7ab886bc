package listlayout

import (
	"net/netip"
	"testing"
)

func TestCoarseKeysCoverTheirPrefix(t *testing.T) {
	for text, want := range map[string]int{"10.0.0.0/16": 16, "255.255.224.0/19": 2, "10.0.5.0/24": 1, "10.0.0.1/32": 0, "10.0.0.0/8": 0} {
		if got := len(CoarseSets()[0].Keys(netip.MustParsePrefix(text))); got != want {
			t.Errorf("%s has %d keys, want %d", text, got, want)
		}
	}
}
