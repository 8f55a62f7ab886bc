package test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/response"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/nics"
)

// restrictionRow says how an admin uses a kind of restriction.
type restrictionRow struct {
	impose, lift func(t *testing.T, p nics.Pair)
	// confirmed returns an error unless the API says that the restriction is in force; nil if the kind has no receipts.
	confirmed func(t *testing.T, p nics.Pair) error
	keptAs    string // how status names it after a restore
}

func (b *restrictionBed) row(t *testing.T, p nics.Pair) restrictionRow {
	t.Helper()
	rate := &client.Rate{PacketsPerSecond: nics.Rate}
	limit, gate := client.BlockRequest{Kind: "limit", Rate: rate, PublicOnly: true}, client.BlockRequest{Kind: "gate", Rate: rate}
	row, known := map[string]restrictionRow{
		nics.Block:        {b.blockVictim(client.BlockRequest{}), b.liftBlocks, b.hasReceipts, "the kernel blocks"},
		nics.ClosedPort:   {b.closePort, b.liftBlocks, b.hasReceipts, "for all VMs"},
		nics.PublicLimit:  {b.blockVictim(limit), b.liftBlocks, b.hasReceipts, "for VM " + p.Victim.ID},
		nics.Gate:         {b.blockVictim(gate), b.liftBlocks, b.hasReceipts, "a gate for VM " + p.Victim.ID},
		nics.AntiSpoofing: {b.antiSpoofing("on"), b.antiSpoofing("off"), b.isBound, "anti-spoofing for VM " + p.Victim.ID},
		nics.Attackers:    {b.answerAttacks, b.declineAnswers, b.hasReceipts, "no packets from " + nics.RemoteAddresses()[0].String()},
	}[p.Name]
	if !known {
		t.Fatalf("the restriction %s has no row", p.Name)
	}
	return row
}

func (b *restrictionBed) impose(t *testing.T) {
	t.Helper()
	b.underAttack(t, func() {
		for _, p := range b.pairs {
			b.row(t, p).impose(t, p)
		}
	})
}

// underAttack runs a function during floods, which last until policies have found their sources.
func (b *restrictionBed) underAttack(t *testing.T, do func()) {
	t.Helper()
	stop := b.pairs.Flood()
	defer stop()
	do()
	for _, p := range b.pairs.Where(func(p nics.Pair) bool { return p.Name == nics.Attackers }) {
		wait.Poll{Pause: 200 * time.Millisecond}.Succeeds(t, "a policy drops the sources for "+p.Victim.ID, func() error {
			answers := b.answersFor(t, p)
			dropped := len(answers) == 1 && (len(answers[0].Blocks) == 1 || len(answers[0].InForce) == len(nics.RemoteAddresses()))
			return errorUnless(dropped, fmt.Sprintf("%+v", answers))
		})
	}
}

// awaitRestricted waits for the receipts of each restriction. From then on, no packet may pass it.
func (b *restrictionBed) awaitRestricted(t *testing.T) {
	t.Helper()
	for _, p := range b.pairs {
		if confirmed := b.row(t, p).confirmed; confirmed != nil {
			b.Eventually(t, p.Victim.ID+" is confirmed", func() error { return confirmed(t, p) })
			measures(t, "after the receipt", nics.Pairs{p}.Restricted)
		}
	}
	eventuallyMeasures(t, "kinds without receipts", b.pairs.Where(func(p nics.Pair) bool { return b.row(t, p).confirmed == nil }).Restricted)
}

// noFalseReceipts checks that no restriction is confirmed while packets pass it.
func (b *restrictionBed) noFalseReceipts(t *testing.T) {
	t.Helper()
	for _, p := range b.pairs {
		if confirmed := b.row(t, p).confirmed; confirmed != nil && confirmed(t, p) == nil {
			if err := (nics.Pairs{p}).Restricted(); err != nil {
				t.Errorf("the API says that it is in force: %v", err)
			}
		}
	}
}

func (b *restrictionBed) blockVictim(request client.BlockRequest) func(*testing.T, nics.Pair) {
	return func(t *testing.T, p nics.Pair) {
		request.Target.VM = p.Victim.ID
		b.api(t, http.MethodPost, "/v1/blocks", request, nil)
	}
}

func (b *restrictionBed) closePort(t *testing.T, p nics.Pair) {
	if len(b.blocksOf(t, p)) == 0 {
		b.palisade(t, "block", "add", "--all-vms", "--port", fmt.Sprint("udp/", nics.Port))
	}
	b.palisade(t, "block", "except", b.blocksOf(t, p)[0].ID, p.Bystander.ID)
	b.AwaitApplied(t)
}

func (b *restrictionBed) liftBlocks(t *testing.T, p nics.Pair) {
	for _, block := range b.blocksOf(t, p) {
		b.Lift(t, "node-1", block.ID)
	}
	measures(t, "after the receipt of the lift", nics.Pairs{p}.Free)
}

func (b *restrictionBed) hasReceipts(t *testing.T, p nics.Pair) error {
	var receipts client.Receipts
	if blocks := b.blocksOf(t, p); len(blocks) > 0 {
		b.api(t, http.MethodGet, "/v1/blocks/"+blocks[0].ID+"/receipts", nil, &receipts)
	}
	return errorUnless(receipts.Complete, fmt.Sprintf("%+v", receipts))
}

func (b *restrictionBed) antiSpoofing(setting string) func(*testing.T, nics.Pair) {
	return func(t *testing.T, p nics.Pair) {
		b.api(t, http.MethodPut, "/v1/vms/"+p.Victim.ID, client.VMRequest{SourceGuard: setting}, nil)
	}
}

func (b *restrictionBed) isBound(t *testing.T, p nics.Pair) error {
	vm, err := b.Clients[b.node].VM(t.Context(), p.Victim.ID)
	if err != nil {
		t.Fatal(err)
	}
	return errorUnless(vm.GuardedSource != nil && vm.GuardedSource.Addresses, fmt.Sprintf("%+v", vm.GuardedSource))
}

// answerAttacks sets a low ceiling, and a policy that drops the sources of floods.
func (b *restrictionBed) answerAttacks(t *testing.T, p nics.Pair) {
	b.api(t, http.MethodPut, "/v1/policies/"+p.Network, map[string]any{
		"vm": p.Victim.ID, "on": []string{"flood_in"}, "mode": "act", "lasts": "1h", "steps": []any{map[string]any{"kind": "sources"}},
	}, nil)
	b.api(t, http.MethodPut, "/v1/ceilings/vm:"+p.Victim.ID, map[string]int{"flood_in": 20}, nil)
}

func (b *restrictionBed) answersFor(t *testing.T, p nics.Pair) []response.ListedAnswer {
	var answers response.Answers
	b.api(t, http.MethodGet, "/v1/answers?state=acting&vm="+p.Victim.ID, nil, &answers)
	return answers.Items
}

func (b *restrictionBed) declineAnswers(t *testing.T, p nics.Pair) {
	for _, a := range b.answersFor(t, p) {
		b.api(t, http.MethodPost, "/v1/answers/"+a.Incident+"/decline", nil, nil)
	}
	b.api(t, http.MethodDelete, "/v1/policies/"+p.Network, nil, nil)
}
