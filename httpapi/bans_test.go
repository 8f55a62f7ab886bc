package httpapi

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/blocks"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/bans"
)

func banRequest(token, target string) request {
	return request{method: "PUT", path: "/v1/bans/" + target, token: token, body: "{}"}
}

func TestOnlyOutsideAddressesCanBeBanned(t *testing.T) {
	f := newFleet(t)
	s, token := newServer(t, f), tokenWith(f, fsm.ScopeBlocker)
	f.RunVM("vm-CANARY", "web", "n1", "203.0.113.7")
	f.Apply(fsm.DeclareVM{ID: "vm-2", Addresses: []netip.Prefix{mustPrefix(t, "2001:db8:1::7/128"), mustPrefix(t, "203.0.113.64/29")}})
	f.Apply(fsm.PutProtected{Prefix: mustPrefix(t, "198.51.100.53/32"), Note: "CANARY"})
	f.Apply(fsm.Network{Prefix: mustPrefix(t, "198.51.100.128/25"), Shared: true}.Put())
	admin := fsm.Administrator{Address: netip.MustParseAddr("198.51.100.9"), Actor: "oidc:CANARY"}
	remember, _ := f.View().RememberAdministrator(admin, time.Now())
	f.Apply(remember)
	for code, targets := range map[wire.Code][]string{
		wire.CodeGuardConflict: {
			"203.0.113.7", "::ffff:203.0.113.7", "203.0.113.0/28", "203.0.113.66", "2001:db8:1::8", "2001:db8:1::/48",
			"198.51.100.53", "198.51.100.200", "198.51.100.9", "10.1.2.3", "fd00::1", "127.0.0.1", "64:ff9b::203.0.113.7", "64:ff9b::10.0.0.0/120",
		},
		wire.CodeTooWide: {"198.18.0.0/23", "2001:db8:2::/47", "64:ff9b::/64", "64:ff9b::/96", "64:ff9b::198.18.0.0/119", "64:ff9b:1::/64"},
		wire.CodeInvalid: {
			"web", "vm-2", "198.51.100.1?dry_run=true",
		},
	} {
		for _, target := range targets {
			res := s.do(t, banRequest(token, target))
			if p := decode[wire.Problem](t, res, res.StatusCode); p.Code != code || strings.Contains(p.Detail, "CANARY") {
				t.Errorf("%s: %+v, want %s", target, p, code)
			}
		}
	}
	if n := f.View().CountBlocks(); n != 0 {
		t.Errorf("%d blocks were made", n)
	}
	for _, client := range []string{"64:ff9b::198.18.0.0/120", "64:ff9b:1::198.18.0.1"} {
		decode[blocks.BanResult](t, s.do(t, banRequest(token, client)), 200)
	}
	if bans.Inside(f.View(), mustPrefix(t, "64:ff9b::/64")) == "" {
		t.Error("a feed may block all clients of NAT64")
	}
	for _, op := range []fsm.Op{fsm.AddBlock{}, fsm.LiftBlock{}, fsm.PatchBlock{}, fsm.PutObject{}} {
		if api.Permit(&api.Caller{Scope: fsm.ScopeBlocker}, op, nil) == nil {
			t.Errorf("another route could propose %T for the scope blocker", op)
		}
	}
}

func TestABanChangesOnlyItself(t *testing.T) {
	f := newFleet(t)
	s, token := newServer(t, f), tokenWith(f, fsm.ScopeBlocker)
	send := func(method, token, name, body string) blocks.BanResult {
		t.Helper()
		q := request{method: method, path: "/v1/bans/198.51.100.1?name=" + name, token: token, body: body}
		return decode[blocks.BanResult](t, s.do(t, q), 200)
	}
	others := slices.Concat(send("PUT", operatorToken, "sshd", "{}").Blocks, send("PUT", token, "mail", "{}").Blocks)
	first, longer := send("PUT", token, "sshd", `{"duration":"60s"}`), send("PUT", token, "sshd", `{"duration":"2h"}`)
	if !slices.Equal(first.Blocks, longer.Blocks) || first.EndsAt.IsZero() || longer.EndsAt.Sub(first.EndsAt) < time.Hour {
		t.Errorf("%+v was prolonged to %+v", first, longer)
	}
	if endless := send("PUT", token, "sshd", "{}"); !endless.EndsAt.IsZero() {
		t.Errorf("without a duration: %+v", endless)
	}
	for _, want := range [][]string{first.Blocks, nil} {
		if got := send("DELETE", token, "sshd", "").Blocks; !slices.Equal(got, want) {
			t.Errorf("lifted %v, want %v", got, want)
		}
	}
	for _, id := range others {
		if b, _ := f.View().Block(id); b.State != fsm.BlockActive || !b.EndsAt.IsZero() {
			t.Errorf("another ban became %+v", b)
		}
	}
}

func TestABlockerHasLimitedBansAndProtectsNoAddress(t *testing.T) {
	f := newFleet(t)
	s, token := newServer(t, f), tokenWith(f, fsm.ScopeBlocker)
	ops := []fsm.Op{fsm.TouchToken{Name: "blocker"}}
	address := netip.MustParseAddr("2001:db8::")
	for range 20 {
		var batch fsm.Batch
		for range 1000 {
			address = address.Next()
			target := fsm.Target{Prefix: netip.PrefixFrom(address, 128)}
			batch.Ops = append(batch.Ops, fsm.AddBlock{Target: target, Reason: fsm.ReasonAttack, Note: bans.Note("default")})
		}
		ops = append(ops, batch)
	}
	for _, op := range ops {
		if res, err := f.Propose(t.Context(), fsm.Command{Actor: "token:blocker", From: "198.51.100.9", Op: op}); err != nil || res.Err != nil {
			t.Fatal(err, res.Err)
		}
	}
	if admins := f.View().Administrators(); len(admins) > 0 {
		t.Errorf("feeds and policies would spare %v", admins)
	}
	refused(t, s, banRequest(token, "198.51.100.1"), 409, wire.CodeTooMany)
	decode[blocks.BanResult](t, s.do(t, banRequest(token, "2001:db8::1")), 200)
	decode[blocks.BanResult](t, s.do(t, banRequest(operatorToken, "198.51.100.1")), 200)
}
