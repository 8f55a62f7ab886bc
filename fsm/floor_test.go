package fsm

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"
)

// heldAt returns a state with a format, and a member that reads no more.
func heldAt(t *testing.T, format uint32) *View {
	s := NewStore()
	log := newLog(s)
	log.format = format
	log.ok(t, PutNode{Node{ID: "old", Version: "v0", Format: format}})
	log.ok(t, PutNode{Node{ID: "new", Format: Format}})
	return s.View()
}

func TestOldMembersAreNoDeadEnd(t *testing.T) {
	gateways := []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	for format := uint32(1); format < Floor; format++ {
		v := heldAt(t, format)
		for _, op := range []Op{
			PutNode{Node{ID: "new", Format: Format, AssignableGateways: gateways, IDScopes: []IDScope{{Driver: "proxmox"}}}},
			RetireNode{ID: "old"}, AdmitNode{}, RenewNode{}, CreateSession{},
			AddBlock{}, LiftBlock{}, LiftReason{}, Batch{Ops: []Op{FireBlock{}}},
		} {
			if refused := v.Readable(op); refused != nil || FormatOf(v.InLogFormat(op)) > format {
				t.Errorf("format %d does not take %+v: %v", format, op, refused)
			}
		}
		for _, op := range []Op{
			FinishUpgrade{Format: Floor}, PutObject{Kind: "policy"},
			Batch{Ops: []Op{AddBlock{}, PutObject{Kind: "policy"}}},
		} {
			refused := v.Readable(op)
			if refused == nil || refused.Code != CodeUpgrade || !strings.Contains(refused.Detail, "before "+FloorRelease+": old (reads") {
				t.Errorf("format %d refuses %+v with %v", format, op, refused)
			}
		}
	}
	if refused := heldAt(t, 16).Readable(AddBlock{Terms: Terms{NewOnly: true}}); refused == nil {
		t.Error("a block that the old member can't read is accepted")
	}
	for _, kind := range []string{ObjectPassive, ObjectDownload, ObjectRequest, ObjectRoutineRequest} {
		if refused := heldAt(t, Floor-1).Readable(PutObject{Kind: kind}); refused != nil {
			t.Errorf("the audit gets no record of the kind %s: %v", kind, refused)
		}
	}
}

func TestInLogFormatKeepsTheMeaning(t *testing.T) {
	gateways := []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	scopes := []IDScope{{Driver: "proxmox"}}
	for _, c := range []struct {
		format   uint32
		op, want Op // want is nil if op stays as it is
	}{
		{8, PutNode{Node{AssignableGateways: gateways, IDScopes: scopes}}, PutNode{}},
		{14, PutNode{Node{AssignableGateways: gateways, IDScopes: scopes}}, PutNode{Node{IDScopes: scopes}}},
		{15, PutNode{Node{AssignableGateways: gateways, IDScopes: scopes}}, nil},
		{16, AddBlock{Terms: Terms{NewOnly: true}}, nil},
	} {
		if c.want == nil {
			c.want = c.op
		}
		if got := heldAt(t, c.format).InLogFormat(c.op); !reflect.DeepEqual(got, c.want) {
			t.Errorf("in format %d, %+v becomes %+v, want %+v", c.format, c.op, got, c.want)
		}
	}
}
