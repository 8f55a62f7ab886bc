package response

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const limitThenDrop = `{"mode":"act","steps":[{"kind":"limit","rate":{"bits_per_second":10000000}},{"kind":"drop","after":"5m"}]}`

func (f *fleet) changeIncident(id string, change func(*incident.Incident)) {
	i, _ := shared.Incidents.Get(f.View(), id)
	change(&i)
	f.Apply(shared.Incidents.Put(id, i, nil))
}

func TestNoEscalationBeyondALimitThatDropsNothing(t *testing.T) {
	for name, then := range map[string]func(f *fleet){
		"it drops packets":     func(f *fleet) { f.Peers["n1"].Packets = map[string]uint64{"b1": 900} },
		"it can't be enforced": func(f *fleet) { f.Peers["n1"].Open = "the NIC bypasses the kernel" },
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t)
			f.policy("floods", limitThenDrop)
			_, stop := f.lead()
			defer stop()
			f.incident("i1", "vm-1", "udp_flood_out", false)
			f.incident("i2", "vm-2", "syn_flood_out", false)
			time.Sleep(31 * time.Minute)
			want(t, "logs that fit into the limit", f.blocks("vm-1"), "limit active 9m")
			want(t, "why", responses(f.View())["i1"].Why, whyLimitIdle)
			want(t, "a SYN flood that fits into it", f.blocks("vm-2"), "limit active 9m, drop active 9m")
			f.Set(func() { f.Peers["n1"].Down = true })
			time.Sleep(time.Minute)
			want(t, "the node is silent", f.blocks("vm-1"), "limit active 8m")
			want(t, "why", responses(f.View())["i1"].Why, whyLimitUnknown)
			f.Set(func() { f.Peers["n1"].Down = false; then(f) })
			time.Sleep(2 * askLimitsEvery)
			want(t, name, f.blocks("vm-1"), "limit active 8m, drop active 8m")
			want(t, "why", responses(f.View())["i1"].Why, "")
		})
	}
}

func TestAPolicyRequiresADuration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		const drop = `{"mode":"act","steps":[{"kind":"drop"}],"min_duration":`
		for _, bad := range []string{drop + `"soon"}`, drop + `"2h"}`, drop + `"1m","on":["report_mail"]}`, `{"min_duration":"1m"}`} {
			if code := f.call("root", http.MethodPut, "/v1/policies/p", bad, nil); code != http.StatusUnprocessableEntity {
				t.Errorf("%s: %d", bad, code)
			}
		}
		f.policy("p", drop+`"1m"}`)
		_, stop := f.lead()
		defer stop()
		f.incident("i1", "vm-1", "guessing", false)
		f.incident("i2", "vm-2", "guessing", false)
		time.Sleep(2 * time.Minute)
		f.changeIncident("i1", func(i *incident.Incident) { i.Sustained = 59 })
		f.changeIncident("i2", func(i *incident.Incident) { i.Sustained = 60 })
		want(t, "a burst", f.blocks("vm-1")+f.state("i1"), "")
		want(t, "lasting abuse", f.blocks("vm-2"), "drop active 10m")
		var would PolicyPreview
		f.call("root", http.MethodPost, "/v1/policies/p/preview", drop+`"1m"}`, &would)
		if all := would.Incidents; len(all[0].Blocks) != 0 || all[1].Blocks[0].From.Sub(all[1].Began) != time.Minute {
			t.Errorf("the preview is %+v", all)
		}
	})
}

func TestARaisedThresholdLiftsTheBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.policy("floods", limitThenDrop)
		_, stop := f.lead()
		defer stop()
		f.incident("i1", "vm-1", "udp_flood_out", false)
		want(t, "at once", f.blocks("vm-1"), "limit active 10m")
		f.changeIncident("i1", func(i *incident.Incident) { i.Ended, i.BelowThreshold = new(time.Now()), true })
		want(t, "then", f.blocks("vm-1"), "limit lifted 10m")
		f.incident("i2", "vm-1", "udp_flood_out", false)
		want(t, "the next incident is not a repeat", f.blocks("vm-1"), "limit lifted 10m, limit active 10m")
	})
}

func TestAnEditKeepsAStepThatTheLimitHasJustified(t *testing.T) {
	limitThen := func(bits, step string) string {
		return floodPolicy(modeAct, `{"kind":"limit","rate":{"bits_per_second":`+bits+`}},`+step)
	}
	const drop, reject = `{"kind":"drop","after":"5m"}`, `{"kind":"reject","after":"5m"}`
	const dropped, limited = "drop by policy:a, limit by policy:a", "limit by policy:a"
	for name, c := range map[string]struct {
		packets      uint64
		before, edit string
		want         string
	}{
		"another rate":      {900, limitThen("10000000", drop), limitThen("20000000", drop), dropped},
		"another last step": {900, limitThen("10000000", drop), limitThen("10000000", reject), limited + ", reject by policy:a"},
		"a longer delay":    {900, limitThen("10000000", drop), limitThen("20000000", `{"kind":"drop","after":"1h"}`), limited},
		"an idle limit":     {0, limitThen("10000000", drop), limitThen("20000000", drop), limited},
		"no limit before":   {0, floodPolicy(modeAct, `{"kind":"drop"}`), limitThen("20000000", drop), limited},
	} {
		duringFlood(t, name, func(t *testing.T, f *fleet) {
			f.Set(func() { f.Peers["n1"].Packets = map[string]uint64{"b1": c.packets} })
			f.policy("a", c.before)
			time.Sleep(6 * time.Minute)
			f.policy("a", c.edit)
			want(t, "at once", f.inForce(), c.want)
			time.Sleep(time.Minute)
			want(t, "later", f.inForce(), c.want)
		})
	}
}
