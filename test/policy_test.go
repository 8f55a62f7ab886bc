package test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/response"
	"github.com/palisade/palisade/feature/sense"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// reaches checks whether packets of a guest reach a TCP port of another one. Nothing listens there, so the other guest refuses the
// connection at once, unless the packets are dropped.
func (l *lab) reaches(t *testing.T, guest, to string, port int, want bool) {
	t.Helper()
	v4, _ := l.Ends(t, to)
	limit := "1" // seconds without an answer
	if want {
		limit = "30" // for a busy machine
	}
	cmd, err := l.Command(t.Context(), guest, "timeout", limit, "bash", "-c", fmt.Sprintf("exec 3<>/dev/tcp/%s/%d", v4.Addr, port))
	if err != nil {
		t.Fatal(err)
	}
	err = cmd.Run()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	const timedOut = 124
	if got := cmd.ProcessState.ExitCode() != timedOut; got != want {
		t.Errorf("%s reaches port %d of %s: %t, want %t", guest, port, to, got, want)
	}
}

// unanswered returns the node's answers, incidents and traffic, to explain why a policy has not blocked.
func (l *lab) unanswered(t *testing.T, node string) error {
	err := errors.New("there is no block")
	for _, path := range []string{"/v1/answers", "/v1/incidents", "/v1/traffic"} {
		var answer any
		failed := l.Call(t.Context(), node, http.MethodGet, path, nil, &answer)
		err = errors.Join(err, fmt.Errorf("%s: %+v", path, answer), failed)
	}
	return err
}

// blockedSpam returns how many mail connections a minute the open incident behind a block has.
func (l *lab) blockedSpam(t *testing.T, node, block string) float64 {
	t.Helper()
	var out sense.BlockedAttempts
	if err := l.Call(t.Context(), node, http.MethodGet, "/v1/blocked-attempts?blocks="+block, nil, &out); err != nil {
		t.Fatal(err)
	}
	for _, a := range out.Items {
		if a.Kind == "mail" && a.Incident != "" {
			return a.Rate
		}
	}
	return 0
}

// TestASpammerLosesItsMailPortsAndNothingElse: a policy answers spam with a block. It must be in force on all nodes, cut off only
// mail, and stay in force when the guest migrates. Marking the incident as expected ends it.
//
//test:smoke detection and response, with real packets
func TestASpammerLosesItsMailPortsAndNothingElse(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	f.Passing(slices.Concat(f.UDP("guest1", "guest3"), f.UDP("guest2", "guest3")))
	_, leader := l.follower(t)
	policy := map[string]any{"vm": "guest1", "on": []string{"mail"}, "mode": "act", "lasts": "1m",
		"steps": []any{map[string]any{"kind": "ports", "ports": []string{"tcp/25", "tcp/465", "tcp/587"}, "direction": "out"}}}
	if err := l.Call(t.Context(), leader, http.MethodPut, "/v1/policies/spam", policy, nil); err != nil {
		t.Fatal(err)
	}
	l.reaches(t, "guest1", "guest3", 25, true)
	l.connects(t, "guest1", "guest3", 25, "0.02")
	var block, incident string
	l.Eventually(t, "the policy blocks", func() error {
		var out response.Answers
		if err := l.Call(t.Context(), leader, http.MethodGet, "/v1/answers?vm=guest1&state=acting", nil, &out); err != nil {
			return err
		}
		if len(out.Items) != 1 || len(out.Items[0].Blocks) != 1 {
			return l.unanswered(t, leader)
		}
		block, incident = out.Items[0].Blocks[0], out.Items[0].Incident
		return nil
	})
	l.Eventually(t, "all nodes enforce it", func() error {
		var r client.Receipts
		if err := l.Call(t.Context(), leader, http.MethodGet, "/v1/blocks/"+block+"/receipts?wait=5s", nil, &r); err != nil {
			return err
		}
		if len(r.Unconfirmed) != 0 {
			return fmt.Errorf("missing on %v", r.Unconfirmed)
		}
		return nil
	})
	onlyMail := func() {
		t.Helper()
		l.reaches(t, "guest1", "guest3", 25, false)
		l.reaches(t, "guest1", "guest3", 587, false)
		l.reaches(t, "guest1", "guest3", 80, true)
		l.reaches(t, "guest2", "guest3", 25, true)
		f.Passing(slices.Concat(f.UDP("guest1", "guest3"), f.UDP("guest2", "guest3")))
	}
	onlyMail()
	l.Move(t, "guest1", "node-2")
	onlyMail()
	// Behind the block, the one server is silent. Each attempt must still count for the incident, and show with the block.
	server, _ := l.Ends(t, "guest3")
	before := l.blockedSpam(t, leader, block)
	stop := l.loops(t, "guest1", fmt.Sprintf("while :; do timeout 0.5 bash -c 'exec 3<>/dev/tcp/%s/25' & sleep 0.02; done", server.Addr))
	l.Eventually(t, "the blocked attempts are counted", func() error {
		if now := l.blockedSpam(t, leader, block); now < before+100 {
			return fmt.Errorf("%.0f a minute, and %.0f before", now, before)
		}
		return nil
	})
	stop()
	l.Move(t, "guest1", "node-1")
	l.expectsSpam(t, leader, incident)
	if err := l.Call(t.Context(), leader, http.MethodDelete, "/v1/policies/spam", nil, nil); err != nil {
		t.Error(err)
	}
}

