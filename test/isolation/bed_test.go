package isolation

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// bed is one node with a VM that exchanges packets with the outside.
type bed struct {
	*rig.Rig
	t       *testing.T
	api     *client.Client
	flows   *rig.Flows
	packets []*probe.Flow
}

func newBed(t *testing.T) *bed {
	t.Helper()
	r := fleets.Separate(t, fleet.Options{Nodes: 1})
	b := &bed{Rig: r, t: t, api: r.Clients[node], flows: r.Flows(t)}
	r.Pin(t, "outside", "vm101")
	b.packets = b.flows.UDP("outside", "vm101")
	b.flows.Passing(b.packets)
	return b
}

func (b *bed) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *bed) restart(by syscall.Signal) {
	b.t.Helper()
	b.must(b.KillAgent(b.t.Context(), node, by))
	b.must(b.StartAgent(b.t.Context(), node))
	b.must(b.AwaitReady(b.t.Context()))
}

func (b *bed) blockAndUnblock() {
	b.t.Helper()
	block, since := b.Block(b.t, node, client.Target{VM: "vm101"})
	b.flows.Silent(b.packets, since)
	b.flows.Restored(b.packets, b.Lift(b.t, node, block.ID))
}

// closeMailPort adds a block that a feature's restriction enforces, and returns its id.
func (b *bed) closeMailPort() string {
	b.t.Helper()
	request := map[string]any{
		"target": client.Target{AllVMs: true}, "kind": "ports", "ports": []string{"tcp/25"}, "direction": "out", "reason": "abuse", "force": true,
	}
	var block client.Block
	b.must(b.api.Send(b.t.Context(), http.MethodPost, "/v1/blocks", request, rig.InForce(), &block))
	return block.ID
}

// problem returns the text of a problem in the status, "" if it has none with this code.
func (b *bed) problem(code string) (string, error) {
	status, err := b.api.Status(b.t.Context())
	for _, p := range status.Problems {
		if p.Code == code {
			return p.Text, nil
		}
	}
	return "", err
}

func (b *bed) awaitProblem(code, want string) {
	b.t.Helper()
	b.Eventually(b.t, code+" says "+want, func() error {
		text, err := b.problem(code)
		if err == nil && !strings.Contains(text, want) {
			return fmt.Errorf("it says %q", text)
		}
		return err
	})
}

func (b *bed) awaitNoProblem(code string) {
	b.t.Helper()
	b.Eventually(b.t, code+" is over", func() error {
		text, err := b.problem(code)
		if text != "" {
			return fmt.Errorf("it says %q", text)
		}
		return err
	})
}
