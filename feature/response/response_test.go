package response

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// fleet has a state with three VMs of the account alice, and the API's routes for policies.
type fleet struct {
	*apitest.Fleet
	t   *testing.T
	api http.Handler
}

func newFleet(t *testing.T) *fleet {
	t.Helper()
	return fleetOf(t, apitest.New(t))
}

func fleetOf(t *testing.T, state *apitest.Fleet) *fleet {
	t.Helper()
	f := &fleet{Fleet: state, t: t}
	for i := range 3 {
		id := fmt.Sprintf("vm-%d", i+1)
		f.RunVM(id, "guest"+id[3:], "n1", "192.0.2."+id[3:])
		f.Apply(fsm.DeclareVM{ID: id, Owner: "alice"})
	}
	s, err := httpapi.New(api.Options{Backend: f.Fleet, Version: "test", Routes: routes(steps)})
	if err != nil {
		t.Fatal(err)
	}
	f.api = s.Handler()
	return f
}

// call sends a request with a token and returns the status. It decodes the answer into out, unless that is nil.
func (f *fleet) call(token, method, path, body string, out any) int {
	f.t.Helper()
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()[token])
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	w := httptest.NewRecorder()
	f.api.ServeHTTP(w, r)
	if data, _ := io.ReadAll(w.Body); out != nil {
		if err := json.Unmarshal(data, out); err != nil {
			f.t.Fatalf("%s %s: %v: %s", method, path, err, data)
		}
	}
	return w.Code
}

func (f *fleet) policy(name, body string) {
	f.t.Helper()
	var p wire.Problem
	if code := f.call("root", http.MethodPut, "/v1/policies/"+name, body, &p); code != http.StatusOK {
		f.t.Fatalf("policy %s: %d %s", name, code, p.Detail)
	}
}

// incident writes an incident that has begun now, or that has ended now.
func (f *fleet) incident(id, vm, kind string, ended bool) {
	f.t.Helper()
	current := incident.Incident{VM: vm, Kind: kind, Began: time.Now()}
	if o, known := f.View().Object(incident.Object, id); known {
		current, _ = fsmtest.ReadObject[incident.Incident](o)
	}
	if current.Ended = nil; ended {
		current.Ended = new(time.Now())
	}
	data, err := json.Marshal(current)
	if err != nil {
		f.t.Fatal(err)
	}
	f.Apply(fsm.PutObject{Kind: incident.Object, ID: id, Data: string(data)})
}

// lead runs the leader's loop until stop is called.
func (f *fleet) lead() (w *worker, stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	w = &worker{node: featuretest.Node(f, feature.Node{Log: slog.New(slog.NewTextHandler(f.t.Output(), nil)),
		Extras: feature.Extras{feature.Responding{Steps: steps}}})}
	done := make(chan error)
	go func() { done <- w.Run(ctx) }()
	return w, func() {
		f.t.Helper()
		cancel()
		if err := <-done; err != nil {
			f.t.Error(err)
		}
	}
}

// blocks describes the blocks on a VM: kind, state, and minutes until they end.
func (f *fleet) blocks(vm string) string {
	f.t.Helper()
	synctest.Wait()
	var out []string
	for i := uint64(1); ; i++ {
		b, known := f.View().Block(fsm.FormatBlockID(i))
		if !known {
			return strings.Join(out, ", ")
		}
		if b.Target.VM == vm {
			out = append(out, fmt.Sprintf("%s %s %.0fm", b.Kind, b.State, time.Until(b.EndsAt).Minutes()))
		}
	}
}

// dropped describes the open filters: the VM, and the senders that are kept away from it.
func (f *fleet) dropped() string {
	synctest.Wait()
	var out []string
	for b := range f.View().Filters() {
		out = append(out, fmt.Sprint(b.Target.ToVM, " ", b.From.Prefixes))
	}
	return strings.Join(out, ", ")
}

func (f *fleet) state(id string) string {
	synctest.Wait()
	return responses(f.View())[id].State
}

func want(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %s, want %s", what, got, want)
	}
}

