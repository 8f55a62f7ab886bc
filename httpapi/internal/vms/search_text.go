package vms

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text/table"
)

// Limits of one answer.
const (
	maxNamed   = 5_000
	maxUnknown = 1_000
)

type searchTextInput struct {
	api.ReadInput
	Body wire.Text
}

// searchText returns the VMs, accounts and addresses that a text names, so that a person can paste a mail or a column of a table instead
// of typing each of them.
func (s *Resource) searchText(ctx context.Context, in *searchTextInput) (*api.StateOutput[wire.Named], error) {
	v, h, err := s.KnownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	n := naming{
		s: s, v: v, scope: api.CallerOf(ctx).Scope, members: s.Tracker.Unasked(), phrases: phrasesOf(v), ours: shared.OwnPrefixes(v),
		looked: map[mention]bool{}, place: map[wire.Target]int{}, meant: map[string]bool{},
		out: wire.Named{Items: []wire.NamedThing{}, Unknown: []string{}},
	}
	text, chosen := plainText(in.Body.Text), in.Body.Column
	t := table.Read(text, func(line string) bool { return n.phrases.names[line] })
	n.out.Columns = n.columns(t)
	switch {
	case chosen == 0:
		list := n.phrases.isList(text) && n.out.Columns == nil
		for line := range strings.Lines(text) {
			n.read(line, line, list)
		}
	case slices.ContainsFunc(n.out.Columns, func(c wire.TextColumn) bool { return c.Number == chosen }):
		var cells []string
		for _, row := range t.Rows {
			cells = t.Cells(cells, row)
			if chosen <= len(cells) && !table.IsNull(cells[chosen-1]) {
				n.read(cells[chosen-1], row.Text, true)
			}
		}
	default:
		return nil, api.RefuseField("body.column", chosen, "the text is not a table with this column; leave it out, and choose from columns")
	}
	n.doubtAccounts()
	// Invoice numbers and amounts can look like VM ids, so a person must choose the column of a table. And if a text has outside addresses,
	// our VM may be their victim as well as their attacker.
	mustChoose := n.out.Columns != nil && chosen == 0 || n.outside
	for i := range n.out.Items {
		n.out.Items[i].Sure = n.out.Items[i].Sure && !mustChoose
	}
	return &api.StateOutput[wire.Named]{ReadHeaders: h, Body: n.out}, nil
}

// naming looks up what the mentions in a text refer to.
type naming struct {
	s       *Resource
	v       *fsm.View
	scope   fsm.Scope
	members []*receipts.Reply // see api.Shared.Unasked
	phrases phrases
	ours    []netip.Prefix      // the hoster's networks
	line    string              // the one that is being read
	looked  map[mention]bool    // a log repeats the same address in each line
	place   map[wire.Target]int // of each thing in out.Items
	meant   map[string]bool     // accounts that are entries of a column
	outside bool                // the text has an outside address
	out     wire.Named
}

// columns returns the columns of a table that have text, nil if the text is not a table with several of them. It takes the header off t.
func (n *naming) columns(t *table.Table) (columns []wire.TextColumn) {
	c := t.Columns()
	uneven := slices.ContainsFunc(c.Rows, func(row []string) bool { return len(row) != len(c.Rows[0]) }) // prose with commas, not a table
	if uneven || len(c.Rows) < 2 && t.Header == nil {
		return nil
	}
	if t.Header == nil && slices.ContainsFunc(c.Rows[0], table.IsTitle) {
		t.TakeHeader()
		c = t.Columns()
	}
	for _, i := range c.All() {
		column := wire.TextColumn{Number: i + 1, Example: c.Example(i)}
		if i < len(c.Names) {
			column.Name, _ = api.Echo(c.Names[i]).(string)
		}
		if column.Example != "" {
			columns = append(columns, column)
		}
	}
	if len(columns) < 2 {
		return nil
	}
	return columns
}

// read looks up the mentions in a part of a line.
func (n *naming) read(part, line string, list bool) {
	n.line = line
	for m := range n.phrases.mentions(part, list) {
		switch {
		case len(n.out.Items) >= maxNamed:
			return
		case n.looked[m]:
			continue
		case m.mac != fsm.MAC{}:
			if api.Restricted(n.scope) || !n.addVMs(m, slices.Collect(n.v.VMsWithHardware(m.mac))) {
				n.unknown(m)
			}
		case m.prefix.IsValid():
			n.address(m)
		default:
			n.word(m)
		}
		if len(n.looked) < 2*maxNamed {
			n.looked[m] = true
		}
	}
}

