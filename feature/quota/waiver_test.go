package quota

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
)

func TestAHosterCanWaiveOnlyAttacks(t *testing.T) {
	withHoster(t, func(h *hoster) {
		h.create("web", "ann")
		h.setQuota("vm:web", state.QuotaTerms{Bytes: 1e9})
		receive := func(when string, billed, waived size) {
			h.t.Helper()
			h.write(h.nodes[1], func(l *ledger.Ledger, now time.Time) {
				h.count(l, "web", now, nil, map[ledger.Class]uint64{ledger.Unrequested: 1e6, ledger.GotOther: 1e5})
			})
			h.idle()
			var q trafficQuota
			h.must(json.Unmarshal(h.call(http.MethodGet, path+"/vm:web", nil), &q))
			if size(q.Period.Used) != billed || !strings.Contains(q.text(), waived.String()+" in; not part") {
				h.t.Errorf("%s, want %v billed and %v waived:\n%s", when, billed, waived, q.text())
			}
		}
		onlyAttacks := state.TrafficWaiver{Waive: state.WaiveAttacks}
		receive("by default", 1e5, 1e6)
		h.call(http.MethodPut, waiverPath, onlyAttacks)
		receive("without an attack", 12e5, 1e6)
		h.nodes[1].meter.Attacks.Add(usage.AttackSamples(h.now(), time.Second, map[string]usage.Attack{"web": {Datagrams: 1e6}}))
		receive("during an attack", 13e5, 2e6)
		receive("after the attack", 24e5, 2e6)
	})
}
