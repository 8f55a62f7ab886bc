package httpapi

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/blocks"
	"github.com/palisade/palisade/httpapi/internal/events"
	"github.com/palisade/palisade/httpapi/internal/fleet"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/internal/vms"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestUnknownScopesAreRefused: a scope that this build does not know, for example one of a later release, reads and writes nothing. The
// table of routes refuses such callers first; this test calls the functions behind it.
func TestUnknownScopesAreRefused(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: "abuse", Note: "canary"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: fsm.ReasonUnpaid, Note: "canary"})
	f.Apply(fsm.DeclareVM{ID: "vm-2"})
	f.Apply(fsm.PutProtected{VM: "vm-2", Note: "canary"})
	f.Apply(fsm.DescribeList{Name: "feed", Note: new("canary")})
	s := newServer(t, f)
	index := lookup.NewIndex(f)
	blockRoutes, vmRoutes := blocks.New(s.shared, index), vms.New(s.shared, index)
	const scope fsm.Scope = "partner"
	c := &api.Caller{Actor: "token:partner", Scope: scope}
	ctx := api.WithCaller(t.Context(), c)

	for name, answer := range map[string]func() (any, error){
		"list-blocks": func() (any, error) {
			return blockRoutes.ListBlocks(ctx, &blocks.ListBlocksInput{PageInput: api.PageInput{Limit: 9}, State: "all"})
		},
		"get-block": func() (any, error) { return blockRoutes.GetBlock(ctx, &blocks.GetBlockInput{ID: "b2"}) },
		"list-vms": func() (any, error) {
			return vmRoutes.ListVMs(ctx, &vms.ListVMsInput{PageInput: api.PageInput{Limit: 9}, Sort: "id", Order: "asc"})
		},
		"get-vm": func() (any, error) { return vmRoutes.GetVM(ctx, &vms.GetVMInput{ID: "vm-1"}) },
		"search": func() (any, error) { return vmRoutes.Search(ctx, &vms.SearchInput{Query: "canary", Limit: 9}) },
		"status": func() (any, error) { return fleet.New(s.shared).Status(ctx, &api.ReadInput{}) },
		"list-guards": func() (any, error) {
			return blockRoutes.ListProtected(ctx, &blocks.ListProtectedInput{PageInput: api.PageInput{Limit: 9}})
		},
	} {
		out, err := answer()
		if err != nil {
			continue
		}
		text, _ := json.Marshal(api.ShownTo(scope, out))
		for _, secret := range []string{"canary", "52:54:00", `"abuse"`, `"id":"b1"`, `"id":"b2"`, `"StateHash":"`} {
			if strings.Contains(string(text), secret) {
				t.Errorf("%s shows %s to a caller with an unknown scope: %s", name, secret, text)
			}
		}
	}

	unpaid := &fsm.Block{Target: fsm.Target{VM: "vm-1"}, Reason: fsm.ReasonUnpaid}
	if seen := events.Visible([]*fsm.Event{{VM: &fsm.VM{}}, {Block: unpaid}, {Guard: &fsm.Protected{}}, {Settings: &fsm.Settings{}}},
		scope); len(seen) > 0 {
		t.Errorf("%d events are shown", len(seen))
	}
	for _, op := range []fsm.Op{fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Reason: fsm.ReasonUnpaid}, fsm.LiftBlock{ID: "b2"},
		fsm.PutAccount{ID: "ann", KeepNote: true}} {
		var p *wire.Problem
		if err := api.Permit(c, op, s.shared.Finder(ctx)); !errors.As(err, &p) || p.Code != wire.CodeForbidden {
			t.Errorf("%T is allowed: %v", op, err)
		}
	}
	if !lookup.NewVMSearch("52:54:00", scope).Plain || index.ForBlocks(ctx, "canary").Notes {
		t.Error("hardware addresses or notes can be searched")
	}
}
