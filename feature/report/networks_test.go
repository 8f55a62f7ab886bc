package report

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/report/internal/record"
)

func (b *bed) forgetOwnNetwork() {
	n := ownNetwork()
	n.Ours = false
	b.Apply(n.Put())
}

func TestNothingIsNotOursUntilANetworkIs(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		table := func(row string) string {
			return "time,src_ip\n1999-12-31T23:00:00Z,192.0.2.1\n1999-12-31T23:00:00Z," + row + "\n"
		}
		const known, unknown = "not_measurable other vm-1", "unclear other : no VM is known to have had 198.51.100.8, but no network"
		b.expectReadings("a table, with a network", table("198.51.100.9"), known)

		b.forgetOwnNetwork()
		b.expectReadings("a table", table("198.51.100.8"), known, unknown)
		b.expectReadings("a table of known addresses", table("192.0.2.1"), known)
		b.expectReadings("exposed services", "From: a@example.net\nSubject: Accessible SSH Report\n\n"+table("198.51.100.8"), "exposed")
		b.expectReadings("a site", spamCopARF("198.51.100.8", advertised("http://shop.example/", "192.0.2.1")), known, "unclear mail : no VM")
		b.expect("192.0.2.1", 48*time.Hour, "unclear : no VM had the address at that time, but no network")
		for text, want := range map[string]string{
			"Source IP: 198.51.100.7\nTime: 1999-12-31T23:00:00Z": "198.51.100.7 1999",
			"Source IP: 198.51.100.7\nTime: 1999-12-31 23:00:00":  "198.51.100.7 1",
			"Source IP: 198.51.100.7\nSource IP: 198.51.100.8":    " 1",
		} {
			if r := b.add(text); r.Result != record.Unclear || fmt.Sprint(r.Address, " ", r.At.Year()) != want {
				t.Errorf("%q: %+v", text, r.Finding)
			}
		}

		r := b.add("Source IP: 198.51.100.7")
		b.Apply(ownNetwork().Put())
		time.Sleep(2 * time.Minute)
		if b.call(http.MethodGet, "/v1/reports/"+r.ID, "", &r); r.Result != record.Unclear {
			t.Errorf("the first network has put a waiting report aside: %+v", r.Finding)
		}
	})
}

func TestForeignReportsDisplaceNothingWithoutNetworks(t *testing.T) {
	inBedOfSize(t, 1<<20, func(t *testing.T, b *bed) {
		b.forgetOwnNetwork()
		b.connects("vm-1", time.Time{}, 1000)
		first, deferred := b.add(logLine("192.0.2.1", time.Hour)), 0
		for i := range 60 {
			mail := fmt.Sprintf("From: a@stranger%d.example\n\nSource IP: 198.51.100.7\n%s", i, strings.Repeat("\n.", 10_000))
			if b.call(http.MethodPost, "/v1/reports", mail, nil) != http.StatusOK {
				deferred++
			}
		}
		b.expect("192.0.2.1", 10*time.Minute, "confirmed")
		if code := b.call(http.MethodGet, "/v1/reports/"+first.ID, "", nil); code != http.StatusOK || deferred == 0 {
			t.Errorf("%d for the first report of a case, after %d mails were deferred", code, deferred)
		}
	})
}
