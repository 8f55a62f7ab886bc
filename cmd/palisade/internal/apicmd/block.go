// Package apicmd has the commands that work through the API, and so on any machine that reaches a node.
package apicmd

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// BlockCmd has the commands for blocks.
type BlockCmd struct {
	Add      BlockAddCmd      `cmd:"" several:"" help:"Block (suspend, ban) a VM, an address, a prefix, an account or a list, now or later, on every node."`
	Ls       BlockLsCmd       `cmd:"" aliases:"list" several:"" list:"created_at,since,lifted_at" help:"List blocks."`
	Show     BlockShowCmd     `cmd:"" several:"" help:"Show a block, where it is in force and what it dropped."`
	Edit     BlockEditCmd     `cmd:"" several:"" help:"Change when a block starts or ends, its note, or the senders and ports of a filter."`
	Confirm  BlockConfirmCmd  `cmd:"" several:"" help:"Confirm a block that was added with --confirm-within, so that it stays."`
	Lift     BlockLiftCmd     `cmd:"" help:"Lift all blocks of a target with the given --reason. For a single block, use unblock."`
	Undo     BlockUndoCmd     `cmd:"" several:"" help:"Take back your unblock of the last 15 minutes. The block keeps its id and its author."`
	Receipts BlockReceiptsCmd `cmd:"" list:"" help:"Show which nodes enforce the block's last change, and wait for them."`
	Bulk     BlockBulkCmd     `cmd:"" help:"Block the addresses in a file; or add, lift and change thousands of blocks from a file of JSON lines."`
	Sync     BlockSyncCmd     `cmd:"" help:"Block exactly the targets in a file for one reason, and lift your other blocks for it: for the nightly list of a billing system."`

	kong.Plugins // commands that features add
}

// Writing has the flags of commands that change something.
type Writing struct {
	Key    string `sets:"Idempotency-Key" placeholder:"KEY" help:"Idempotency key: for a day, the same command with the same key takes effect only once."`
	DryRun bool   `help:"Change nothing; show what would happen, and to which VMs and addresses."`
}

// write returns the options of the request. Those of a dry run have a Preview, which receives what would happen.
func (w *Writing) write() client.Write {
	out := client.Write{Key: w.Key}
	if w.DryRun {
		out.Preview = new(client.Preview)
	}
	return out
}

// Waiting has the flags of commands that can wait until their change is in force.
type Waiting struct {
	Wait    bool          `help:"Wait until every live node has the change in its kernel."`
	Timeout time.Duration `default:"5s" help:"How long to wait, 100ms to 60s."`
	Writing
}

func (w *Waiting) write() client.Write {
	out := w.Writing.write()
	out.Wait, out.Timeout = w.Wait, w.Timeout
	return out
}

// Sort has the flags that say whether TARGET is a VM, a prefix, an account or a list.
type Sort struct {
	VM      bool `name:"vm" xor:"sort" help:"TARGET is a VM, whatever it looks like."`
	Prefix  bool `xor:"sort" help:"TARGET is an address or CIDR."`
	Account bool `xor:"sort" help:"TARGET is an account: all VMs that it owns, now and later."`
	List    bool `xor:"sort" help:"TARGET is the name of a list."`
}

// addressLike matches text that is meant as an address, a range or a CIDR, even if it is not a valid one.
var addressLike = regexp.MustCompile(`^[0-9]+(\.([0-9]+|\*))+([ –—-]+[0-9]+(\.[0-9]+)+)?$|:|/`)

// target returns the target that the text names. Without a flag, text that looks like an address or a CIDR is a prefix, and all other text
// is a VM.
func (s *Sort) target(text string) client.Target {
	switch {
	case s.Account:
		return client.Target{Account: text}
	case s.List:
		return client.Target{List: text}
	case s.Prefix || !s.VM && addressLike.MatchString(text):
		return client.Target{Prefix: text}
	}
	return client.Target{VM: text}
}

