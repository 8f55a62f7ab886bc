package api

import (
	"strings"
	"testing"
)

// Blocks, protected prefixes and VMs accept a network in every form that a list accepts.
func TestOneNetworkInEveryForm(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"192.0.2.7": "192.0.2.7/32", "192.0.2.0/24": "192.0.2.0/24", "192.0.2.0-192.0.2.255": "192.0.2.0/24",
		"192.0.2.0 255.255.255.0": "192.0.2.0/24",
		"192.0.2.0/255.255.255.0": "192.0.2.0/24", "192.0.2.*": "192.0.2.0/24", "::ffff:192.0.2.7": "192.0.2.7/32",
		"2001:db8::-2001:db8::ff": "2001:db8::/120",
	} {
		if p, refused := ParsePrefix("prefix", text); refused != nil || p.String() != want {
			t.Errorf("%s: %s %v, want %s", text, p, refused, want)
		}
	}
	for text, want := range map[string]string{
		"192.0.2.1-192.0.2.6": "4 networks, give them one by one: 192.0.2.1/32, 192.0.2.2/31, 192.0.2.4/31, 192.0.2.6/32",
		"192.0.2.1/24":        "the prefix is 192.0.2.0/24",
		"192.0.2.9-192.0.2.1": "before it begins",
		"192.0.2.300":         "not a valid IPv4 or IPv6 address",
		"192.*.2.0":           "not a valid IPv4 or IPv6 address",
	} {
		if p, refused := ParsePrefix("prefix", text); refused == nil || !strings.Contains(refused.Detail, want) {
			t.Errorf("%s: %s %v, want %q", text, p, refused, want)
		}
	}
}
