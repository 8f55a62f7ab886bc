package wire

import (
	"strings"
	"testing"
)

func TestRatesAndPortsAsPeopleTypeThem(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]string{
		"10mbit": "10mbit", "10 Mbit/s": "10mbit", "10Mbps": "10mbit", "1.5 Gbit/s": "1500mbit", "0.5mbit": "500kbit",
		"5000pps": "5kpps", "5 kpps": "5kpps",
		"0": "is not a valid rate", "0mbit": "lets nothing pass", "0.0 Mbit/s": "lets nothing pass", "10 MBps": "is not a valid rate",
		"1.5bit":          "not a whole number",
		"99999999999gbit": "too large",
	} {
		got, err := ParseRate(typed)
		if text := got.String(); err == nil && text != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("rate %q: %s, %v, want %s", typed, text, err, want)
		}
	}
	for typed, want := range map[string]string{
		"tcp/25": "tcp/25", "TCP/25": "tcp/25", "25": "tcp/25", "smtp": "tcp/25", "SMTP": "tcp/25",
		"udp/1000-2000": "udp/1000-2000", "icmp": "icmp",
		"tcp/0": "start at 1", "tcp 25": "is not a valid port",
	} {
		got, err := ParsePort(typed)
		if text := got.String(); err == nil && text != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("port %q: %s, %v, want %s", typed, text, err, want)
		}
	}
}