// BlockAddCmd blocks a target.
type BlockAddCmd struct {
	Target string `arg:"" optional:"" help:"Address, CIDR, VM id, or a unique name; an account or list with its flag."`
	Sort
	AllVMs     bool   `name:"all-vms" xor:"sort" help:"Instead of TARGET: every VM, now and later. Only with --port, --rate or --from-list; see exemption add."`
	PublicOnly bool   `help:"With --port or --rate: spare traffic between private addresses. Not for an address as TARGET."`
	NewOnly    bool   `help:"With --list, --from or --from-list: these addresses can't connect to your VMs, but your VMs can still connect to them."`
	Kind       string `enum:",${kinds}" default:"" placeholder:"KIND" help:"One of ${kinds}; drop if not given and not implied by --rate, --port or --redirect-to."`
	Direction  string `enum:",both,in,out" default:"" placeholder:"DIRECTION" help:"Seen from the target: both (the default), in (to it) or out (from it). Packets from an attacker have the direction out, if the attacker is TARGET."`
	Rate       rate   `placeholder:"RATE" help:"Limit (throttle) traffic to this rate in each direction, for example 10mbit or 5000pps."`
	Port       []port `sets:"ports" placeholder:"PORT" help:"Drop only these destination ports, for example tcp/25, smtp, udp/1000-2000 or icmp; in and out unless --direction says otherwise. Can be repeated."`
	RedirectTo string `placeholder:"ADDRESS:PORT" help:"Show visitors a page of this HTTP server instead of the node's own page."`
	Reason     string `default:"manual" complete:"unpaid abuse attack maintenance legal manual" help:"Reason code: unpaid, abuse, attack, maintenance, legal, manual or another word. Blocks with different reasons are lifted independently of each other."`
	Note       string `clear:"" help:"Note for your staff."`
	PublicNote string `clear:"" help:"Note for the customer page: why, and what to do."`

	MailCustomer string `enum:",yes,no" default:"" placeholder:"yes|no" help:"Whether the customer is mailed, if mails to customers are on. With no, their page also hides the block until it starts. Default: yes, except for the reasons unpaid and legal."`

	At            moment `sets:"starts_at" xor:"start" placeholder:"TIME" help:"Start at this time: 2h from now, tomorrow 9:00 or 2026-01-31 08:00."`
	In            span   `xor:"start" placeholder:"DURATION" help:"Start after this time, for example 2h."`
	For           span   `sets:"duration" xor:"end" placeholder:"DURATION" help:"End automatically this long after the start, for example 72h or 7d."`
	Until         moment `sets:"ends_at" xor:"end" placeholder:"TIME" help:"End automatically at this time."`
	ConfirmWithin span   `placeholder:"DURATION" help:"End automatically this long after the start, unless it is confirmed before."`
	WhileHeld     *bool  `negatable:"" help:"For a customer's address: end automatically when it goes to another customer. On by default, except for the reason legal, and for addresses that only billing knows; --no-while-held turns it off."`
	Force         bool   `help:"Allow a block that is wider than the settings allow, or that cuts off an administrator. Needs the role admin."`
	Upstream      bool   `help:"Make routers outside of the fleet discard packets to TARGET, too, if an attack fills the uplink."`
	FilterFlags
	Waiting
}

// kind returns the kind that was given, or the one that the other flags imply.
func (c *BlockAddCmd) kind() string {
	switch {
	case c.Kind != "":
		return c.Kind
	case c.Rate.given():
		return "limit"
	case len(c.Port) > 0:
		return "ports"
	case c.RedirectTo != "":
		return "redirect"
	}
	return "drop"
}

// request returns the block that the flags describe.
func (c *BlockAddCmd) request() (client.BlockRequest, error) {
	req := client.BlockRequest{
		Target: c.target(c.Target), Kind: c.kind(), Direction: cmp.Or(c.Direction, "both"), RedirectTo: c.RedirectTo,
		Reason: c.Reason, Note: c.Note, PublicNote: c.PublicNote, StartsAt: c.At.Time, EndsAt: c.Until.Time, Duration: string(c.For),
		ConfirmWithin: string(c.ConfirmWithin), Force: c.Force, Upstream: c.Upstream, PublicOnly: c.PublicOnly,
		MailCustomer: c.MailCustomer, NewOnly: c.NewOnly,
	}
	if c.WhileHeld != nil {
		req.WhileHeld, req.KeepOnAddress = *c.WhileHeld, !*c.WhileHeld
	}
	if c.NewOnly {
		req.Direction = cmp.Or(c.Direction, "out")
	}
	req.Target.AllVMs = c.AllVMs
	if err := c.addFilter(&req); err != nil {
		return req, err
	}
	if c.In != "" {
		req.StartsAt = time.Now().Add(c.In.duration())
	}
	if c.Rate.given() {
		req.Rate = (*client.Rate)(&c.Rate)
	}
	for _, p := range c.Port {
		req.Ports = append(req.Ports, client.Port(p))
	}
	return req, nil
}

