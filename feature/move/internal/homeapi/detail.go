// Package homeapi shows the links of a VM in the API and on the command line, and lets an admin set the VM's home.
package homeapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// VMLinks is the part of a VM's document that this feature adds. It is for VMs that run outside of their home segment, that would lose
// their connections if they migrated to another subnet, or that were moved on request.
type VMLinks struct {
	Links []VMLink      `json:"links" nullable:"false" doc:"One for each of its home segments, if it runs outside of them"`
	Stuck string        `json:"stuck,omitempty" hide:"quotes" doc:"Why the VM would lose its connections if it migrated to another subnet now"`
	Moved *migrate.Move `json:"moved,omitempty" doc:"Its last move by Palisade"`
	// Unlinked and Kept are about interfaces without a link.
	Unlinked []VMUnlinked `json:"unlinked,omitempty" doc:"Interfaces that got no tunnel when the VM came to its node, although that node does not hear their old segment"`
	Kept     []VMKeptHome `json:"kept,omitempty" doc:"Homes of interfaces that get a tunnel when the VM runs, unless it runs in that segment"`
}

// VMUnlinked says why interfaces of a VM got no link, and how they can get one.
type VMUnlinked struct {
	MACs    []string `json:"macs" nullable:"false"`
	Why     string   `json:"why" hide:"quotes" doc:"What Palisade saw"`
	Doubt   bool     `json:"doubt" doc:"The VM may well have lost its network"`
	Command string   `json:"command,omitempty" doc:"Makes the tunnel. Missing if there can be none"`
}

// VMKeptHome is the home segment of interfaces that have no link now.
type VMKeptHome struct {
	MACs   []string `json:"macs" nullable:"false"`
	Home   string   `json:"home" doc:"Node in the segment"`
	Bridge string   `json:"bridge" doc:"Bridge of that node, with the VLAN if the bridge filters VLANs"`
}

// VMLink says through which node a VM reaches its home segment, and what that costs.
type VMLink struct {
	MACs   []string  `json:"macs" nullable:"false" doc:"Its interfaces in this segment"`
	Home   string    `json:"home" doc:"Node in the segment. All packets of these interfaces pass it"`
	Bridge string    `json:"bridge" doc:"Bridge of that node, with the VLAN if the bridge filters VLANs: vmbr0/100"`
	Away   string    `json:"away" doc:"Node where the VM runs"`
	Since  time.Time `json:"since" doc:"When it came to that node"`
	Spares []string  `json:"spares" nullable:"false" doc:"Other nodes in the segment. One of them takes over if the home node fails"`
	Second string    `json:"second,omitempty" doc:"Another address of the VM, in the network of the node where it runs"`
	// These fields come from the away node.
	DelayMS *float64       `json:"delay_ms,omitempty" doc:"Delay that the way to the home node and back adds to each answer, in milliseconds. Missing while it is not known"`
	Carried *wire.Counters `json:"carried,omitempty" doc:"Traffic of the tunnel in both directions. The home node's uplink carries it twice"`
	Why     string         `json:"why,omitempty" hide:"quotes" doc:"Why the VM does not reach the segment, or why this is not known"`
	// ClearText also comes from the away node, and is false if that does not answer.
	ClearText bool `json:"clear_text,omitempty" doc:"Whoever can read the network between the two nodes can read the VM's packets"`
}

// Detail returns the document about a VM; nil if the VM runs in its own segments, can leave them, and was never moved on request.
func Detail(ctx context.Context, f api.Fleet, vm *fsm.VM) *VMLinks {
	view, out := f.View(), cmp.Or(segments(ctx, f, vm), &VMLinks{Links: []VMLink{}})
	if move, moved := migrate.Moves.Get(view, vm.ID); moved {
		out.Moved = &move
	}
	for _, o := range state.OffersOf(view, vm) {
		out.Unlinked = append(out.Unlinked, VMUnlinked{MACs: macTexts(o.MACs), Why: o.Why, Doubt: o.Doubt, Command: linkCommand(&o, vm)})
	}
	note, _ := state.NoteOf(view, vm.ID)
	for _, l := range note.Kept {
		out.Kept = append(out.Kept, VMKeptHome{MACs: macTexts(l.MACs), Home: l.Home.Node, Bridge: l.Home.Bridge})
	}
	if out.Stuck == "" && out.Moved == nil && len(out.Links)+len(out.Unlinked)+len(out.Kept) == 0 {
		return nil
	}
	return out
}

// linkCommand returns the command that makes the link, "" if there can be none. It names the VM by its id, because customers choose names.
func linkCommand(o *state.Offer, vm *fsm.VM) string {
	if o.Home == "" {
		return ""
	}
	return fmt.Sprintf("palisade vm home %s %s", vm.ID, o.Home)
}

func macTexts(macs []fsm.MAC) []string {
	texts := make([]string, len(macs))
	for i, mac := range macs {
		texts[i] = mac.String()
	}
	return texts
}