const spam = `{"on":["mail"],"mode":"act","steps":[{"kind":"ports","ports":["tcp/25"],"direction":"out"},{"kind":"drop","after":"20m"}]}`

// TestAPolicyEscalatesAndEasesOff follows an incident of half an hour, and another one on the same day.
func TestAPolicyEscalatesAndEasesOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.policy("spam", spam)
		_, stop := f.lead()
		defer stop()
		f.incident("i1", "vm-1", "mail", false)
		want(t, "at once", f.blocks("vm-1"), "ports active 10m")
		b, _ := f.View().Block("b1")
		if b.Reason != fsm.ReasonAbuse || b.Actor != "policy:spam" || !strings.HasPrefix(b.Note, "incident i1: mass mailing") {
			t.Errorf("%+v", b)
		}
		time.Sleep(19 * time.Minute)
		want(t, "while it goes on", f.blocks("vm-1"), "ports active 6m")
		time.Sleep(2 * time.Minute)
		want(t, "after 21 minutes", f.blocks("vm-1"), "ports active 9m, drop active 9m")
		time.Sleep(9 * time.Minute)
		f.incident("i1", "vm-1", "mail", true)
		want(t, "it has ended", f.blocks("vm-1"), "ports active 10m, drop active 10m")
		want(t, "it has ended", f.state("i1"), stateOver)

		time.Sleep(time.Hour)
		f.incident("i2", "vm-1", "mail", false)
		if got := f.blocks("vm-1"); !strings.HasSuffix(got, "ports active 20m") {
			t.Errorf("an incident that comes back: %s", got)
		}
		f.Apply(fsm.DeleteObject{Kind: incident.Object, ID: "i1"})
		want(t, "without its incident", f.state("i1"), "")
		want(t, "other VMs", f.blocks("vm-2")+f.blocks("vm-3"), "")
	})
}

// TestAnIncidentThatGoesOnIsAnsweredAgain: the policy acts again if it was missing for a while, or if the incident seemed to have ended.
func TestAnIncidentThatGoesOnIsAnsweredAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.policy("spam", spam)
		_, stop := f.lead()
		defer stop()
		f.incident("i1", "vm-1", "mail", false)
		want(t, "at once", f.state("i1"), stateActing)
		if code := f.call("root", http.MethodDelete, "/v1/policies/spam", "", nil); code != http.StatusNoContent {
			t.Fatal(code)
		}
		want(t, "without its policy", f.state("i1"), stateOver)
		time.Sleep(20 * time.Minute)
		f.policy("spam", spam)
		want(t, "with its policy", f.state("i1"), stateActing)
		f.incident("i1", "vm-1", "mail", true)
		want(t, "it has ended", f.state("i1"), stateOver)
		time.Sleep(time.Hour)
		f.incident("i1", "vm-1", "mail", false)
		want(t, "it goes on", f.state("i1"), stateActing)
		if got := f.blocks("vm-1"); !strings.HasSuffix(got, "ports active 10m") {
			t.Errorf("its blocks are %s", got)
		}
	})
}

// TestPeopleKnowBetter: once a person has lifted a policy's block or changed its end, the policy does nothing more about the incident.
func TestPeopleKnowBetter(t *testing.T) {
	for name, change := range map[string]fsm.Op{
		"lifted":   fsm.LiftBlock{ID: "b1"},
		"extended": fsm.PatchBlock{ID: "b1", EndsAt: new(time.Date(2098, 1, 1, 0, 0, 0, 0, time.UTC))},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.policy("spam", spam)
				_, stop := f.lead()
				defer stop()
				f.incident("i1", "vm-1", "mail", false)
				synctest.Wait()
				f.Apply(change)
				want(t, name, f.state("i1"), stateStopped)
				before := f.View().Index()
				time.Sleep(time.Hour)
				synctest.Wait()
				if got := f.View().Index(); got != before {
					t.Errorf("%d more writes", got-before)
				}
			})
		})
	}
}

