package report

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// registryOfThree has had vm-N at 192.0.2.N for a month, but vm-3 was sold five hours ago.
func registryOfThree(t *testing.T, now time.Time) *registry {
	fleet, since := apitest.New(t), now.AddDate(0, -1, 0)
	fleet.Form()
	fleet.Apply(ownNetwork().Put())
	var history []tenancy.Change
	for n := range uint64(3) {
		id, address := fmt.Sprint("vm-", n+1), fmt.Sprint("192.0.2.", n+1)
		fleet.RunVM(id, id, "n1", address)
		history = append(history, tenancy.Change{VM: id, At: since, Index: n, Addresses: []netip.Prefix{single(netip.MustParseAddr(address))}})
	}
	sale := history[2]
	sale.Owner, sale.At, sale.Index = "buyer", now.Add(-5*time.Hour), 3
	fleet.Apply(fsmtest.PutObject(tenancy.Object, "1", append(history, sale), 0))
	fleet.Apply(fsmtest.PutObject(tenancy.ProgressObject, tenancy.ProgressID, tenancy.Progress{Since: since}, 0))
	return &registry{view: fleet.View(), history: new(tenancy.Reader).Read(fleet.View()), now: now}
}

func TestReadings(t *testing.T) {
	r := registryOfThree(t, time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC))
	const (
		at    = "2027-01-02T11:00:00Z "
		from  = "From: a@example.net\n"
		parts = from + "Content-Type: multipart/mixed; boundary=b\n\n--b\n\n"
		pdf   = "\n--b\nContent-Type: application/pdf\n\n%PDF-1.4\n--b--"
		hop   = "\n--b\nContent-Type: message/feedback-report\n\nFeedback-Type: abuse\n\n--b\nContent-Type: message/rfc822\n\n" +
			"Received: from mx.example.net ([%s]) by store.example.net; Sat, 2 Jan 2027 11:00:00 +0000\n\nBuy.\n--b--"
		junk = "Subject: Fwd: Hello\n" + parts + "Please stop this junk\n--b\nContent-Type: message/rfc822\n\n" +
			"Received: from x ([192.0.2.2]) by mx.example.net; Sat, 2 Jan 2027 11:00:00 +0000\n\n"
		victim  = "unclear: our address appears as the destination"
		noField = "unclear: it names none of our addresses"
		vague   = "unclear: it names no time or no zone"
	)
	for _, c := range []struct{ text, want string }{
		{at + "IP 192.0.2.1.4011 > 198.51.100.9.27015: UDP", "vm-1 port 27015"},
		{at + "IP 198.51.100.9.4011 > 192.0.2.1.27015: UDP", victim},
		{at + "SRC=198.51.100.9 DST=192.0.2.1", victim},
		{at + "198.51.100.9 4011 192.0.2.1 22", victim},
		{"There is a DDoS on 192.0.2.1", victim},
		{"My server 192.0.2.1 is slow", victim},
		{"Your server 192.0.2.1 is under attack", victim},
		{"198.51.100.9 attacked your server 192.0.2.1", victim},
		{"Please set the reverse name of 192.0.2.1", "unclear: it names neither a time nor"},
		{"src_ip,dst_ip\n198.51.100.9,192.0.2.1", victim},
		{at + "we list 192.0.2.0/27", "unclear: it names the range 192.0.2.0/27"},
		{at + "we list 192.0.2.1 - 192.0.2.30", "unclear: it names the range 192.0.2.0/27"},
		{at + "you host shop.example, says 198.51.100.53", noField},
		{parts + fmt.Sprintf(hop, "198.51.100.9"), noField},
		{parts + fmt.Sprintf(hop, "192.0.2.1"), "unclear: our address appears only in an enclosed mail"},
		{parts + "Mail from 192.0.2.1" + fmt.Sprintf(hop, "198.51.100.9"), "vm-1"},
		{"Source IP: 198.51.100.9", "not_ours"},
		{"Source IP: 198.51.100.9\nSeen: 192.0.2.1", "unclear: it mentions our address"},
		{parts + "Source IP: 198.51.100.9" + pdf, "unclear: a part of it could not be read"},
		{parts + "ip,dst_port\n192.0.2.2,23\n198.51.100.9,1\n192.0.2.1,22\n192.0.2.2,23" + pdf, "vm-2 port 23; vm-1 port 22; unclear: a part"},
		{junk + at + "sshd: from 192.0.2.1", "unclear: the forwarded mail came from our address 192.0.2.2"},
		{junk + "Source IP: 198.51.100.9", "unclear: the forwarded mail"},
		{strings.Replace(junk, "junk", "spam", 1) + "CSAM", "unclear: the mail that it complains about"},
		{"From: postmaster@example.net\nSubject: Spam from 192.0.2.1 to undeliverable addresses\n\nSource IP: 192.0.2.1", "vm-1"},
		{from + "Subject: Auto: phishing at 192.0.2.1\n\nRemove it.", "vm-1"},
		{"time,attacker,ip\n" + at + ",192.0.2.1,198.51.100.9", "unclear: other columns"},
		{"time,attacker_ip,src_ip\n" + at + ",198.51.100.9,192.0.2.1", "unclear: another address"},
		{"time,remote_ip,ip\n" + at + ",198.51.100.9,192.0.2.1", "unclear: another address"},
		{"ip,peer\n192.0.2.1,4711", "vm-1"},
		{"ip,url\n192.0.2.1,http://192.0.2.2/", "vm-1 port 0; unclear: other columns"},
		{parts + "A message received by 192.0.2.1" + fmt.Sprintf(hop, "198.51.100.9"), victim},
		{parts + "This is 192.0.2.1" + fmt.Sprintf(hop, "198.51.100.9"), "unclear: another address"},
		{"192.0.2.1 is down since " + at + "because of a DDoS", victim},
		{"spam from 192.0.2.1", "vm-1"},
		{"spam from 192.0.2.3", vague},
		{"spam from 192.0.2.1 on 03/04/2026", vague},
		{"spam from 192.0.2.1 on March 4", vague},
		{from + "Date: 1 Nov 2026 10:00 +0000\n\nspam from 192.0.2.1", vague},
		{"2027-01-02 19:00 CST 192.0.2.1", "vm-1"},
		{"2027-01-02 19:00 CST 192.0.2.3", vague},
		{"2027-01-09 19:00 192.0.2.1", "unclear: its time is in the future"},
		{from + "Subject: Out of office\n\nBack on Monday.\n> spam from 192.0.2.1", "dismissed"},
		{"From: MAILER-DAEMON@example.net\nSubject: Undelivered mail\n\n192.0.2.1 said no", "dismissed"},
		{from + "Return-Path: <>\nAuto-Submitted: auto-replied\nSubject: Re: abuse\n\n" + at + "sshd: from 192.0.2.1", "vm-1"},
	} {
		read, err := parse.Read([]byte(c.text), r.now)
		if err != nil {
			t.Fatal(err)
		}
		var results []string
		for _, one := range r.readingsOf(&read) {
			if one.finding == nil {
				f, _ := r.holder(one.claim, clockError)
				one.finding = &f
			}
			if f := one.finding; f.Result == "" {
				results = append(results, fmt.Sprint(f.VM, " port ", one.claim.port))
			} else {
				results = append(results, f.Result+": "+f.Why)
			}
		}
		if got := strings.Join(results, "; "); !strings.HasPrefix(got, c.want) {
			t.Errorf("%q:\n%s, want\n%s", c.text, got, c.want)
		}
	}
}