// segments returns the part of the document that is about the VM's home segments. It is nil if the VM runs there and can leave them.
func segments(ctx context.Context, f api.Fleet, vm *fsm.VM) *VMLinks {
	links := state.FilterLinks(state.ActiveLinks(f.View()), func(l *state.StoredLink) bool { return l.VM == vm.ID })
	if len(links) == 0 {
		if why := stuck(ctx, f, vm); why != "" {
			return &VMLinks{Links: []VMLink{}, Stuck: why}
		}
		return nil
	}
	known, err := api.AskOne(ctx, f, protocol.AskLinks, vm.ID, vm.Node)
	if err == nil && known == nil {
		err = errors.New("makes no tunnels: they are switched off there")
	}
	out := &VMLinks{}
	for _, l := range links {
		shown := VMLink{Home: l.Home.Node, Bridge: l.Home.Bridge, Away: l.Away.Node, Since: l.Since, MACs: macTexts(l.MACs), Spares: []string{}}
		if l.Second != nil {
			shown.Second = l.Second.Address.String()
		}
		for _, s := range l.Spares {
			shown.Spares = append(shown.Spares, s.Node)
		}
		if err != nil {
			shown.Why = vm.Node + " " + err.Error()
		} else if s, used := (*known)[l.ID()]; used {
			shown.Carried, shown.Why = &wire.Counters{Packets: s.Packets, Bytes: s.Bytes}, s.Why
			shown.ClearText = !s.Encrypted
			if s.Delay > 0 {
				shown.DelayMS = new(float64(s.Delay.Microseconds()) / 1000)
			}
		} else {
			shown.Why = "the VM is not connected to the tunnel"
		}
		out.Links = append(out.Links, shown)
	}
	return out
}

// stuck returns why there can be no link to the present segments of a running VM; "" if there can be one, or if its node does not answer.
func stuck(ctx context.Context, f api.Fleet, vm *fsm.VM) string {
	if vm.State != fsm.VMRunning {
		return ""
	}
	q := protocol.HomeQuestion{VM: vm.ID, NICs: map[fsm.MAC]string{}}
	for _, n := range vm.NICs {
		if n.ManagedBy != "" {
			continue
		}
		switch state.Network(f.View(), vm.ID, n) {
		case fsm.NetworkBridge:
			q.NICs[n.MAC] = ""
		case fsm.NetworkRouted:
			q.Routed = append(q.Routed, n.MAC)
		case "", fsm.NetworkHint, fsm.NetworkUser: // with a user network, QEMU itself connects to the outside
		default:
			return fmt.Sprintf("interface %v is on %s, and tunnels need a Linux bridge", n.MAC, n.Network)
		}
	}
	if len(q.NICs)+len(q.Routed) == 0 {
		return ""
	}
	home, err := api.AskOne(ctx, f, protocol.AskHome, q, vm.Node)
	if err != nil || home == nil || home.Off {
		return ""
	}
	for _, s := range home.Segments {
		if s.Why != "" {
			return s.Why
		}
		if s.Choice == state.Never && !s.Managed {
			return fmt.Sprintf("bridges in [move] of %s excludes %s", vm.Node, s.Bridge)
		}
	}
	if home.Why == "" && state.IsStrict(f.View()) {
		return home.Encryption.Problem
	}
	return home.Why
}

// Describe turns the document into lines of "palisade vm show".
func Describe(document json.RawMessage, date func(time.Time) string) []feature.Fact {
	var d VMLinks
	if json.Unmarshal(document, &d) != nil {
		return nil
	}
	var facts []feature.Fact
	if d.Stuck != "" {
		facts = append(facts, feature.Fact{Name: "subnet", Text: "would lose its connections in another subnet: " + d.Stuck})
	}
	for _, l := range d.Links {
		text := fmt.Sprintf("%s of %s, reached through that node since %s", l.Bridge, l.Home, date(l.Since))
		if l.DelayMS != nil {
			text += fmt.Sprintf(", which adds %.1f ms", *l.DelayMS)
		}
		if len(l.Spares) > 0 {
			text += "; if it fails, " + strings.Join(l.Spares, " or ") + " takes over"
		} else {
			text += "; if it fails, no other node can take over"
		}
		if l.Second != "" {
			text += "; clients also reach the VM at " + l.Second
		}
		if l.ClearText {
			text += "; the tunnel is not encrypted"
		}
		if l.Why != "" {
			text += "; PROBLEM: " + l.Why
		}
		facts = append(facts, feature.Fact{Name: "home", Text: text})
	}
	for _, k := range d.Kept {
		facts = append(facts, feature.Fact{
			Name: "home", Text: fmt.Sprintf("%s of %s; it gets a tunnel when it runs elsewhere", k.Bridge, k.Home),
		})
	}
	for _, u := range d.Unlinked {
		text := "no tunnel to its old segment: " + u.Why
		if u.Command != "" {
			text += ". If it has lost its network, run: " + u.Command
		}
		facts = append(facts, feature.Fact{Name: "home", Text: text})
	}
	if d.Moved != nil {
		facts = append(facts, feature.Fact{Name: "moved", Text: d.Moved.Text(date)})
	}
	return facts
}
