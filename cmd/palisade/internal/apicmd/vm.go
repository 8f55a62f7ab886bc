package apicmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/when"
)

// VMCmd has the commands for VMs.
type VMCmd struct {
	Ls   VMLsCmd   `cmd:"" aliases:"list" list:"" help:"List VMs."`
	Show VMShowCmd `cmd:"" several:"" help:"Show a VM."`
	Set  VMSetCmd  `cmd:"" several:"" help:"Declare a VM's name, owner or addresses."`
	Rm   VMRmCmd   `cmd:"" several:"" help:"Remove a VM that does not run from the fleet's state. Blocks on it stay."`

	kong.Plugins // commands that features add
}

// VMLsCmd lists VMs.
type VMLsCmd struct {
	Node     string `help:"Only VMs on this node, or migrating to it."`
	Owner    string `help:"Only VMs of this account."`
	Name     string `help:"Only VMs with exactly this name."`
	Search   string `help:"Only VMs with this text in their label, name, id, owner or addresses."`
	Blocked  bool   `help:"Only VMs that are blocked."`
	Archived bool   `help:"List the archive of deleted VMs."`

	Address string        `help:"Show who has or had this address, or addresses in this prefix, and from when until when (whois)."`
	At      when.PastFlag `placeholder:"TIME" help:"With --address: only who had it then, as in '2026-12-20 14:45'."`
}

// Run implements the command.
func (c *VMLsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client, list cli.Listing) error {
	if c.Address != "" || !c.At.IsZero() {
		return c.had(ctx, t, list)
	}
	f := client.VMFilter{Node: c.Node, Owner: c.Owner, Name: c.Name, Search: c.Search, Archived: c.Archived}
	if c.Blocked {
		f.Blocked = &c.Blocked
	}
	head := []string{"ID", "NAME", "NODE", "STATE", "OWNER", "ADDRESSES", "BLOCKED BY"}
	return cli.PrintList(t, api.VMs(ctx, f), head, func(v client.VM) []string {
		ids := list.Some(v.Blocks, 4)
		if v.Restriction.OnlyProtects {
			ids += " (protects)"
		}
		blockedBy := strings.TrimPrefix(ids+briefRestriction(&v.Restriction), ": ")
		name, owner := list.Labelled(v.Name, v.Label), list.Labelled(v.Owner, v.OwnerLabel)
		return []string{v.ID, name, place(&v), v.State, owner, list.Some(v.Addresses, 3), blockedBy}
	})
}

// briefRestriction returns a shorter restrictionText for tables. It omits the reason why a block is not in force, which "vm show" prints.
func briefRestriction(r *client.Restriction) string {
	if r.Verdict == wire.VerdictNotEnforced {
		return ": not enforced"
	}
	if r.NotInForce != "" {
		return ": NOT in force yet"
	}
	if r.NotLifted != "" {
		return ": may still be affected"
	}
	if r.Level == "none" {
		return map[wire.Verdict]string{wire.VerdictPlanned: ": planned", wire.VerdictUncertain: ": not certain"}[r.Verdict]
	}
	return restrictionText(r)
}

func place(v *client.VM) string {
	if v.Destination != "" {
		return v.Node + " -> " + v.Destination
	}
	return v.Node
}

// migrationText describes a migration in one line: its phase, and from where to where it goes.
func migrationText(m *client.Migration) string {
	text := m.Phase + ", " + m.From + " -> " + m.To
	if m.Cold {
		text += " (not running)"
	}
	return text
}

// VMShowCmd shows one VM.
type VMShowCmd struct {
	VM string `arg:"" name:"vm" sets:"id" names:"vm" help:"VM id, or a unique name."`
}

// Run implements the command.
func (c *VMShowCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	v, err := api.VM(ctx, c.VM)
	if err != nil {
		return err
	}
	if err := printVM(t, &v); err != nil {
		return err
	}
	if err := printIncidentsOf(ctx, t, api, v.ID); err != nil {
		return err
	}
	return printExemptionsOf(ctx, t, api, client.ExemptionFilter{Subject: client.Target{VM: v.ID}}, "exempt    ")
}

// openText returns a warning for an interface on which blocks can't be enforced.
func openText(enforceable bool) string {
	if enforceable {
		return ""
	}
	return "  NOT ENFORCEABLE: its packets do not pass the node's kernel"
}