// Run implements the command.
func (c *BlockAddCmd) Run(ctx context.Context, g *cli.Globals) error {
	switch kind := c.kind(); {
	case c.Target == "" && !c.AllVMs:
		return cli.Usagef("<target> is empty (see palisade block add --help)")
	case c.Target != "" && c.AllVMs:
		return cli.Usagef("give either a target or --all-vms")
	case kind == "limit" && !c.Rate.given():
		return cli.Usagef("--kind limit needs --rate, for example 10mbit or 5000pps")
	case kind == "ports" && len(c.Port) == 0:
		return cli.Usagef("--kind ports needs --port, for example tcp/25")
	}
	api, err := g.Client()
	if err != nil {
		return err
	}
	req, err := c.request()
	if err != nil {
		return err
	}
	if parts := rangeParts(req.Target); len(parts) == 1 {
		req.Target = client.Target{Prefix: parts[0].String()}
	} else if len(parts) > 1 {
		return c.addRange(ctx, g, api, req, parts)
	}
	write := c.write()
	w, err := c.addUnlessExisting(ctx, g, api, req, write)
	if err != nil {
		return err
	}
	if req.From == nil && req.ExceptFrom == nil {
		c.warnOfIncomingMail(g)
	}
	if preview := write.Preview; preview != nil {
		if b := preview.Would.Block; b != nil {
			warnOfOpenAddresses(ctx, g, api, b)
		}
		return printPreview(g, preview)
	}
	warnOfOpenAddresses(ctx, g, api, &w.Block)
	return printWritten(ctx, g, api, w, c.Wait)
}

// warnOfIncomingMail warns an admin who wants to stop spam, and has not thought of the direction.
func (c *BlockAddCmd) warnOfIncomingMail(t console.Terminal) {
	const smtp = 25
	closesMail := slices.ContainsFunc(c.Port, func(p port) bool { return p.Protocol == "tcp" && p.From <= smtp && smtp <= max(p.From, p.To) })
	if closesMail && c.Direction == "" && !t.JSON() {
		t.Note("palisade: warning: this closes incoming mail too. To stop only sending, use --direction out instead\n")
	}
}

// warnOfOpenAddresses says which addresses of a VM stay open when one of them is blocked. To cut off the VM, the user has to block the VM
// itself. A partial block is not meant to cut it off. An error of this look-up is not reported, because the block does not depend on it.
func warnOfOpenAddresses(ctx context.Context, t console.Terminal, api *client.Client, b *client.Block) {
	address := b.Target.Prefix
	if _, err := netip.ParseAddr(address); err != nil || t.JSON() || condition(b) != isCutOff {
		return
	}
	for vm, err := range api.VMs(ctx, client.VMFilter{Search: address}) {
		if err != nil {
			return
		}
		open := slices.DeleteFunc(slices.Clone(vm.Addresses), func(a string) bool { return a == address })
		if len(open) == len(vm.Addresses) || len(open) == 0 || vm.Restriction.Level == "full" {
			continue
		}
		t.Note("palisade: warning: of VM %s only the address %s is blocked, and these stay open: %s. To cut it off, block the VM: palisade block add %s\n",
			cli.Cell(cmp.Or(vm.Name, vm.ID)), address, cli.Cell(cli.Some(open, 5)), cli.Cell(vm.ID))
	}
}

// BlockLsCmd lists blocks.
type BlockLsCmd struct {
	Target string `arg:"" optional:"" names:"target" help:"Only blocks on exactly this VM, address, CIDR, account or list."`
	Sort
	BlockSelection
	Actor    string `help:"Only blocks that this caller created, for example token:billing."`
	Kind     string `enum:",${kinds}" default:"" placeholder:"KIND" help:"Only blocks of this kind: ${kinds}."`
	State    string `enum:"pending,active,lifted,ended,all" default:"active" help:"pending, active, lifted, ended or all."`
	Bans     bool   `xor:"bans" help:"Only bans: all, or those anywhere inside the CIDR that is TARGET."`
	Archived bool   `help:"Only blocks on archived VMs, which the table of active or pending blocks otherwise leaves out."`
}

