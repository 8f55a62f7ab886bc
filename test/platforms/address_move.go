package platforms

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// AddressMove is a public address that the platform takes from the target and gives to the bystander.
type AddressMove struct {
	Address netip.Addr         // in the family of the first outside address. The target answers pings to it
	Do      func(t *testing.T) // afterwards the bystander answers them
	// Clearance is how far the reports' times must be from the move. If it is zero, a person assigns the reports, which saves the minute
	// that Palisade allows for a stranger's clock.
	Clearance time.Duration
}

// RunAddressMove blocks the target, and moves the address. Look-ups, abuse reports and blocks must each reach the VM that held it at the
// time. It ignores p.Operations, and leaves neither VM blocked.
func RunAddressMove(t *testing.T, p Platform, m AddressMove) {
	t.Helper()
	s := &suite{Platform: p}
	before := s.awaitHolder(t, p.Target, m)
	time.Sleep(m.Clearance)
	s.setBlocked(t, p.Target, true)
	m.Do(t)
	guests := map[Role]netip.Addr{Target: p.Target.Addresses[0], Bystander: m.Address}
	s.pingers = []*pinger{startPinger(t, p.Outside.Netns, p.Outside.Addresses[0], guests)}
	s.awaitTraffic(t, Bystander)
	after := s.awaitHolder(t, p.Bystander, m)
	s.awaitVerdict(t, p.Bystander, "online", "")
	s.awaitVerdict(t, p.Target, "cut_off", "")
	for guest, at := range map[*Guest]time.Time{p.Target: before, p.Bystander: after} {
		if err := s.checkHolder(t, guest, m.Address, at); err != nil {
			t.Error(err)
		}
		s.checkReport(t, guest, m, at)
	}
	s.setBlocked(t, p.Target, false)

	s.setBlocked(t, p.Bystander, true)
	sent := s.pingers[0].traffic(Bystander).sent
	eventually(t, "the outside pings the address", func() error {
		if now := s.pingers[0].traffic(Bystander).sent; now < sent+4*sample {
			return fmt.Errorf("%d times", now-sent)
		}
		return nil
	})
	if last := s.pingers[0].traffic(Bystander).replies.last; last > sent {
		t.Errorf("the new holder was blocked at ping %d, and has answered ping %d", sent, last)
	}
	s.setBlocked(t, p.Bystander, false)
	s.awaitTraffic(t, Bystander)
}

func (s *suite) setBlocked(t *testing.T, g *Guest, blocked bool) {
	t.Helper()
	target := client.Target{VM: g.ID}
	if blocked {
		if written, err := s.API.AddBlock(t.Context(), client.BlockRequest{Target: target, Reason: reason}, inForce()); !written.Confirmed {
			t.Fatalf("the block of %s is not in force: %v", g.ID, err)
		}
	} else if _, confirmed, err := s.API.LiftReason(t.Context(), target, reason, inForce()); !confirmed {
		t.Fatalf("the block of %s is not lifted: %v", g.ID, err)
	}
}

// awaitHolder returns a time at which a guest has held the address for the clearance.
func (s *suite) awaitHolder(t *testing.T, g *Guest, m AddressMove) time.Time {
	t.Helper()
	eventually(t, g.ID+" holds the address", func() error { return s.checkHolder(t, g, m.Address, time.Now()) })
	time.Sleep(m.Clearance)
	return time.Now()
}

func (s *suite) checkHolder(t *testing.T, g *Guest, address netip.Addr, at time.Time) error {
	t.Helper()
	var holders struct{ Items []wire.Tenancy }
	query := url.Values{"address": {address.String()}, "at": {at.UTC().Format(time.RFC3339Nano)}}
	if err := s.API.Get(t.Context(), "/v1/owners", query, &holders); err != nil {
		return err
	}
	if len(holders.Items) != 1 || holders.Items[0].VM != g.ID && holders.Items[0].Name != g.ID {
		return fmt.Errorf("at %s, %s had %+v, want only %s", at, address, holders.Items, g.ID)
	}
	return nil
}

func (s *suite) checkReport(t *testing.T, g *Guest, m AddressMove, at time.Time) {
	t.Helper()
	var taken struct {
		Report struct{ ID, VM, Name, Case, Why string }
	}
	r := &taken.Report
	line := fmt.Sprintf("%s sshd[1]: Failed password for root from %s\n", at.UTC().Format(time.RFC3339Nano), m.Address)
	err := s.API.Upload(t.Context(), "/v1/reports", strings.NewReader(line), &taken)
	if err == nil && m.Clearance == 0 {
		body := map[string]any{"address": m.Address, "at": at}
		err = s.API.Send(t.Context(), http.MethodPost, "/v1/reports/"+r.ID+"/assign", body, client.Write{}, r)
	}
	if err != nil || r.Case == "" || r.VM != g.ID && r.Name != g.ID {
		t.Errorf("a report about the time of %s: %+v, %v", g.ID, r, err)
	}
}