// TestADeclineIsNotUndone: a leader that has read the response before the decline must not overwrite it.
func TestADeclineIsNotUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.policy("spam", spam)
		w, stop := f.lead()
		f.incident("i1", "vm-1", "mail", false)
		want(t, "at once", f.state("i1"), stateActing)
		stop()
		stale, _ := f.View().Object(kindResponse.Name(), "i1")
		read := responses(f.View())["i1"]
		if code := f.call("root", http.MethodPost, "/v1/answers/i1/decline", "", nil); code != http.StatusOK {
			t.Fatal(code)
		}
		if _, err := w.write(t.Context(), &situation{id: "i1", stored: stale}, &decision{response: &read}); err == nil {
			t.Error("it was written over the decline")
		}
		want(t, "then", f.state("i1"), stateStopped)
	})
}

// TestAPolicyGoneWildStopsAtItsLimit: beyond max_vms a policy only proposes blocks, until a person accepts them.
func TestAPolicyGoneWildStopsAtItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.policy("wild", `{"mode":"act","max_vms":2,"steps":[{"kind":"drop"}]}`)
		w, stop := f.lead()
		for i := range 3 {
			f.incident(fmt.Sprintf("i%d", i+1), fmt.Sprintf("vm-%d", i+1), "scan", false)
		}
		f.incident("i4", "vm-1", "mail", false)
		want(t, "the third VM", f.blocks("vm-3"), "")
		want(t, "the third VM", f.state("i3"), stateProposed)
		want(t, "another incident of the first VM", f.state("i4"), stateActing)
		if why := w.problem(time.Now()); !strings.Contains(why, "1 incidents") {
			t.Errorf("the problem is %q", why)
		}
		if code := f.call("look", http.MethodPost, "/v1/answers/i3/accept", "", nil); code != http.StatusForbidden {
			t.Errorf("a viewer accepts: %d", code)
		}
		for range 2 { // the second is a retry
			if code := f.call("staff", http.MethodPost, "/v1/answers/i3/accept", "", nil); code != http.StatusOK {
				t.Errorf("accept: %d", code)
			}
			want(t, "accepted", f.blocks("vm-3"), "drop active 10m")
		}
		if code := f.call("staff", http.MethodPost, "/v1/answers/i3/decline", "", nil); code != http.StatusOK {
			t.Errorf("decline: %d", code)
		}
		want(t, "declined later", f.state("i3"), stateStopped)
		var out Answers
		f.call("look", http.MethodGet, "/v1/answers", "", &out)
		if len(out.Items) != 4 || out.Items[1].Incident != "i3" || out.Items[1].By != "token:staff" ||
			out.Items[1].Name != "guest3" || !out.Items[1].GoesOn {
			t.Errorf("%+v", out)
		}
		f.call("look", http.MethodGet, "/v1/answers?vm=guest1", "", &out)
		if len(out.Items) != 2 {
			t.Errorf("answers about guest1: %+v", out)
		}
		f.call("look", http.MethodGet, "/v1/answers?vm=guest1&state=stopped", "", &out)
		if len(out.Items) != 0 {
			t.Errorf("stopped answers about guest1: %+v", out)
		}
		stop()
		if w.problem(time.Now()) != "" {
			t.Error("a node that leads no more still reports the problem")
		}
	})
}

// TestAnswersThatWaitCountToo: a response counts for max_vms while its first step still waits for the packets of the attack, because it
// will block soon.
func TestAnswersThatWaitCountToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.policy("web", `{"mode":"act","max_vms":2,"steps":[{"kind":"sources"},{"kind":"drop"}]}`)
		_, stop := f.lead()
		defer stop()
		for i := range 3 {
			f.incident(fmt.Sprintf("i%d", i+1), fmt.Sprintf("vm-%d", i+1), "flood_in", false)
		}
		want(t, "the third VM", f.state("i3"), stateProposed)
		time.Sleep(time.Minute)
		want(t, "the first VM", f.blocks("vm-1"), "drop active 9m")
		want(t, "the third VM", f.blocks("vm-3"), "")
	})
}

