package configtype

import (
	"strings"
	"testing"
)

func TestNetwork(t *testing.T) {
	for text, want := range map[string]string{
		"192.0.2.7": "192.0.2.7/32", "192.0.2.0/24": "192.0.2.0/24", "192.0.2.0 255.255.255.0": "192.0.2.0/24",
		"192.0.2.0-192.0.2.255": "192.0.2.0/24", "192.0.2.*": "192.0.2.0/24", "2001:db8::7": "2001:db8::7/128",
		"192.0.2.7/24": "192.0.2.7/24", "::ffff:192.0.2.7": "192.0.2.7/32", "192.0.2.10 - 192.0.2.19": "192.0.2.10-192.0.2.19",
	} {
		var p Network
		if err := p.UnmarshalText([]byte(text)); err != nil || p.String() != want {
			t.Errorf("%q: %v, %v, want %s", text, p, err, want)
		}
	}
	for text, want := range map[string]string{
		"kvm1": "is not an IPv4 or IPv6 address", "fe80::1%eth0": "has a zone", "192.0.2.2-192.0.2.1": "before it begins",
		"192.0.2.0 255.0.255.0": "is not a netmask",
	} {
		var p Network
		if err := p.UnmarshalText([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
