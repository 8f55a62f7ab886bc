package api

import (
	"testing"
)

func TestTextsQuoteNothingHidden(t *testing.T) {
	for text, want := range map[string]string{
		"VM vm-1 can never be blocked (guard: of the CEO)":                     "VM vm-1 can never be blocked (guard)",
		"192.0.2.0/24: guard: of the CEO":                                      "192.0.2.0/24: guard",
		"guard: of the CEO":                                                    "guard",
		"guard of node n1":                                                     "guard of node n1",
		"source_guard: want on or off":                                         "source_guard: want on or off",
		"VM a: its interface 52:54:00:12:34:56 is on a network (openvswitch)":  "VM a: its interface … is on a network (openvswitch)",
		"VM a and VM b both have the hardware address 52:54:00:12:34:56":       "VM a and VM b both have the hardware address …",
		"2001:db8::/32 overlaps 2001:db8::1, which can never be blocked (vpn)": "2001:db8::/32 overlaps 2001:db8::1, which can never be blocked (vpn)",
	} {
		if got := Unquoted(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}