// Run implements the command.
func (c *BlockLsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client, list cli.Listing) error {
	f := client.BlockFilter{Reason: c.Reason, Actor: c.Actor, Kind: c.Kind, State: c.State, Search: c.Search}
	switch {
	case c.Target == "":
	case c.Bans && c.target(c.Target).Prefix == "":
		return cli.Usagef("--bans needs an address or a CIDR as TARGET, or no TARGET")
	case c.Bans:
		f.Bans = c.Target
	default:
		target := c.target(c.Target)
		f.VM, f.Prefix, f.Account, f.List = target.VM, target.Prefix, target.Account, target.List
	}
	if f.Bans == "" {
		f.Ban = c.banFilter(ctx, api, c.Bans, list.Interactive && c.Target == "" && c.Actor == "")
	}
	switch open := c.State == "active" || c.State == "pending"; {
	case c.Archived:
		f.TargetArchived = "true"
	case open && c.Target == "" && !t.JSON() && !list.CSV: // programs must find their blocks to lift them
		f.TargetArchived = "false"
	}
	items := api.Blocks(ctx, f)
	if c.Limit > 0 {
		items = limited(t, c.Limit, cli.Recent(list.Since, items))
	}
	blocks := wire.Page[client.Block]{Items: []client.Block{}}
	for b, err := range items {
		if err != nil {
			return err
		}
		blocks.Items = append(blocks.Items, b)
	}
	defer c.noteHiddenBans(t, f.Ban)
	if f.Bans != "" {
		defer noteBlockedLists(ctx, t, api, c.Target)
	}
	if c.Target != "" {
		defer c.noteOthers(ctx, t, api, blocks.Items)
	}
	blocks.Items = slices.Clone(blocks.Items) // noteOthers needs all of them
	switch _, err := list.Since.Apply(&blocks); {
	case err != nil:
		return err
	case t.JSON():
		return t.PrintJSON(blocks)
	case list.CSV:
		return printBlocksCSV(t, blocks.Items)
	}
	if f.Bans != "" && c.State == "active" {
		return printBlocks(t, blocks.Items, "all", time.Now()) // with their states, because some may be paused
	}
	return printBlocks(t, blocks.Items, c.State, time.Now())
}

// noteOthers prints a note if blocks that are not listed also apply to the target, such as a block on the VM's account.
func (c *BlockLsCmd) noteOthers(ctx context.Context, t console.Terminal, api *client.Client, listed []client.Block) {
	if wantsPast := c.State != "active" && c.State != "pending"; wantsPast && !c.List && !t.JSON() {
		t.Note("for past blocks on accounts, networks and lists that include it: palisade history %s\n", cli.Cell(c.Target))
	}
	if hint := unlistedFilters(ctx, api, c.target(c.Target)); hint != "" && !t.JSON() {
		t.Note("This list has only the blocks on %s%s\n", cli.Cell(c.Target), hint)
	}
	r, err := api.Restriction(ctx, c.target(c.Target))
	if err != nil { // the API reports no restriction for lists and networks
		return
	}
	for _, by := range slices.Concat(r.By, r.Planned) {
		if !slices.ContainsFunc(listed, func(b client.Block) bool { return b.ID == by.Block }) {
			t.Note("This list does not have all blocks that apply to %s, which is %s\n", cli.Cell(c.Target), cli.Cell(r.Text()))
			return
		}
	}
}

// tableWidth is the largest width of the table of blocks, in characters. Only long names of VMs exceed it.
const tableWidth = 100