// expectsSpam marks the incident of guest1 as a false alarm, with the defaults. The guest must then stay free, although it sends far more
// mail than it could behind its block.
func (l *lab) expectsSpam(t *testing.T, node, incident string) {
	t.Helper()
	var marked sense.Detailed
	if err := l.Call(t.Context(), node, http.MethodPost, "/v1/incidents/"+incident+"/expect", struct{}{}, &marked); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // later tests need the guest's incidents
		ctx := context.WithoutCancel(t.Context())
		var granted struct{ Items []struct{ ID string } }
		err := l.Call(ctx, node, http.MethodGet, "/v1/exemptions?vm=guest1", nil, &granted)
		for _, e := range granted.Items {
			err = errors.Join(err, l.Call(ctx, node, http.MethodDelete, "/v1/exemptions/"+e.ID, nil, nil))
		}
		if err != nil {
			t.Error(err)
		}
	})
	l.reaches(t, "guest1", "guest3", 25, true)
	server, _ := l.Ends(t, "guest3")
	const perSecond = 500 // at most, which is no flood
	stop := l.loops(t, "guest1", fmt.Sprintf("while sleep 0.1; do for _ in {1..%d}; do true 3<>/dev/tcp/%s/25; done; done 2>/dev/null",
		perSecond/10, server.Addr))
	l.Eventually(t, "the mail has long passed the provisional rate", func() error {
		var traffic struct{ VMs []struct{ Mail float64 } }
		if err := l.Call(t.Context(), node, http.MethodGet, "/v1/traffic?vm=guest1", nil, &traffic); err != nil {
			return err
		}
		return errorUnless(len(traffic.VMs) == 1 && traffic.VMs[0].Mail > marked.Expected.Rate+2*perSecond, fmt.Sprint(traffic))
	})
	stop()
	l.reaches(t, "guest1", "guest3", 25, true)
	if got, err := l.abuse(t.Context(), node, "guest1", time.Now()); got != "" || err != nil {
		t.Errorf("the expected mail is an incident again: %s, %v", got, err)
	}
}