func printVM(t console.Terminal, v *client.VM) error {
	if t.JSON() {
		return t.PrintJSON(v)
	}
	location := "on no node"
	if p := place(v); p != "" {
		location = "on " + cli.Cell(p)
	}
	cli.Printf(t, "%s  %s  %s %s\n", cli.Cell(v.ID), cli.Cell(text.Labelled(v.Name, v.Label)), v.State, location)
	cli.Printf(t, "  owner      %s\n", cli.Cell(text.Labelled(text.Labelled(v.Owner, v.OwnerLabel), cli.AccountName(t, v.Owner))))
	if v.OwnerUnconfirmed {
		cli.Printf(t, "  question   it has the id of an earlier VM, whose blocks and settings still apply; see palisade successor --help\n")
	}
	if len(v.KeptBlocks) > 0 {
		cli.Printf(t, "  question   it has kept %s of a former owner; see palisade vm set --help\n", cli.Cell(strings.Join(v.KeptBlocks, ", ")))
	}
	if !v.ArchivedAt.IsZero() {
		cli.Printf(t, "  archived   %s\n", cli.LocalTime(v.ArchivedAt))
	}
	cli.Printf(t, "  addresses  %s\n", cli.Cell(strings.Join(v.Addresses, ", ")))
	if len(v.Declared) > 0 {
		cli.Printf(t, "  declared   %s\n", cli.Cell(strings.Join(v.Declared, ", ")))
	}
	if len(v.Overruled) > 0 {
		cli.Printf(t, "  overruled  %s  declared, but the platform decides who has it\n", cli.Cell(strings.Join(v.Overruled, ", ")))
	}
	uses := map[string]string{"nic": "on its NIC", "translated": "through NAT", "allowed": "only passes anti-spoofing"}
	for _, a := range v.Assignments {
		if a.Trusted {
			a.Source += ", trusted"
		}
		cli.Printf(t, "  assigned   %s  %s, from %s\n", cli.Cell(a.Address), cli.Cell(cmp.Or(uses[a.Use], a.Use)), cli.Cell(a.Source))
	}
	for _, n := range v.NICs {
		cli.Printf(t, "  nic        %s  %s  %s  %s%s\n", n.MAC, cli.Cell(n.Tap), cli.Cell(n.Network), cli.Cell(strings.Join(n.Addresses, ", ")),
			openText(n.Enforceable))
	}
	for _, d := range v.Devices {
		note := cli.Cell(d.Listen)
		if !d.Enforceable {
			note = "can't be blocked: " + cli.Cell(d.Why)
		}
		cli.Printf(t, "  device     %s  %s  %s  (traffic is not counted)\n", cli.Cell(d.Name), cli.Cell(d.Type), note)
	}
	if m := v.Migration; m != nil {
		cli.Printf(t, "  migration  %s since %s, begun %s\n", cli.Cell(migrationText(m)), cli.LocalTime(m.ChangedAt), cli.LocalTime(m.StartedAt))
	}
	if s := v.Sighting; s != nil {
		cli.Printf(t, "  seen       %s on %s, %s (not committed yet)\n", cli.Cell(s.Phase), cli.Cell(s.Node), cli.LocalTime(s.At))
	}
	if !v.DoNotBlockUntil.IsZero() {
		cli.Printf(t, "  protect    not blocked for unpaid before %s\n", cli.LocalTime(v.DoNotBlockUntil)+lastDay(v.DoNotBlockUntil))
	}
	if v.SourceGuard != "inherit" || v.GuardedSource != nil {
		cli.Printf(t, "  anti-spoof %s%s\n", v.SourceGuard, boundTo(v.GuardedSource))
	}
	if v.SynProxy != nil {
		cli.Printf(t, "  SYN proxy  %s\n", proxyText(v.SynProxy))
	}
	for _, fact := range factsOf(t, v.Details) {
		cli.Printf(t, "  %-10s %s\n", fact.Name, cli.NameActors(t, fact.Text))
	}
	effect := restrictionText(&v.Restriction)
	if v.State == "gone" && len(v.Blocks) > 0 {
		effect = ", which has no effect: the VM is gone"
	}
	by := blockedBy(v.Blocks, v.OtherReasons)
	if v.Restriction.OnlyProtects {
		by = "no; protected " + by
	}
	cli.Printf(t, "  blocked    %s%s\n", by, effect)
	return nil
}

