package test

import (
	"errors"
	"net/http"
	"os"
	"testing"

	"github.com/palisade/palisade/feature/sense"
)

// TestSlowDrillUnderAttack runs the commands of docs/guides/under-attack.md while a guest is flooded.
func TestSlowDrillUnderAttack(t *testing.T) {
	t.Parallel()
	d := newDrill(t)
	page, err := os.ReadFile("../docs/guides/under-attack.md")
	if err != nil {
		t.Fatal(err)
	}
	d.floods(t, "guest1", "guest3")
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
	d.follow(string(page))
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
}