func TestTheIndexAgreesWithTheHistory(t *testing.T) {
	fleet := apitest.New(t)
	addresses := []netip.Prefix{netip.MustParsePrefix("192.0.2.7/32"), netip.MustParsePrefix("2001:db8::/64")}
	fleet.Apply(fsmtest.PutObject(tenancy.Object, "1", []tenancy.Change{{VM: "a", Addresses: addresses}}, 0))
	r := &registry{view: fsm.NewStore().View(), history: new(tenancy.Reader).Read(fleet.View())}
	for written := range strings.FieldsSeq("192.0.2.7/32 192.0.2.0/24 192.0.2.8/29 2001:db8::7/128 2001::/16 2001:db9::/64") {
		p := netip.MustParsePrefix(written)
		if r.addresses().overlaps(p) != (len(r.history.Had(p)) > 0) || len(r.periods(p.Addr())) != len(r.history.Had(single(p.Addr()))) {
			t.Errorf("they differ for %s", p)
		}
	}
}

func TestOnlyStaffAssignAReportFromBeforeTheHistory(t *testing.T) {
	fleet, now := apitest.New(t), time.Now()
	address := netip.MustParseAddr("192.0.2.7")
	fleet.RunVM("a", "a", "n1", address.String())
	first := tenancy.Change{VM: "a", At: now.Add(-time.Hour), Earlier: true, Addresses: []netip.Prefix{single(address)}}
	fleet.Apply(fsmtest.PutObject(tenancy.Object, "1", []tenancy.Change{first}, 0))
	r := &registry{view: fleet.View(), history: new(tenancy.Reader).Read(fleet.View()), now: now}
	before := claim{address: address, first: now.Add(-2 * time.Hour), last: now.Add(-2 * time.Hour)}
	if f, _ := r.holder(before, clockError); f.Result != record.Unclear || !strings.Contains(f.Why, "does not reach back") {
		t.Errorf("the time of a reporter: %+v", f)
	}
	if f, _ := r.holder(before, 0); f.Result != "" || f.VM != "a" {
		t.Errorf("the time that staff have named: %+v", f)
	}
}
