package apicmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/networks"
)

// FilterFlags has the flags of "block add" that name where packets come from.
type FilterFlags struct {
	From           []string `sets:"from" xor:"senders" placeholder:"ADDRESS" help:"Drop only what this address or CIDR sends to the VM or account that is TARGET. Can be repeated."`
	FromList       string   `sets:"from" xor:"senders" placeholder:"LIST" help:"Like --from, for the addresses of a list. Also with --all-vms."`
	ExceptFrom     []string `sets:"except_from" xor:"senders" placeholder:"ADDRESS" help:"With --port: close the ports of the VM or account for all but this address or CIDR. Can be repeated."`
	ExceptFromList string   `sets:"except_from" xor:"senders" placeholder:"LIST" help:"Like --except-from, for the addresses of a list."`
}

// FilterEditFlags has the flags of "block edit" that change a filter.
type FilterEditFlags struct {
	From           []string `sets:"from" xor:"senders" placeholder:"ADDRESS" help:"Replace all senders that the filter keeps out. Can be repeated."`
	FromList       string   `sets:"from" xor:"senders" placeholder:"LIST" help:"Like --from, with the addresses of a list."`
	ExceptFrom     []string `sets:"except_from" xor:"senders" placeholder:"ADDRESS" help:"Replace all senders that the filter allows. Can be repeated."`
	ExceptFromList string   `sets:"except_from" xor:"senders" placeholder:"LIST" help:"Like --except-from, with the addresses of a list."`
	Port           []port   `sets:"ports" xor:"ports" placeholder:"PORT" help:"Replace all ports of the filter. Can be repeated."`
	AllPorts       bool     `xor:"ports" help:"Keep the filter's senders out of all ports."`
	Force          bool     `help:"Allow a change that shuts out a sender whom another filter allows. Needs the role admin."`
}

func (f *FilterEditFlags) editsFilter() bool {
	return f.filterPatch() != client.BlockPatch{Force: f.Force}
}

func (f *FilterEditFlags) filterPatch() client.BlockPatch {
	p := client.BlockPatch{From: sendersOf(f.From, f.FromList), ExceptFrom: sendersOf(f.ExceptFrom, f.ExceptFromList), Force: f.Force}
	if len(f.Port) > 0 || f.AllPorts {
		ports := []client.Port{}
		for _, one := range f.Port {
			ports = append(ports, client.Port(one))
		}
		p.Ports = &ports
	}
	return p
}

// sendersOf returns nil if neither prefixes nor a list are given.
func sendersOf(prefixes []string, list string) *wire.Peers {
	if len(prefixes) == 0 && list == "" {
		return nil
	}
	return &wire.Peers{Prefixes: prefixes, List: list}
}

// addFilter turns a request into one for a filter, if the flags name senders.
func (c *BlockAddCmd) addFilter(req *client.BlockRequest) error {
	req.From, req.ExceptFrom = sendersOf(c.From, c.FromList), sendersOf(c.ExceptFrom, c.ExceptFromList)
	switch {
	case req.From == nil && req.ExceptFrom == nil:
		return nil
	case req.Target.Prefix != "" || req.Target.List != "":
		return cli.Usagef("--from and --except-from need a VM or an account as TARGET, as in: palisade block add web1 --from 203.0.113.7")
	case req.ExceptFrom != nil && len(c.Port) == 0:
		return cli.Usagef("--except-from and --except-from-list need --port, as in: palisade block add web1 --port 22 --except-from 192.0.2.0/24")
	}
	req.Target, req.Direction = req.Target.Incoming(), cmp.Or(c.Direction, "in")
	return nil
}

// namedSenders returns the senders that the flags of an unblock name. --from can also name a block, so it counts only with addresses.
func (c *UnblockCmd) namedSenders() (from, exceptFrom *wire.Peers) {
	return sendersOf(sortedPrefixes(c.From), c.FromList), sendersOf(sortedPrefixes(c.ExceptFrom), c.ExceptFromList)
}

// sortedPrefixes returns addresses and CIDRs with commas in between as the API shows them, or nil if one is not valid.
func sortedPrefixes(given string) (all []string) {
	for word := range strings.SplitSeq(given, ",") {
		p, valid := networks.Plain(strings.TrimSpace(word))
		if !valid {
			return nil
		}
		shown := p.String()
		if p.IsSingleIP() {
			shown = p.Addr().String()
		}
		all = append(all, shown)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// openFilters returns the open filters of a VM or an account. Other targets have none.
func openFilters(ctx context.Context, api *client.Client, t client.Target) ([]client.Block, error) {
	if !t.Incoming().IsIncoming() {
		return nil, nil
	}
	return openBlocks(ctx, api, t.Incoming())
}

// chooseFilter returns the ids of the equal filters whose senders the flags name. It returns nil if they name none, or if --from names an
// ordinary block, from which the target is to be freed.
func (c *UnblockCmd) chooseFilter(ctx context.Context, t console.Terminal, api *client.Client) ([]string, error) {
	from, exceptFrom := c.namedSenders()
	if from == nil && !c.liftsFilter() {
		return nil, nil
	}
	all, err := openFilters(ctx, api, c.target(c.Target))
	if err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(slices.Clone(all), func(b client.Block) bool {
		return !hasSenders(b.Terms, from, exceptFrom) || c.Reason != "" && b.Reason != c.Reason
	})
	other, name := "", cli.Cell(c.Target)
	if c.From != "" {
		other, err = resolveBlock(ctx, t, api, c.From, false)
		if cli.ExitCode(err) == cli.ExitUnavailable {
			return nil, err
		}
	}
	switch {
	case len(found) == 0 && (other != "" || c.From != "" && len(all) == 0):
		return nil, nil
	case len(found) == 0:
		return nil, fmt.Errorf("no filter on traffic to %s has exactly these senders, so nothing was lifted%s", name, filtersHint(all))
	case other != "":
		return nil, cli.Usagef("--from %s can mean the senders of %s or the block %s; run palisade unblock %[2]s, or give --from %[3]s",
			cli.Cell(c.From), found[0].ID, other)
	case equalIDs(found) == nil:
		return nil, cli.Usagef("%d filters on traffic to %s have these senders, and none was lifted; choose by id:%s",
			len(found), name, blockLines(found))
	}
	return equalIDs(found), nil
}

// liftsFilter reports whether a flag is given that can only name senders.
func (c *UnblockCmd) liftsFilter() bool {
	return c.FromList != "" || c.ExceptFrom != "" || c.ExceptFromList != ""
}

// unlistedFilters returns an addition to a message that a target has no block: its filters, or those that keep it out. A failed request
// only costs the hint.
func unlistedFilters(ctx context.Context, api *client.Client, t client.Target) (hint string) {
	if t.Prefix == "" {
		own, _ := openFilters(ctx, api, t)
		return filtersHint(own)
	}
	r, _ := api.Restriction(ctx, t)
	for _, filter := range r.KeptOutBy {
		hint = cmp.Or(hint, ". These filters keep it away from VMs, and are lifted by id:") + "\n  " + cli.Cell(filter.What)
	}
	return hint
}

// filtersHint returns an addition to an error that lists filters, "" if there are none.
func filtersHint(blocks []client.Block) string {
	if len(blocks) == 0 {
		return ""
	}
	return ". These filters keep senders away from it, and are lifted by id:" + blockLines(blocks)
}
