package parse

import (
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/linux/sandbox"
)

func TestTheChildReadsTheSame(t *testing.T) {
	at := time.Date(2026, 7, 2, 0, 0, 0, 0, time.UTC)
	for _, report := range []string{
		"From: a@example.net\nDate: Wed, 1 Jul 2026 12:00:00 +0530\n\n2026-07-01 10:00:00 Europe/Berlin Failed password from 192.0.2.1\n",
		"198.51.100.0/24\n\ntimestamp,ip,note\n2026-07-01T10:00:00Z,2001:db8::1,203.0.113.9\n",
		"From: a@example.net\nContent-Type: text/plain; charset=koi8-r\n\n\xd3\xd0\xc1\xcd phishing hxxp://shop.example/login 192.0.2.1\n",
	} {
		here, errHere := Read([]byte(report), at)
		there, errThere := ReadIsolated(t.Context(), []byte(report), at)
		want, _ := json.Marshal(here)
		got, err := json.Marshal(there)
		if err := errors.Join(err, errHere, errThere); err != nil || string(got) != string(want) {
			t.Errorf("got  %s\nwant %s\n%v", got, want, err)
		}
	}
	if _, err := ReadIsolated(t.Context(), []byte(" "), at); err == nil || errors.Is(err, sandbox.ErrUnavailable) {
		t.Errorf("an empty report must be refused permanently: %v", err)
	}
}

func TestTheRowsOfALargeTableFitIntoTheResult(t *testing.T) {
	row := strings.Repeat("x", 399) + "\n"
	r := Report{Mentions: make([]Mention, maxMentions)}
	for i := range r.Mentions {
		r.Mentions[i] = Mention{Address: netip.IPv6Loopback(), Rows: strings.Repeat(row, 8)}
	}
	r.limitRows()
	if got := r.Mentions[0].Rows; !strings.HasPrefix(got, strings.Repeat(row, 3)+"[further rows") {
		t.Errorf("an address has the rows %q", got)
	}
}
