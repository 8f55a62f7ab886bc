package sense

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// scene has a node with one VM that is known as quiet, and the API.
type scene struct {
	*watched
	t   *testing.T
	api http.Handler
}

func newScene(t *testing.T) *scene {
	t.Helper()
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	fleet.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "alice"})
	server, err := httpapi.New(api.Options{Backend: fleet, Version: "test", Routes: routes()})
	if err != nil {
		t.Fatal(err)
	}
	s := &scene{watched: watch(fleet, "n1", time.Unix(1_700_000_000, 0)), t: t, api: server.Handler()}
	s.guests["vm-1"] = []string{"tap0"}
	s.detector.habits["vm-1"] = &detect.Habit{Steps: detect.LearnSteps}
	s.send(3, nil)
	return s
}

// request sends "METHOD PATH [BODY]" with a token, checks the status, and returns the response.
func (s *scene) request(token, request string, status int) string {
	s.t.Helper()
	words := strings.SplitN(request+" ", " ", 3)
	r := httptest.NewRequest(words[0], words[1], strings.NewReader(words[2]))
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()[token])
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	s.api.ServeHTTP(w, r)
	if w.Code != status {
		s.t.Fatalf("%s: %d, want %d: %s", request, w.Code, status, w.Body)
	}
	return w.Body.String()
}

// byDestination is what a VM sends in a second.
type byDestination map[string]count.Direction

const ownServer, stranger = "198.51.100.25", "203.0.113.9"

// send counts each destination's traffic at the spot at which the kernel would.
func (s *scene) send(seconds int, traffic byDestination) {
	for range seconds {
		before := s.layout // a new split counts only from the end of this step
		s.layout = layoutOf(s.sampler.guests()).split(s.detector.splitRemotes())
		before = cmp.Or(before, s.layout)
		for key := range s.layout.spots {
			s.counts[key] = reading{whole: true, Counts: s.counts[key].Counts}
		}
		for address, each := range traffic {
			at := "tap0"
			for key, spot := range before.spots {
				if spot.Remote.Contains(netip.MustParseAddr(address)) && spot.Remote.Bits() > before.spots[at].Remote.Bits() {
					at = key
				}
			}
			s.counts[at] = reading{whole: true, Counts: count.Counts{Out: detect.Plus(s.counts[at].Out, each)}}
		}
		s.end = s.end.Add(step)
		s.note(s.end, true, s.read())
		if err := s.detector.write(s.t.Context()); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *scene) latest() Listed { return newestFirst(s.fleet.View(), "")[0] }

func (s *scene) wantOpen(when, kinds string) {
	s.t.Helper()
	var got []string
	for _, i := range newestFirst(s.fleet.View(), "") {
		if i.Ended == nil {
			got = append(got, i.Kind)
		}
	}
	if strings.Join(got, " ") != kinds {
		s.t.Fatalf("%s: the open incidents are %q, want %q", when, got, kinds)
	}
}

func syslog(lines uint64) count.Direction {
	return count.Direction{Packets: lines, UDP: lines, Bytes: 150 * lines}
}

func submissions(n uint64) count.Direction {
	return count.Direction{Packets: 9 * n, TCPNew: n, MailNew: n}
}

func TestASetThresholdIsTheOnlyOne(t *testing.T) {
	for _, id := range []string{"fleet", "vm-1", "account:alice", "prefix:192.0.2.0%2F24"} {
		s, logs := newScene(t), byDestination{ownServer: syslog(8_000)}
		s.send(5, logs)
		s.wantOpen("by default", "udp_flood_out")
		s.request("root", "PUT /v1/ceilings/"+id+` {"udp_flood_out":7000}`, http.StatusOK)
		s.send(1, logs)
		if i := s.latest(); i.Ended != nil || i.Ceiling != 7_000 {
			t.Errorf("%s, with a threshold below the traffic: %+v", id, i)
		}
		s.request("root", "PUT /v1/ceilings/"+id+` {"udp_flood_out":1000000}`, http.StatusOK)
		s.send(1, logs)
		if i := s.latest(); i.Ended == nil || !i.BelowThreshold {
			t.Errorf("%s, with a threshold above the traffic: %+v", id, i)
		}
		s.send(300, logs)
		s.wantOpen("five minutes later", "")
		sudden := s.request("root", "GET /v1/ceilings?vm=web&sudden=true", http.StatusOK)
		if strings.Contains(sudden, "udp_flood_out") || !strings.Contains(sudden, "icmp_flood_out") {
			t.Errorf("%s: the limits for sudden changes are %s", id, sudden)
		}
		s.request("root", "DELETE /v1/ceilings/"+id+"/udp_flood_out", http.StatusNoContent)
		s.request("root", "DELETE /v1/ceilings/"+id+"/udp_flood_out", http.StatusNotFound)
		s.send(5, logs)
		s.wantOpen("with the default again", "udp_flood_out")
	}
}

func TestMailThatABlockOnAllVMsDrops(t *testing.T) {
	closed := fsm.AddBlock{Target: fsm.Target{AllVMs: true},
		Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}}
	// A queue for 250 servers, each of which is tried twice.
	queue := count.Direction{Packets: 500, TCPNew: 500, Unanswered: 500, Targets: 250, MailNew: 250, SMTPNew: 250}
	s := newScene(t)
	s.fleet.Apply(closed)
	s.send(120, byDestination{stranger: queue, ownServer: submissions(1)})
	s.wantOpen("port 25 is closed", "")
	s.send(30, byDestination{stranger: queue, ownServer: submissions(5)})
	s.wantOpen("spam through port 587", "mail")
	s.send(125, byDestination{stranger: queue})
	s.wantOpen("only the dropped attempts go on", "")
	s.fleet.Apply(fsm.GrantExemption{Subject: fsm.Target{Account: "alice"}, From: fsm.Cause{On: closed.Target, Ports: closed.Ports}})
	s.send(2, byDestination{stranger: shrink(queue, 2)})
	s.wantOpen("the block spares the VM", "mail")
}

