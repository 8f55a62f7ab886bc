package antispoof

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestGuardedSource(t *testing.T) {
	report := Report{MACs: true, Addresses: true, Packets: 5, Bytes: 500}
	bound := func(m *apitest.Member) {
		topic, answer := askReport.By(func(context.Context, string) *nodeReport { return &nodeReport{Report: report} })
		m.Answers = map[string]fsm.Answerer{topic: answer}
	}
	cases := map[string]struct {
		change func(*apitest.Fleet)
		want   wire.SourceGuard
	}{
		"restricted": {func(f *apitest.Fleet) { bound(f.Peers["n2"]) },
			wire.SourceGuard{Node: "n2", MACs: true, Addresses: true, Dropped: wire.Counters{Packets: 5, Bytes: 500}}},
		"not restricted yet": {func(*apitest.Fleet) {}, wire.SourceGuard{Node: "n2", Why: "its node does not restrict it yet"}},
		"answers of other nodes": {func(f *apitest.Fleet) { bound(f.Peers["n1"]) },
			wire.SourceGuard{Node: "n2", Why: "its node does not restrict it yet"}},
		"node is down": {func(f *apitest.Fleet) { f.Peers["n2"].Down = true },
			wire.SourceGuard{Node: "n2", Why: "its node did not answer: ask n2: dial: connection refused"}},
		"does not run": {func(f *apitest.Fleet) {
			f.Apply(fsm.ObserveVM{ID: "vm-1", Name: "web", Kind: "netns", Node: "n2", Phase: fsm.PhaseStopped, Epoch: 1})
		}, wire.SourceGuard{Why: "it does not run"}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			f := apitest.New(t, "n2")
			f.RunVM("vm-1", "web", "n2", "192.0.2.7")
			f.Apply(fsm.DeclareVM{ID: "vm-1", SourceGuard: fsm.SourceOn})
			c.change(f)
			s, err := httpapi.New(api.Options{Backend: f,
				VMDetails: map[string]*api.VMDetail{"antispoof": New().New(feature.Node{}).VMDetail}})
			if err != nil {
				t.Fatal(err)
			}
			for _, path := range []string{"/v1/vms/vm-1", "/v1/explain?vm=web"} {
				req := httptest.NewRequest(http.MethodGet, path, http.NoBody)
				req.Header.Set("Authorization", "Bearer "+apitest.Tokens()["look"])
				res := httptest.NewRecorder()
				s.Handler().ServeHTTP(res, req)
				var got struct {
					GuardedSource wire.SourceGuard `json:"guarded_source"`
					Details       struct{ Antispoof wire.SourceGuard }
				}
				if err := json.Unmarshal(res.Body.Bytes(), &got); err != nil || got.GuardedSource != c.want || got.Details.Antispoof != c.want {
					t.Errorf("%s: %v %+v, want twice %+v", path, err, got, c.want)
				}
			}
		})
	}
}
