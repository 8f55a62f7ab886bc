package test

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/feature/sense"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// TestSlowDrillUnderAttack runs the commands of docs/guides/under-attack.md while a guest is flooded.
func TestSlowDrillUnderAttack(t *testing.T) {
	t.Parallel()
	d := newDrill(t)
	page, err := os.ReadFile("../docs/guides/under-attack.md")
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(page), "## Many VMs of one network")
	carpet, after, _ := strings.Cut(rest, "\n## ")
	stop := d.floods(t, "guest1", "guest3")
	var all sense.Incidents
	d.Eventually(t, "the attack is known, with its packets", func() error {
		if err := d.Call(t.Context(), "node-1", http.MethodGet, "/v1/incidents?vm=guest3", nil, &all); err != nil {
			return err
		}
		if len(all.Items) == 0 {
			return errors.New("there is no incident")
		}
		var details sense.Detailed
		if err := d.Call(t.Context(), "node-1", http.MethodGet, "/v1/incidents/"+all.Items[0].ID, nil, &details); err != nil ||
			details.Seen != nil {
			return err
		}
		return errors.New("its packets are not known")
	})
	d.means = map[string]string{"$VM": "guest3", "$INCIDENT": all.Items[0].ID}
	d.follow(before + after)
	d.saw("palisade incident ls", "guest3 .*udp_flood")
	d.saw("palisade response ls", "guest3 .*attacks-on-us +acting")
	d.saw("palisade traffic --order packets_in", "(?s)VM.*\nguest3 ") // the busiest is in the first row
	d.saw("palisade incident export $INCIDENT /root/evidence", "evidence")
	d.saw("palisade block ls --reason attack", "guest3 .*5000|5 kpps|5kpps")
	if _, err := os.Stat(d.home + "/evidence/packets.pcap"); err != nil {
		t.Error(err)
	}
	d.saw("palisade block lift $VM --reason attack", "lifted")
	d.saw("palisade block lift $VM --reason abuse --wait", "(?s)lifted.*lifted") // the block of the mail ports, and the full block
	stop()
	d.carpetBombing(t, carpet)
}

// carpetBombing floods the other five guests, each below its threshold, and runs the guide's commands against that.
func (d *drill) carpetBombing(t *testing.T, guide string) {
	t.Helper()
	d.palisade(t, "incident", "thresholds", "udp_flood=5000", "spread_in=30")
	endpoint := func(name string) *testnet.Endpoint {
		v4, _ := d.Ends(t, name)
		return &testnet.Endpoint{Name: name, NS: testnet.OpenNamespace(t, v4.Netns), V4: v4.Addr}
	}
	var addresses []netip.Addr
	reached := map[string]func() int{}
	for _, name := range []string{"guest1", "guest2", "guest4", "guest5", "guest6"} {
		victim := endpoint(name)
		addresses, reached[name] = append(addresses, victim.V4), victim.CountForged(t)
	}
	outside, server := endpoint(fleet.Outside), endpoint("guest4")
	server.Echoes(t, 443)
	old := outside.Connects(t, server.V4, 443)
	defer outside.FloodEach(t, addresses)()
	var found sense.Detailed
	d.Eventually(t, "the attack is known, with its VMs and sources", func() error {
		var all sense.Incidents
		if err := d.Call(t.Context(), "node-1", http.MethodGet, "/v1/incidents", nil, &all); err != nil {
			return err
		}
		found = sense.Detailed{}
		err := d.Call(t.Context(), "node-1", http.MethodGet, "/v1/incidents/"+all.Items[0].ID, nil, &found)
		return errors.Join(err, errorUnless(found.VMs == len(addresses) && found.Seen != nil, fmt.Sprintf("the newest is %+v", found.Listed)))
	})
	// Each guest is sent 1,000 packets a second.
	eachGets := func(least, most float64) func() error {
		return func() (err error) {
			began, before := time.Now(), map[string]int{}
			for name, count := range reached {
				before[name] = count()
			}
			time.Sleep(time.Second) // to measure a rate takes some time
			for name, count := range reached {
				rate := float64(count()-before[name]) / time.Since(began).Seconds()
				err = errors.Join(err, errorUnless(least <= rate && rate <= most, fmt.Sprintf("%s gets %.0f packets a second", name, rate)))
			}
			return err
		}
	}
	d.Eventually(t, "the flood reaches the guests", eachGets(500, 2000))
	d.means["$INCIDENT"] = found.ID
	d.follow(guide)
	d.saw("palisade incident show $INCIDENT", `(?s)udp_flood.*VMs +5: guest.*from +.*different ones in all`)
	d.Eventually(t, "the gates drop most of the flood", eachGets(0, 200))
	d.Eventually(t, "the incident says so", func() error {
		var now sense.Detailed
		err := d.Call(t.Context(), "node-1", http.MethodGet, "/v1/incidents/"+found.ID, nil, &now)
		e := now.GateEffect
		return errors.Join(err, errorUnless(e != nil && e.State == "holds" && e.Dropped > e.Passed, fmt.Sprintf("the effect is %+v", e)))
	})
	testnet.Transfers(t, "a client behind the gate", old, outside.Connects(t, server.V4, 443))
}
