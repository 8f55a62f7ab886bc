package health

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/linux/cores"
)

// machine simulates the readings of a node with two cores.
type machine struct {
	*sampler
	now  reading
	wide []cores.Time
}

func newMachine() *machine {
	return &machine{sampler: newSampler(), now: reading{at: time.Unix(1_700_000_000, 0)}, wide: []cores.Time{{Core: 0}, {Core: 1}}}
}

// pass simulates a step in which each core is busy for a percentage of the time.
func (m *machine) pass(busy ...uint64) {
	m.now.at = m.now.at.Add(step)
	for i, b := range busy {
		m.wide[i].Busy += b
		m.wide[i].Passed += 100
	}
	r := m.now
	r.cores = append([]cores.Time{}, m.wide...)
	m.add(&r)
}

func curveOf(t *testing.T, c []*float32) string {
	t.Helper()
	b, err := json.Marshal(c)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestTheLoadOfEachCore(t *testing.T) {
	m := newMachine()
	if got := m.Answer(t.Context(), question{}); got != nil {
		t.Errorf("before the first reading: %+v", got)
	}
	m.pass(0, 0)
	if got := m.Answer(t.Context(), question{}); got == nil || got.CPU != nil {
		t.Errorf("a single reading tells a load: %+v", got)
	}
	m.pass(100, 0)
	m.pass(50, 10)
	m.now.at = m.now.at.Add(step) // this step was missed
	m.pass(40, 20)
	m.pass(30, 30)
	got := m.Answer(t.Context(), question{Cores: true}).CPU
	if got.Busy != 35 || got.Imbalance != 20 || len(got.Cores) != 2 || got.Cores[0].Busy != 55 || got.Cores[1].Busy != 15 {
		t.Errorf("%+v", got)
	}
	if c := curveOf(t, got.Curve) + curveOf(t, got.Cores[0].Curve); c != "[50,30,null,null,30][100,50,null,null,30]" {
		t.Errorf("the curves are %s", c)
	}
	if short := m.Answer(t.Context(), question{}).CPU; short.Cores != nil || len(short.Curve) != 5 {
		t.Errorf("without cores: %+v", short)
	}
	for range 2 * curveSteps {
		m.pass(100, 100)
	}
	if got := m.Answer(t.Context(), question{}).CPU; len(got.Curve) != curveSteps || got.Busy != 100 {
		t.Errorf("%d steps are kept, %g %% busy", len(got.Curve), got.Busy)
	}
}

// TestCountersThatBeginAnew checks that a NIC whose driver was loaded again has no rates for a minute, and that counters of 32 bits may
// wrap.
func TestCountersThatBeginAnew(t *testing.T) {
	at := time.Unix(1_700_000_000, 0)
	earlier := &reading{at: at, nics: map[string]nicCounters{"eth0": {packets: 1000, dropped: 10}, "eth1": {packets: 1000}},
		backlogs: []cores.Backlog{{Processed: 1<<32 - 1}}}
	later := &reading{at: at.Add(10 * time.Second), nics: map[string]nicCounters{"eth0": {packets: 5}, "eth1": {packets: 1980, dropped: 20},
		"eth2": {packets: 9}}, backlogs: []cores.Backlog{{Processed: 99}}}
	f := between(earlier, later)
	if len(f.NICs) != 1 || f.NICs[0] != (NetworkCard{Name: "eth1", Packets: 98, Dropped: 2, Lost: 2}) {
		t.Errorf("%+v", f.NICs)
	}
	if f.Backlog == nil || f.Backlog.Packets != 10 {
		t.Errorf("%+v", f.Backlog)
	}
}

// TestTheHealthOfTheFleet checks that the route asks all nodes, or only the given one, which then also returns the load of each core.
func TestTheHealthOfTheFleet(t *testing.T) {
	f := apitest.New(t, "n2", "n3")
	for _, id := range []string{"n1", "n2"} {
		m := newMachine()
		m.pass(0, 0)
		m.pass(60, 20)
		topic, answer := askHealth.By(m.Answer)
		f.Peers[id].Answers = map[string]fsm.Answerer{topic: answer}
	}
	f.Peers["n3"].Fails = errors.New("no")
	s, err := httpapi.New(api.Options{Backend: f, Routes: New().New(feature.Node{Log: slog.New(slog.DiscardHandler)}).Routes})
	if err != nil {
		t.Fatal(err)
	}
	get := func(query, token string, code int) (out Health) {
		t.Helper()
		req := httptest.NewRequest(http.MethodGet, "/v1/health"+query, nil)
		req.Header.Set("Authorization", "Bearer "+apitest.Tokens()[token])
		res := httptest.NewRecorder()
		s.Handler().ServeHTTP(res, req)
		if res.Code != code {
			t.Errorf("%s as %s: %d, want %d: %s", query, token, res.Code, code, res.Body)
		}
		if code == http.StatusOK {
			if err := json.Unmarshal(res.Body.Bytes(), &out); err != nil {
				t.Fatal(err)
			}
		}
		return out
	}
	all := get("", "look", 200)
	if n := all.Nodes[0]; n.Disks == nil || n.NICs == nil || n.Services == nil || n.Unknown == nil {
		t.Errorf("lists are null: %+v", n)
	}
	if len(all.Nodes) != 2 || all.Nodes[0].CPU.Busy != 40 || all.Nodes[0].CPU.Cores != nil || len(all.Silent) != 1 ||
		all.Silent[0].Node != "n3" {
		t.Errorf("%+v", all)
	}
	if day := get("?since=24h", "look", 200); day.Step != 300 || len(day.Nodes) != 2 {
		t.Errorf("a day: %+v", day)
	}
	get("?since=25h", "look", 422)
	if one := get("?node=n2", "look", 200); len(one.Nodes) != 1 || one.Nodes[0].Node != "n2" || len(one.Nodes[0].CPU.Cores) != 2 {
		t.Errorf("%+v", one)
	}
	get("?node=none", "look", 404)
	get("", "prom", 403)
}

func TestServices(t *testing.T) {
	for _, c := range []struct {
		unit  unit
		named string // expected state if the config file names the service
		usual string
	}{
		{unit{load: "loaded", active: "active"}, "active", "active"},
		{unit{load: "loaded", active: "failed", file: "disabled"}, "failed, down", "failed, down"},
		{unit{load: "loaded", active: "activating"}, "activating, down", "activating, down"},
		{unit{load: "loaded", active: "inactive", socket: "active"}, "listening", "listening"},
		{unit{load: "loaded", active: "inactive", socket: "inactive", file: "enabled"}, "inactive, down", "inactive, down"},
		{unit{load: "loaded", active: "inactive", socket: "inactive", file: "disabled"}, "inactive, down", "not used"},
		{unit{load: "not-found", active: "inactive"}, "not-found, down", "not used"},
		{unit{load: "masked", active: "inactive"}, "masked, down", "not used"},
	} {
		for named, want := range map[bool]string{true: c.named, false: c.usual} {
			s, used := c.unit.judge(named)
			got := s.State
			if s.Down {
				got += ", down"
			}
			if !used {
				got = "not used"
			}
			if got != want {
				t.Errorf("%+v, named: %v: %s, want %s", c.unit, named, got, want)
			}
		}
	}
	m := newMachine()
	m.pass(0, 0)
	m.setServices([]Service{{Name: "libvirtd", State: "failed", Down: true}, {Name: "virtlogd", State: "active"}}, nil)
	if v, text := serviceDown(m.Now()); v != 1 || !strings.Contains(text, "libvirtd is failed") {
		t.Errorf("%g: %s", v, text)
	}
}
