package syntax

import (
	"testing"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

func TestAnInterfaceIsLoadedAgainOnlyIfItWasOverwritten(t *testing.T) {
	for text, want := range map[string]int{
		`iifname != "tap*" iifname @a update @b { iifname . @nh,96,32 } iifname @c`: 1,
		"iifname @a oifname @a iifname @b":                                          2,
		"iifname @a meta mark 1 iifname @b":                                         2,
		"iifname @a meta mark set 1 iifname @b":                                     2,
		"iifname @a iifname . ip saddr @b":                                          2, // the test for IPv4 comes in between
		"iifname & a @a iifname @b":                                                 2,
		"meta mark . iifname @a iifname @b":                                         2,
	} {
		list, err := Rule(unix.NFPROTO_BRIDGE, text)
		if err != nil {
			t.Fatal(err)
		}
		loads := 0
		for _, e := range list {
			if m, ok := e.(*expr.Meta); ok && m.Key == expr.MetaKeyIIFNAME {
				loads++
			}
		}
		if loads != want {
			t.Errorf("%s loads iifname %d times, want %d", text, loads, want)
		}
	}
}