func (n *naming) address(m mention) {
	vms := slices.Collect(n.v.VMsWithin(m.prefix))
	if m.prefix.IsSingleIP() && n.addVMs(m, vms) {
		return
	}
	_, protected := n.v.Protecting(m.prefix)
	ours := protected || slices.ContainsFunc(n.ours, m.prefix.Overlaps)
	outside := len(vms) == 0 && (!ours || !api.ReadsAll(n.scope)) // the scope billing must not learn what is protected
	n.outside = n.outside || outside
	if !api.ReadsAll(n.scope) { // the scope billing can block only VMs and accounts
		n.unknown(m)
		return
	}
	found := foundAddress(n.v, m.prefix)
	n.add(wire.NamedThing{
		Text: m.text, Target: wire.Target{Prefix: found.Prefix}, VMs: len(vms), Blocked: len(found.Blocks) > 0, Outside: outside,
	})
}

// word finds the account and the VMs with exactly this id or name. If there are several, a person must choose.
func (n *naming) word(m mention) {
	meanings := lookup.VMsCalled(n.v, m.text, true, true)
	_, isAccount := n.v.Account(m.text)
	isAccount = isAccount || len(n.s.ServicesOf(m.text)) > 0
	for range n.v.VMsOf(m.text) {
		isAccount = true
		break
	}
	sure := m.entry || strings.ContainsAny(m.text, "0123456789-_. ")
	if !strings.ContainsFunc(m.text, func(r rune) bool { return !strings.ContainsRune("0123456789.", r) }) { // a port, a status, an amount
		sure = m.ownLine
	}
	if isAccount {
		a := api.WireAccount(n.v, &fsm.Account{ID: m.text}, n.scope)
		n.meant[m.text] = n.meant[m.text] || m.entry
		n.add(wire.NamedThing{
			Text: m.text, Target: wire.Target{Account: m.text}, VMs: a.VMs, Blocked: len(a.Blocks) > 0, Sure: sure && len(meanings) == 0,
		})
	}
	for _, vm := range meanings {
		n.addVM(m, vm, sure && len(meanings) == 1 && !isAccount)
	}
	if len(meanings) == 0 && !isAccount && m.entry {
		n.unknown(m)
	}
}

// addVMs adds the VMs that have an address. It reports whether there are any.
func (n *naming) addVMs(m mention, vms []*fsm.VM) bool {
	private := m.prefix.IsValid() && n.v.Private(m.prefix) // a private address in a log can be anybody's
	severalOwners := slices.ContainsFunc(vms, func(vm *fsm.VM) bool { return vm.Owner != vms[0].Owner })
	for _, vm := range vms {
		n.addVM(m, vm, !private && !severalOwners)
	}
	return len(vms) > 0
}

func (n *naming) addVM(m mention, vm *fsm.VM, sure bool) {
	shown := n.s.WireVM(n.v, vm, n.scope, n.members)
	n.add(wire.NamedThing{
		Text: m.text, Target: wire.Target{VM: vm.ID}, Name: shown.Name, Owner: shown.Owner, VMs: 1, Blocked: shown.Blocked, Sure: sure,
		OnlyProtects: shown.Restriction.OnlyProtects,
	})
}

// add adds a thing. One that the text names twice is shown with its first mention, unless only a later one is sure.
func (n *naming) add(thing wire.NamedThing) {
	i, seen := n.place[thing.Target]
	if seen && (n.out.Items[i].Sure || !thing.Sure) {
		return
	}
	thing.Context = around(n.line, thing.Text)
	if seen {
		n.out.Items[i] = thing
		return
	}
	n.place[thing.Target] = len(n.out.Items)
	n.out.Items = append(n.out.Items, thing)
}

func (n *naming) unknown(m mention) {
	if len(n.out.Unknown) < maxUnknown && !slices.Contains(n.out.Unknown, m.text) {
		n.out.Unknown = append(n.out.Unknown, m.text)
	}
}

// doubtAccounts marks accounts as not sure if the text also names one of their VMs: "guest3 of acct-7 sends spam" is about one VM, not
// about all of the account.
func (n *naming) doubtAccounts() {
	owners := map[string]bool{}
	for _, i := range n.out.Items {
		owners[i.Owner] = i.Owner != ""
	}
	for i := range n.out.Items {
		if account := n.out.Items[i].Target.Account; owners[account] && !n.meant[account] {
			n.out.Items[i].Sure = false
		}
	}
}
