package fsm

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestAnEditReplacesTheSendersAndPortsOfAFilter(t *testing.T) {
	d := newDesk(t, Format)
	d.must(allowOnly(Target{ToVM: "web"}, "198.51.100.0/24", tcpPorts(22, 22)))
	op := PatchBlock{
		ID: "b1", ExceptFrom: sendersAt("203.0.113.9/32", "198.51.100.0/25"), Ports: []PortRange{tcpPorts(443, 443), tcpPorts(22, 22)},
	}
	res := d.do("user:staff", op)
	if res.Err != nil || FormatOf(op) != 19 {
		t.Fatalf("refused with %v, format %d", res.Err, FormatOf(op))
	}
	b := res.Block
	const want = "b1 active [198.51.100.0/25 203.0.113.9/32] 22 443"
	if got := fmt.Sprint(b.ID, " ", b.State, " ", b.ExceptFrom.Prefixes, " ", b.Ports[0].First, b.Ports[1].First); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if b.Index != d.View().Index() {
		t.Errorf("the index is %d, so nodes would confirm the edit before they have it", b.Index)
	}
	if again := d.do("user:staff", op).Block; again.Revision != b.Revision || again.Index != b.Index {
		t.Errorf("the same edit has changed it again: %+v", again)
	}
}

func TestAFilterThatKeepsOutCanGainAndLoseItsPorts(t *testing.T) {
	d := newDesk(t, Format)
	d.must(keepOut(Target{ToVM: "web"}))
	if b := d.do("user:staff", PatchBlock{ID: "b1", Ports: []PortRange{tcpPorts(22, 22)}}).Block; b.Shape() != ShapeKeepOutPorts {
		t.Errorf("with ports: %+v", b)
	}
	if b := d.do("user:staff", PatchBlock{ID: "b1", AllPorts: true}).Block; b.Shape() != ShapeKeepOut || b.Ports != nil {
		t.Errorf("without ports: %+v", b)
	}
}

func TestRefusalsOfEdits(t *testing.T) {
	web, office, ssh, many := Target{ToVM: "web"}, sendersAt("198.51.100.0/24"), []PortRange{tcpPorts(22, 22)}, &Senders{}
	for i := range MaxSenderPrefixes + 1 {
		many.Prefixes = append(many.Prefixes, prefix(fmt.Sprintf("203.0.113.%d/32", i)))
	}
	d := newDesk(t, Format)
	d.must(allowOnly(web, "203.0.113.0/24", ssh...), keepOut(web), AddBlock{Target: web, Terms: Terms{From: office, NewOnly: true}},
		AddBlock{Target: Target{VM: "web"}}, AddBlock{Target: Target{AllVMs: true}, Terms: Terms{From: &Senders{List: "feed"}}})
	for want, ops := range map[string][]PatchBlock{
		"id": {{ID: "b4", Ports: ssh}, {ID: "b4", From: office}, {ID: "b5", Ports: ssh}},
		"from": {
			{ID: "b1", From: office}, {ID: "b2", From: many}, {ID: "b2", From: &Senders{}}, {ID: "b2", From: &Senders{List: "unknown"}},
			{ID: "b2", From: sendersAt("169.254.169.254/32")},
		},
		"except_from": {{ID: "b2", ExceptFrom: office}, {ID: "b2", From: office, ExceptFrom: office}, {ID: "b1", AllPorts: true}},
		"ports":       {{ID: "b1", Ports: []PortRange{{Protocol: 6}}}, {ID: "b3", Ports: ssh}, {ID: "b2", Ports: ssh, AllPorts: true}},
		"ports[0]":    {{ID: "b1", Ports: []PortRange{tcpPorts(9, 8)}}},
	} {
		for _, op := range ops {
			before, _ := d.View().Block(op.ID)
			refused := d.do("user:staff", op).Err
			if after, _ := d.View().Block(op.ID); refused == nil || refused.Field != want || after != before {
				t.Errorf("%+v is refused with %v, want %q", op, refused, want)
			}
		}
	}
}

func TestAnEditNeedsNoRoomForAnotherFilter(t *testing.T) {
	d := newDesk(t, Format)
	for d.do("user:staff", keepOut(Target{ToVM: "web"})).Err == nil {
		continue
	}
	d.must(PatchBlock{ID: "b1", From: sendersAt("198.51.100.0/24")})
}

func TestTheListThatAnEditReplacesTakesNoRoom(t *testing.T) {
	d := newDesk(t, Format)
	for _, name := range []string{"old", "new"} {
		d.must(DescribeList{Name: name})
		var packed []byte
		for i := range MaxListedSenders/2 + 1 {
			packed = AppendPacked(packed, netip.PrefixFrom(netip.AddrFrom4([4]byte{11, byte(i >> 15), byte(i >> 7), byte(i << 1)}), 32))
			if i%20_000 == 0 || i == MaxListedSenders/2 {
				d.must(PatchList{Name: name, Add: packed})
				packed = nil
			}
		}
	}
	add := AddBlock{Target: Target{ToVM: "web"}, Terms: Terms{From: &Senders{List: "old"}}}
	d.must(add, PatchBlock{ID: "b1", From: &Senders{List: "new"}}, PatchBlock{ID: "b1", From: add.From}, add)
	refused := d.do("user:staff", PatchBlock{ID: "b1", From: &Senders{List: "new"}}).Err
	if refused == nil || !strings.Contains(refused.Detail, "at most") {
		t.Errorf("beside another filter with the old list: %v", refused)
	}
}