// printBlocks prints a table that fits on a terminal; "block show" has what was left out.
func printBlocks(t console.Terminal, blocks []client.Block, state string, now time.Time) error {
	column := cmp.Or(map[string]string{"pending": "STARTS", "lifted": "LIFTED", "ended": "ENDED"}[state], "SINCE")
	rows := [][]string{{"ID", "TARGET", "WHAT", "REASON", column, "UNTIL", "NODES", "DROPPED"}}
	unless, targetWidth := false, minTargetWidth
	for i := range blocks {
		b := &blocks[i]
		dropped := ""
		if b.Counters != nil {
			dropped = strconv.FormatUint(b.Counters.Packets, 10)
		}
		end := ""
		if at, confirm := ends(b); !at.IsZero() {
			if end = cli.BriefTime(at, now); confirm {
				end, unless = end+" *", true
			}
		}
		target, width := targetCell(b)
		targetWidth = max(targetWidth, width)
		rows = append(rows, []string{b.ID, target, what(b), b.Reason, since(b, now), end,
			fmt.Sprintf("%d/%d", len(b.Receipts), len(b.Receipts)+len(b.Unconfirmed)), dropped})
	}
	if state == "all" {
		rows[0] = append(rows[0], "STATE")
		for i := range blocks {
			rows[i+1] = append(rows[i+1], blocks[i].State)
		}
	}
	for _, row := range rows[1:] {
		for i := range row {
			row[i] = cli.Cell(row[i])
		}
	}
	cli.Fit(rows, tableWidth, map[int]int{1: targetWidth, 2: 7, 3: 7})
	table := cli.NewTable(t, rows[0]...)
	for i, row := range rows[1:] {
		if len(blocks[i].Ports) > 0 && !blocks[i].HasPeers() {
			row[2] = keepLastWord(row[2], what(&blocks[i])) // the direction
		}
		table.Row(row...)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if unless {
		cli.Printf(t, "* unless it is confirmed before\n")
	}
	if len(blocks) > 0 {
		t.Note("times are in %s\n", now.Local().Format("MST (-07:00)")) // the table has no room for the zone
	}
	return nil
}

// since returns when the block came to its present state, or when a pending block will start.
func since(b *client.Block, now time.Time) string {
	switch b.State {
	case "pending":
		return cli.BriefTime(b.StartsAt, now)
	case "active":
		return cli.BriefTime(b.Since, now)
	}
	return cli.BriefTime(b.LiftedAt, now)
}

// ends returns when the block ends by itself, zero if it does not. unlessConfirmed reports whether confirming the block prevents that.
func ends(b *client.Block) (at time.Time, unlessConfirmed bool) {
	switch {
	case b.State == "lifted" || b.State == "ended":
		return time.Time{}, false
	case !b.ConfirmBy.IsZero() && (b.EndsAt.IsZero() || b.ConfirmBy.Before(b.EndsAt)):
		return b.ConfirmBy, true
	}
	return b.EndsAt, false
}

// until returns the time at which the block ends by itself, as text, or "" if it does not.
func until(b *client.Block) string {
	switch at, unlessConfirmed := ends(b); {
	case at.IsZero():
		return ""
	case unlessConfirmed:
		return cli.LocalTime(at) + " unless confirmed"
	default:
		return cli.LocalTime(at)
	}
}

// due returns text to append to a line about the block: when it starts and ends by itself.
func due(b *client.Block) string {
	out := ""
	if b.Paused {
		out = ", returns " + cli.LocalTime(b.StartsAt) + lastDay(b.StartsAt)
	} else if b.State == "pending" {
		out = ", starts " + cli.LocalTime(b.StartsAt)
	}
	if end := until(b); end != "" {
		out += ", ends " + end
	}
	return out
}

// BlockShowCmd shows one block.
type BlockShowCmd struct {
	ID string `arg:"" names:"any-block" help:"Id of the block, for example b17."`
}

// Run implements the command.
func (c *BlockShowCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	b, err := api.Block(ctx, c.ID)
	return cli.Show(t, b, err, func(b *client.Block) error {
		printBlock(t, b)
		return printExemptionsOf(ctx, t, api, client.ExemptionFilter{Block: b.ID}, "exemption")
	})
}

// targetText returns the target of a block for people: with the name of a VM, and with a word before an account or a list.
func targetText(b *client.Block) string {
	t := b.Target
	switch {
	case t.IsIncoming():
		receiver := *b
		receiver.Target = t.Receiver()
		return "to " + targetText(&receiver)
	case t.Account != "":
		return "account " + text.Labelled(t.Account, b.TargetLabel)
	case t.List != "":
		return "list " + t.List
	case b.TargetGone:
		return text.Labelled(t.VM, b.TargetLabel) + " (gone)"
	case t.VM != "" && cmp.Or(b.VMName, t.VM) != t.VM:
		return t.VM + " (" + text.Labelled(b.VMName, b.TargetLabel) + ")"
	}
	return t.String()
}

// ScheduleCmd lists which blocks will start or end by themselves.
type ScheduleCmd struct {
	Bans bool `xor:"bans" help:"Only bans."`
	BlockSelection
}

// Run implements the command.
func (c *ScheduleCmd) Run(ctx context.Context, t console.Terminal, api *client.Client, list cli.Listing) error {
	head := []string{"AT", "WHAT", "ID", "TARGET", "BLOCK", "REASON", "BY"}
	f := client.ScheduleFilter{Ban: c.banFilter(ctx, api, c.Bans, list.Interactive), Reason: c.Reason, Search: c.Search}
	defer c.noteHiddenBans(t, f.Ban)
	items := limited(t, c.Limit, cli.Recent(list.Since, api.FilteredSchedule(ctx, f)))
	return cli.PrintList(t, items, head, func(d client.Due) []string {
		text := map[string]string{"start": "starts", "end": "ends", "unconfirmed": "ends unless confirmed"}[d.What]
		if d.Only != nil {
			d.Block.Target, d.Block.VMName, d.Block.TargetLabel = *d.Only, d.OnlyName, ""
		}
		return []string{cli.LocalTime(d.At), text, d.Block.ID, targetText(&d.Block), what(&d.Block), d.Block.Reason, d.Block.Actor}
	})
}