func TestABurstIsNotSustained(t *testing.T) {
	for kind, each := range map[string]count.Direction{
		"scan":     {Packets: 250, TCPNew: 250, Unanswered: 250, Targets: 250},
		"guessing": {Packets: 4_800, TCPNew: 400, LoginNew: 400, Targets: 400},
		"mail":     submissions(150),
	} {
		s := newScene(t)
		s.fleet.Apply(shared.Policies.Put("p", shared.Policy{MinDuration: "30s"}, nil))
		s.send(1, byDestination{stranger: each})
		s.wantOpen("a burst", kind)
		s.send(130, byDestination{ownServer: {Packets: 20, TCPNew: 2, LoginNew: 1, MailNew: 1}})
		if i := s.latest(); i.Ended == nil || i.Sustained != 1 {
			t.Errorf("a burst: %+v", i)
		}
		s.send(31, byDestination{stranger: each})
		if i := s.latest(); i.Sustained != 30 {
			t.Errorf("after 30 s: %+v", i)
		}
	}
}

func TestAnIgnoredDestination(t *testing.T) {
	s := newScene(t)
	const put = "PUT " + ignoredPath + "/"
	for _, bad := range []string{`relay {"kinds":["mail"]}`, `10.0.0.0%2F8 {"kinds":["mail"]}`, ownServer + ` {"kinds":["syn_flood"]}`} {
		s.request("root", put+bad, http.StatusUnprocessableEntity)
	}
	s.request("root", put+ownServer+` {"kinds":["mail"]}`, http.StatusOK)
	s.send(3, nil)
	s.send(120, byDestination{ownServer: submissions(50), stranger: submissions(1)})
	s.wantOpen("a newsletter through the relay", "")
	if top := s.Top(t.Context(), topQuery{Order: "mail", Most: 1}); *top.Guests[0].Mail != 51*60 {
		t.Errorf("the VM's traffic shows %d connections", *top.Guests[0].Mail)
	}
	s.send(60, byDestination{ownServer: submissions(50), stranger: submissions(2)})
	s.wantOpen("spam beside it", "mail")
	s.send(125, byDestination{ownServer: syslog(20_000)})
	s.wantOpen("a flood at the relay", "udp_flood_out")
	s.request("root", "DELETE "+ignoredPath+"/"+ownServer, http.StatusNoContent)
	s.send(70, byDestination{ownServer: submissions(50)})
	s.wantOpen("no longer ignored", "mail")
}

func TestAnIgnoredDestinationKeepsItsNote(t *testing.T) {
	s := newScene(t)
	for _, step := range []struct{ body, note string }{
		{`{"kinds":["mail"],"note":"relay"}`, "relay"},
		{`{"kinds":["udp_flood_out"]}`, "relay"},
		{`{"kinds":["mail","udp_flood_out"],"note":"syslog"}`, "syslog"},
	} {
		s.request("root", "PUT "+ignoredPath+"/"+ownServer+" "+step.body, http.StatusOK)
		if got := s.request("root", "GET "+ignoredPath, http.StatusOK); !strings.Contains(got, step.note) {
			t.Errorf("after %s, the note %q is missing: %s", step.body, step.note, got)
		}
	}
}

func TestDailyJobsOutlastRestartsButNotSalesOrAbuse(t *testing.T) {
	for _, c := range []struct {
		then fsm.Op
		want string
	}{
		{fsm.DeclareVM{ID: "vm-1", Name: "logs", Owner: "alice"}, ""},
		{fsm.DeclareVM{ID: "vm-1", Owner: "bob"}, "udp_flood_out"},
		{fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 9_000}}, Reason: fsm.ReasonAbuse}, "udp_flood_out"},
	} {
		s, job := newScene(t), byDestination{ownServer: syslog(8_000)}
		for range 3 {
			s.send(60, job)
			s.wantOpen("while it is learned", "udp_flood_out")
			s.end = s.end.Add(24*time.Hour - time.Minute)
			s.send(5, nil)
			data, err := json.Marshal(usualOf{At: s.end, VMs: s.detector.usual()})
			var saved usualOf
			if err != nil || json.Unmarshal(data, &saved) != nil {
				t.Fatalf("%s: %v", data, err)
			}
			clear(s.detector.habits)
			s.detector.learn(&saved, s.end)
		}
		s.fleet.Apply(c.then)
		s.send(60, job)
		s.wantOpen("the fourth night", c.want)
	}
}