// TestANodeAnswersConnectionRequestsForItsVM floods a routed guest with connection requests that are never completed. The policy's SYN
// proxy must come into force at the guest's node. Connections to the guest continue, and new ones are possible.
func TestANodeAnswersConnectionRequestsForItsVM(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	from, _ := l.Ends(t, "guest2")
	to, _ := l.Ends(t, "guest7")
	old := []*probe.Flow{f.TCP("guest2", "guest7", from, to)}
	f.Passing(old)
	_, leader := l.follower(t)
	put := func(path string, body any) {
		t.Helper()
		if err := l.Call(t.Context(), leader, http.MethodPut, path, body, nil); err != nil {
			t.Fatal(err)
		}
	}
	put("/v1/ceilings/guest7", map[string]float64{"syn_flood": 5})
	defer put("/v1/ceilings/guest7", map[string]float64{"syn_flood": 100_000})
	put("/v1/policies/syn", map[string]any{"vm": "guest7", "mode": "act",
		"steps": []any{map[string]any{"kind": "synproxy", "ports": []string{"tcp/1-65535"}}}})
	l.AwaitApplied(t)
	l.connects(t, "guest1", "guest7", 443, "0.02")
	l.Eventually(t, "the node of the guest answers", func() error {
		vm, err := l.Clients[leader].VM(t.Context(), "guest7")
		if err == nil && (vm.SynProxy == nil || vm.SynProxy.Why != "") {
			err = fmt.Errorf("it has %+v", vm.SynProxy)
		}
		return err
	})
	f.Passing(append(old, f.TCP("guest2", "guest7", from, to)))
	var out response.Answers
	if err := l.Call(t.Context(), leader, http.MethodGet, "/v1/answers?vm=guest7", nil, &out); err != nil || len(out.Items) == 0 {
		t.Fatalf("the answers are %+v, %v", out, err)
	}
	if err := l.Call(t.Context(), leader, http.MethodPost, "/v1/answers/"+out.Items[0].Incident+"/decline", nil, nil); err != nil {
		t.Error(err)
	}
	f.Passing(append(old, f.TCP("guest2", "guest7", from, to)))
	if err := l.Call(t.Context(), leader, http.MethodDelete, "/v1/policies/syn", nil, nil); err != nil {
		t.Error(err)
	}
}

// floods lets a guest send UDP packets to a port of another guest where nothing listens, and returns a function that stops them. The guest
// sends hundreds of packets per second, but fewer on a busy machine, so floods sets the ceiling of the other guest to 50.
func (l *lab) floods(t *testing.T, guest, to string) (stop func()) {
	t.Helper()
	_, leader := l.follower(t)
	ceiling := func(packets float64) {
		if err := l.Call(context.WithoutCancel(t.Context()), leader, http.MethodPut, "/v1/ceilings/"+to,
			map[string]float64{"udp_flood": packets}, nil); err != nil {
			t.Error(err)
		}
	}
	ceiling(50)
	t.Cleanup(func() { ceiling(100_000) })
	v4, _ := l.Ends(t, to)
	return l.loops(t, guest, fmt.Sprintf("while :; do for i in {1..50}; do echo x > /dev/udp/%s/9; done; sleep 0.005; done", v4.Addr))
}

// TestSlowAFloodIsAnsweredAndEasesOff floods a guest. The policy's limit must come into force on all nodes, end by itself after the flood,
// and cost no other guest a packet.
//
//test:long it waits for a policy's steps in real time
func TestSlowAFloodIsAnsweredAndEasesOff(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	unblocked := slices.Concat(f.UDP("guest2", "guest4"), f.UDP("guest5", "guest2"))
	_, leader := l.follower(t)
	policy := map[string]any{"vm": "guest3", "mode": "act", "lasts": "1m",
		"steps": []any{map[string]any{"kind": "limit", "direction": "in", "rate": map[string]int{"packets_per_second": 100}}}}
	if err := l.Call(t.Context(), leader, http.MethodPut, "/v1/policies/flood", policy, nil); err != nil {
		t.Fatal(err)
	}
	stop := l.floods(t, "guest1", "guest3")
	var block client.Block
	l.Eventually(t, "the limit is in force", func() error {
		for b, err := range l.Clients[leader].Blocks(t.Context(), client.BlockFilter{Actor: "policy:flood"}) {
			if err != nil {
				return err
			}
			block = b
		}
		if block.ID == "" {
			return l.unanswered(t, leader)
		}
		r, err := l.Clients[leader].BlockReceipts(t.Context(), block.ID, 0)
		if err == nil && !r.Complete {
			err = fmt.Errorf("receipts %+v", r)
		}
		return err
	})
	stop()
	l.Within(t, 4*time.Minute, "the limit ends by itself", func() error {
		b, err := l.Clients[leader].Block(t.Context(), block.ID)
		if err == nil && b.State != "ended" {
			err = fmt.Errorf("it is %s until %v", b.State, b.EndsAt)
		}
		return err
	})
	f.Lossless(unblocked)
	if err := l.Call(t.Context(), leader, http.MethodDelete, "/v1/policies/flood", nil, nil); err != nil {
		t.Error(err)
	}
}
