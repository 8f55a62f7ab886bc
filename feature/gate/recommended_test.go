package gate

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/fleetconfig"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// recommendedBlock returns the kind of block with which the recommended policies begin for a kind of attack.
func recommendedBlock(t *testing.T, attack string) fsm.Kind {
	t.Helper()
	file, err := fleetconfig.Read("recommended", strings.NewReader(fleetconfig.Recommended))
	if err != nil {
		t.Fatal(err)
	}
	var policies map[string]struct {
		On    []string `json:"on"`
		Steps []struct {
			Kind fsm.Kind `json:"kind"`
		} `json:"steps"`
	}
	if err := json.Unmarshal(file.Sections["policies"], &policies); err != nil {
		t.Fatal(err)
	}
	for _, p := range policies {
		if slices.Contains(p.On, attack) {
			return p.Steps[0].Kind
		}
	}
	t.Fatalf("no policy is recommended for %s", attack)
	return ""
}

// TestTheRecommendedResponseKeepsAVictimWorking sends each kind of flood. The victim must resolve names and serve a known client, while
// little of the flood reaches it. The reflection comes from the address and port of the victim's own resolver.
func TestTheRecommendedResponseKeepsAVictimWorking(t *testing.T) {
	for _, kind := range incident.Kinds() {
		if kind.FromVM || incident.IsQuota(kind.ID) || kind.ID == incident.Spread {
			continue
		}
		t.Run(kind.ID, func(t *testing.T) {
			t.Parallel()
			b := newBed(t)
			victim, client := b.Blocked, b.Innocent
			victim.Echoes(t, 443)
			b.Outside.StartDNS(t)
			reached := victim.CountForged(t)
			defer b.Outside.FloodAs(t, kind.ID, victim.V4)()
			wait.Until(t, "the flood reaches the victim", func() bool { return reached() > 0 })
			b.apply(fsmtest.PutObject(incident.Object, "i1", incident.Incident{VM: "vm-1", Kind: kind.ID}, 0))
			b.reconcile()
			old := client.Connects(t, victim.V4, 443)
			testnet.Transfers(t, "before the response", old)

			b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: recommendedBlock(t, kind.ID)}})
			b.reconcile()
			began, before := time.Now(), reached()
			wait.Until(t, "the flood is dropped", func() bool {
				d, err := b.Discarded(t.Context(), "vm-1")
				return err == nil && len(d) == 1 && d[0].Packets > 1500
			})
			victim.Resolves(t, b.Outside)
			testnet.Transfers(t, "a known client", old, client.Connects(t, victim.V4, 443))
			// Strangers, returning senders and retries each have a limit of about the gate's rate, with a burst of one second.
			passed, seconds := reached()-before, time.Since(began).Seconds()
			if allowed := 4 * fsm.DefaultGateRate * (seconds + 1); float64(passed) > allowed {
				t.Errorf("%d packets of the flood reached the victim in %.1f s, want at most %.0f", passed, seconds, allowed)
			}
		})
	}
}