// TestAnAnswerSurvivesItsLeader: the leader may die at any write. The next leader continues without a second block.
func TestAnAnswerSurvivesItsLeader(t *testing.T) {
	for dies := 1; dies <= 3; dies++ {
		for _, after := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.policy("spam", spam)
				f.incident("i1", "vm-1", "mail", false)
				writes := 0
				lost := errors.New("the leader is gone")
				f.Set(func() {
					f.FailWith = func(fsm.Command) error {
						writes++
						if writes == dies && after {
							f.FailAfter = lost
						} else if writes >= dies {
							return lost
						}
						return nil
					}
				})
				_, stop := f.lead()
				time.Sleep(100 * time.Millisecond)
				stop()
				f.Set(func() { f.FailWith, f.FailAfter = nil, nil })
				_, stop = f.lead()
				defer stop()
				time.Sleep(2 * time.Second)
				want(t, fmt.Sprintf("write %d, after %v", dies, after), f.blocks("vm-1"), "ports active 10m")
				if a := responses(f.View())["i1"]; len(a.Blocks) != 1 {
					t.Errorf("write %d, after %v: %+v", dies, after, a)
				}
			})
		}
	}
}

// TestWhatIsProtectedIsNotBlocked: a policy can't block a protected VM, and the preview says so, too.
func TestWhatIsProtectedIsNotBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.Apply(fsm.PutProtected{VM: "vm-1", Note: "the shop"})
		f.policy("spam", spam)
		_, stop := f.lead()
		defer stop()
		f.incident("i1", "vm-1", "mail", false)
		want(t, "a protected VM", f.state("i1")+f.blocks("vm-1"), stateRefused)
		if why := responses(f.View())["i1"].Why; !strings.Contains(why, "the shop") {
			t.Errorf("the reason is %q", why)
		}
		f.incident("i2", "vm-2", "mail", false)
		f.incident("i3", "vm-2", "scan", false)
		time.Sleep(30 * time.Minute)
		f.incident("i2", "vm-2", "mail", true)
		var out PolicyPreview
		if code := f.call("look", http.MethodPost, "/v1/policies/tail/preview", spam, &out); code != http.StatusOK ||
			len(out.Incidents) != 0 || out.Others != 3 {
			t.Errorf("the preview of a policy that applies to no incident, because the policy spam comes first: %d %+v", code, out)
		}
		if code := f.call("look", http.MethodPost, "/v1/policies/spam/preview", spam, &out); code != http.StatusOK {
			t.Fatalf("preview: %d", code)
		}
		if len(out.Incidents) != 2 || out.Others != 1 || out.Incidents[0].Refused == "" || len(out.Incidents[1].Blocks) != 2 ||
			!out.Incidents[1].Blocks[1].Until.Equal(out.Incidents[1].Ended.Add(10*time.Minute)) {
			t.Errorf("%+v", out)
		}
	})
}

// TestPoliciesLeaveToPeopleWhatIsTheirs: a policy does not block a VM that has a protected address or from which somebody administers the
// fleet. If an attack seems to come from an administrator's address outside, the policy does not drop packets from there.
func TestPoliciesLeaveToPeopleWhatIsTheirs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.Apply(fsm.PutProtected{Prefix: netip.MustParsePrefix("192.0.2.1/32"), Note: "our monitoring"})
		f.Apply(fsm.PutProtected{Prefix: netip.MustParsePrefix("192.0.2.0/24"), Note: "all customers live here"})
		const cut = `{"mode":"act","steps":[{"kind":"sources"},{"kind":"drop"}]}`
		f.policy("cut", cut)
		for token, from := range map[string]string{"root": "192.0.2.2", "staff": "203.0.113.1"} {
			if res, err := f.Propose(t.Context(), fsm.Command{Actor: "token:" + token, From: from, Op: fsm.TouchToken{Name: token}}); err != nil ||
				res.Err != nil {
				t.Fatal(err, res.Err)
			}
		}
		_, stop := f.lead()
		defer stop()
		for i, why := range []string{"our monitoring", "token:root administers the fleet from 192.0.2.2", ""} {
			id, vm := fmt.Sprint("i", i+1), fmt.Sprint("vm-", i+1)
			f.Apply(fsm.PutObject{Kind: incident.Object, ID: id,
				Data: fmt.Sprintf(`{"vm":%q,"kind":"flood_in","seen":{"sources":[{"of":"203.0.113.1","percent":90,"proven":true}]}}`, vm)})
			state, blocks := stateRefused, ""
			if why == "" {
				state, blocks = stateActing, "drop active 10m"
			}
			want(t, vm, f.state(id)+" "+f.blocks(vm), state+" "+blocks)
			if a := responses(f.View())[id]; !strings.Contains(a.Why, why) {
				t.Errorf("%s: the reason is %q, want %q", vm, a.Why, why)
			}
		}
		if f.View().CountBlocks() != 1 {
			t.Errorf("there are %d blocks, want only the one on vm-3", f.View().CountBlocks())
		}
		var out PolicyPreview
		if code := f.call("look", http.MethodPost, "/v1/policies/cut/preview", cut, &out); code != http.StatusOK || len(out.Incidents) != 3 ||
			!strings.Contains(out.Incidents[0].Refused, "192.0.2.1 can never be blocked") {
			t.Errorf("preview: %d %+v", code, out)
		}
	})
}

