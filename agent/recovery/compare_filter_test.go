package recovery

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/palisade/palisade/fsm"
)

// filterAndEdit returns a filter that allows a network, and an edit of b1 that takes half of that away.
func filterAndEdit() (fsm.AddBlock, fsm.PatchBlock) {
	senders := func(text string) *fsm.Senders {
		return &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix(text)}}
	}
	terms := fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 22, Last: 22}}, ExceptFrom: senders("198.51.100.0/24")}
	return fsm.AddBlock{Target: fsm.Target{ToAccount: "ann"}, Terms: terms}, fsm.PatchBlock{ID: "b1", ExceptFrom: senders("198.51.100.0/25")}
}

func TestARestoreKeepsTheEditOfAFilter(t *testing.T) {
	filter, edit := filterAndEdit()
	now, backup := newLog(t, formFleet(), filter, edit), newLog(t, formFleet(), filter)
	if losses := Losses(backup.view(), now.view()); len(losses) > 0 {
		t.Errorf("a newer state loses %v", losses)
	}
	losses := restore(t, now, backup)
	kept := slices.Collect(backup.view().Filters())
	if len(losses) != 1 || len(kept) != 1 || !slices.Equal(kept[0].ExceptFrom.Prefixes, edit.ExceptFrom.Prefixes) {
		t.Errorf("the losses are %v, and the filters %+v", losses, kept)
	}
}

func TestARestoreKeepsAFilterThatAllowsMoreSenders(t *testing.T) {
	wide, edit := filterAndEdit()
	narrow := wide
	narrow.ExceptFrom = edit.ExceptFrom
	if losses := Losses(newLog(t, formFleet(), narrow, wide).view(), newLog(t, formFleet(), narrow).view()); len(losses) != 1 {
		t.Errorf("the losses are %v", losses)
	}
}