// factsOf returns what features report about a VM.
func factsOf(t console.Terminal, details wire.Details) (all []feature.Fact) {
	g, ok := t.(*cli.Globals)
	if !ok {
		return nil
	}
	for _, f := range g.Build.Features() {
		if document, known := details[f.Name]; known && f.Describe != nil {
			all = append(all, f.Describe(document, cli.LocalTime)...)
		}
	}
	return all
}

// proxyText says for which ports the node of a VM answers connection requests.
func proxyText(p *client.SynProxy) string {
	var ports []string
	for _, one := range p.Ports {
		ports = append(ports, one.String())
	}
	text := strings.Join(ports, ", ")
	if p.Why != "" {
		return "NOT in force for " + text + ": " + cli.Cell(p.Why)
	}
	return cli.Cell(p.Node) + " answers connection requests to " + text
}

// restrictionText returns text to append to the blocks of a VM: what they stop.
func restrictionText(r *client.Restriction) string {
	if r.Verdict == wire.VerdictNotEnforced {
		return ": " + cli.Cell(r.Text()) + "; " + cli.Cell(r.Node) + ": " + cli.Cell(r.NotInForce)
	}
	if r.NotInForce != "" {
		return ": NOT in force on its node yet; " + cli.Cell(r.NotInForce)
	}
	if r.NotLifted != "" {
		return ": may still be affected by a block that is over; " + cli.Cell(r.NotLifted)
	}
	switch r.Level {
	case "none":
		if r.Verdict == wire.VerdictPlanned || r.Verdict == wire.VerdictUncertain {
			return ": " + cli.Cell(r.Text())
		}
	case "full":
		return ": cut off"
	case "partial":
		if len(r.What) == 0 { // the caller may not see what is stopped
			return ": in part"
		}
		return ": " + cli.Cell(strings.Join(r.What, ", "))
	}
	return ""
}

// boundTo says to which source addresses a VM is limited.
func boundTo(s *client.SourceGuard) string {
	if s == nil {
		return ""
	}
	what := "not bound"
	switch {
	case s.MACs && s.Addresses:
		what = "bound to its hardware addresses and addresses"
	case s.MACs:
		what = "bound to its hardware addresses"
	}
	if s.Node != "" {
		what += " on " + cli.Cell(s.Node)
	}
	if s.Why != "" {
		what += ", since " + cli.Cell(s.Why)
	}
	return fmt.Sprintf("; %s; dropped %s", what, cli.Count(s.Dropped.Packets, "packet"))
}

// VMSetCmd changes those declared properties of a VM that are given as flags.
type VMSetCmd struct {
	VM           string   `arg:"" name:"vm" sets:"id" names:"vm" help:"VM id, or a unique name."`
	Name         *string  `clear:"" single:"" help:"New name. On a VM that a hypervisor reports, its next report brings the hypervisor's name back."`
	Owner        *string  `clear:"" help:"Account that owns it; empty for none. If the platform names the owner, change it there."`
	Address      []string `sets:"addresses" sep:"none" single:"" help:"Address or prefix routed to the VM; can be repeated. Replaces those declared before."`
	NoAddresses  bool     `help:"Declare no addresses."`
	Create       bool     `help:"Declare a VM that no node has seen yet."`
	AntiSpoofing *string  `sets:"source_guard" enum:"on,off,report,inherit" placeholder:"MODE" help:"Anti-spoofing: on lets it use only its registered addresses, off any; report only records what on would drop; inherit follows the settings."`
	Force        bool     `help:"Do it even if a block then cuts off other VMs, or an address from which the fleet is administered."`

	SameCustomer bool `help:"With --owner: the new account is the same customer, so the VM keeps its exemptions and settings."`
	NewCustomer  bool `help:"Confirm that the owner is another customer than before. That ends the filters and the blocks on addresses that the VM has kept."`
	Yes          bool `help:"Do not ask before the owner changes. The command asks only on a terminal."`
	Writing
}