// TestOnlySourcesThatAreNotForgedAreDropped: the sources of an attack are known some seconds after its beginning, so the policy waits for
// them.
func TestOnlySourcesThatAreNotForgedAreDropped(t *testing.T) {
	for _, found := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t)
			f.Apply(fsm.PutProtected{Prefix: netip.MustParsePrefix("203.0.113.4/32"), Note: "a customer's proxy"})
			f.policy("web", `{"mode":"act","steps":[{"kind":"sources"},{"kind":"limit","rate":{"packets_per_second":1000}}]}`)
			_, stop := f.lead()
			defer stop()
			f.incident("i1", "vm-1", "flood_in", false)
			time.Sleep(5 * time.Second)
			want(t, "while nobody knows the sources", f.blocks("vm-1"), "")
			if found {
				f.Apply(fsm.PutObject{Kind: incident.Object, ID: "i1", Data: `{"vm":"vm-1","kind":"flood_in","seen":{"sources":[
					{"of":"203.0.113.1","percent":40,"proven":true},{"of":"203.0.113.2","percent":30},{"of":"203.0.113.4","percent":10,"proven":true},
					{"of":"2001:db8::5","percent":10,"proven":true},{"of":"203.0.113.3","percent":9,"proven":true}]}}`})
			} else {
				time.Sleep(packetsWait)
			}
			want(t, "the next step", f.blocks("vm-1"), "limit active 10m")
			if got := f.dropped(); found && got != "vm-1 [203.0.113.1/32 2001:db8::5/128]" || !found && got != "" {
				t.Errorf("dropped are %q", got)
			}
			if why := responses(f.View())["i1"].Why; strings.HasPrefix(why, "no sources: ") == found {
				t.Errorf("with sources: %v, why: %q", found, why)
			}
			if _, more := f.View().Block("b3"); more {
				t.Error("there are more blocks than steps")
			}
			f.incident("i1", "vm-1", "flood_in", true)
			synctest.Wait()
			for b := range f.View().Filters() {
				if a := responses(f.View())["i1"]; a.State != stateOver || !b.EndsAt.Equal(a.Until) {
					t.Errorf("the block ends at %v, and the response is %+v", b.EndsAt, a)
				}
			}
		})
	}
}

// TestAnUpgradeThatIsNotFinished: a policy can't make a block of a new kind yet, but takes its next step.
func TestAnUpgradeThatIsNotFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.Screen = func(op fsm.Op) (fsm.Op, *fsm.Error, error) {
			if b, ok := op.(fsm.AddBlock); ok && b.Kind == fsm.Gate {
				return nil, &fsm.Error{Code: fsm.CodeUpgrade, Detail: "not yet"}, nil
			}
			return nil, nil, nil
		}
		f.policy("gate", `{"mode":"act","steps":[{"kind":"gate"},{"kind":"limit","rate":{"packets_per_second":1000}}]}`)
		_, stop := f.lead()
		defer stop()
		f.incident("i1", "vm-1", "syn_flood", false)
		want(t, "the blocks", f.blocks("vm-1"), "limit active 10m")
		want(t, "why", responses(f.View())["i1"].Why, "no gate: not yet")
	})
}