// Run implements the command.
func (c *VMSetCmd) Run(ctx context.Context, g *cli.Globals, t console.Terminal, api *client.Client) error {
	if c.SameCustomer && (c.Owner == nil || *c.Owner == "") {
		return cli.Usagef("--same-customer needs the customer's account: give --owner")
	}
	if c.SameCustomer && c.NewCustomer {
		return cli.Usagef("--same-customer and --new-customer exclude each other")
	}
	if c.NoAddresses && len(c.Address) > 0 {
		return cli.Usagef("--no-addresses and --address exclude each other")
	}
	if !c.Create && !c.NewCustomer && c.Name == nil && c.Owner == nil && len(c.Address) == 0 && !c.NoAddresses && c.AntiSpoofing == nil {
		return cli.Usagef("nothing to change: see palisade vm set --help")
	}
	var previous *client.VM
	return RetryOnConflict(c.write(), func(write client.Write) error {
		v, err := api.VM(ctx, c.VM)
		if cli.IsNotFound(err) && c.Create {
			v, err = client.VM{ID: c.VM}, nil
		}
		if err != nil {
			return err
		}
		if previous != nil && !c.isSameTarget(previous, &v) {
			return &client.Problem{Status: http.StatusConflict, Code: wire.CodeConflict,
				Detail: c.VM + " now names another VM or has another owner, so nothing was changed; check it with palisade vm show"}
		}
		previous = &v
		return c.set(ctx, g, t, api, v, write)
	})
}

// isSameTarget reports whether a retry would still change the VM that the user meant, and not one of another customer.
func (c *VMSetCmd) isSameTarget(before, now *client.VM) bool {
	gotFirstOwner := before.Owner == "" && (c.Owner == nil || *c.Owner == now.Owner)
	return now.ID == before.ID && now.Life == before.Life && (now.Owner == before.Owner || gotFirstOwner)
}

// set applies the flags to v and saves it. It fails if the VM has changed since v was read.
func (c *VMSetCmd) set(ctx context.Context, g *cli.Globals, t console.Terminal, api *client.Client, v client.VM, write client.Write) error {
	body := client.VMRequest{Name: v.Name, Owner: v.Owner, Addresses: v.Declared, DoNotBlockUntil: v.DoNotBlockUntil}
	replace(&body.SourceGuard, c.AntiSpoofing)
	replace(&body.Name, c.Name)
	replace(&body.Owner, c.Owner)
	if c.NoAddresses || len(c.Address) > 0 {
		body.Addresses = c.Address
	}
	write.IfMatch, write.Force = v.Revision, c.Force
	body.SameCustomer, body.NewCustomer = c.SameCustomer, c.NewCustomer
	if !c.Yes && write.Preview == nil && g.IsInteractive() {
		if err := c.confirm(ctx, g, api, &v, &body); err != nil {
			return err
		}
	}
	before := v.Declared
	v, err := change(write, v, func(w client.Write) (client.VM, error) { return api.PutVM(ctx, v.ID, body, w) })
	after := &v
	if write.Preview != nil {
		after = write.Preview.Would.VM
	}
	if err == nil && after != nil && len(c.Address) > 0 {
		noteReplaced(t, before, after.Declared)
		for _, s := range after.SharedAddresses {
			t.Note("palisade: warning: VM %s has %s too, so a block of either VM may cut off both\n", cli.Cell(s.VM), s.Prefix)
		}
	}
	if err == nil && after != nil && len(after.OwnerEffects) > 0 {
		warning, _, _ := strings.Cut(after.Warning, ". PUT ") // that advice is for programs
		t.Note("palisade: warning: %s\n", cli.Cell(warning))
	}
	return printOutcome(t, write, err, func() error { return printVM(t, &v) })
}

// noteReplaced names the declared addresses that --address has removed, because a user who wanted to add an address does not expect that.
func noteReplaced(t console.Terminal, before, after []string) {
	lost := slices.DeleteFunc(slices.Clone(before), func(address string) bool { return slices.Contains(after, address) })
	if len(lost) > 0 {
		t.Note("note: no longer declared: %s (--address replaces all; repeat it for each that is to stay)\n", cli.Cell(strings.Join(lost, ", ")))
	}
}

// VMRmCmd removes a VM from the fleet's state.
type VMRmCmd struct {
	VM string `arg:"" name:"vm" sets:"id" names:"vm" help:"VM id, or a unique name."`
	Writing
}

// Run implements the command.
func (c *VMRmCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	write := c.write()
	err := api.ForgetVM(ctx, c.VM, write)
	return printOutcome(t, write, err, func() error { return cli.PrintDone(t, "%s is forgotten\n", cli.Cell(c.VM)) })
}
