package apicmd

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// ResolveArguments replaces what was typed by the ids that the command needs. With verify, it also looks up the names of VMs, which
// the command's own request would resolve.
func ResolveArguments(ctx context.Context, g *cli.Globals, kctx *kong.Context, verify bool) error {
	command := kctx.Selected()
	explicit := slices.ContainsFunc([]string{"vm", "prefix", "account", "list", "remote", "create"}, func(name string) bool {
		f := cli.FlagNamed(command, name)
		return f != nil && f.IsBool() && f.Target.Bool()
	})
	for _, arg := range command.Positional {
		names, word := arg.Tag.Get("names"), arg.Target.String()
		if names == "" || word == "" || explicit {
			continue
		}
		api, err := g.QuietClient()
		if err != nil {
			return err
		}
		switch names {
		case cli.NamesBlock, cli.NamesAnyBlock:
			word, err = resolveBlock(ctx, g, api, word, names == cli.NamesAnyBlock)
		case cli.NamesIncident, cli.NamesProposal, cli.NamesResponse:
			word, err = resolveIncident(ctx, api, word, names)
		case cli.NamesVM:
			word, err = resolveVM(ctx, api, word, verify)
		case cli.NamesUnblocked:
			word, err = resolveUnblocked(ctx, api, word)
		case cli.NamesTarget:
			err = selectSort(ctx, api, command, word)
		}
		if err != nil {
			return err
		}
		arg.Target.SetString(word)
	}
	return nil
}

// selectSort sets --account or --list if that is all that a word can mean. Before a change, it refuses the name of a VM that is also the
// name of a list or of another customer's account.
func selectSort(ctx context.Context, api *client.Client, command *kong.Node, word string) error {
	if addressLike.MatchString(word) || blockID.MatchString(word) {
		return nil
	}
	switch vm, err := api.VM(ctx, word); {
	case cli.IsAbsent(err):
	case err != nil:
		return err
	case vm.ID == word, vm.Owner == word, command.Tag.Has("list"):
		return nil
	}
	targets, err := targetsNamed(ctx, api, word)
	for _, t := range targets {
		cli.FlagNamed(command, "account").Target.SetBool(t.Account != "")
		cli.FlagNamed(command, "list").Target.SetBool(t.List != "")
	}
	return err
}

// resolveVM returns the id of the VM that has an address. Other words stay as they are, unless verify is set.
func resolveVM(ctx context.Context, api *client.Client, word string, verify bool) (string, error) {
	if _, err := netip.ParseAddr(word); err == nil {
		switch ids, err := vmsNamed(ctx, api, word); {
		case err != nil:
			return "", err
		case len(ids) > 1:
			return "", cli.Usagef("%s can mean the VMs %s; give the id", cli.Cell(word), cli.Cell(cli.Some(ids, 10)))
		case len(ids) == 1:
			return ids[0], nil
		}
	}
	if !verify {
		return word, nil
	}
	vm, err := api.VM(ctx, word)
	return vm.ID, err
}

// vmsNamed returns the ids of the VMs that have a word as id, name or address. Customers choose the names, so a name that looks like an
// address never selects a VM: it can only make the address ambiguous.
func vmsNamed(ctx context.Context, api *client.Client, word string) (ids []string, err error) {
	named, err := api.VM(ctx, word)
	if err != nil && !cli.IsAbsent(err) {
		return nil, err
	}
	if err == nil && (named.ID == word || !addressLike.MatchString(word)) {
		ids = append(ids, named.ID)
	}
	address, _ := netip.ParseAddr(word)
	if !address.IsValid() {
		return ids, nil
	}
	contains := func(text string) bool {
		prefix, _ := netip.ParsePrefix(text)
		return text == address.String() || prefix.Contains(address)
	}
	for vm, err := range api.VMs(ctx, client.VMFilter{Search: address.String()}) {
		if err != nil && !cli.IsAbsent(err) {
			return nil, err
		}
		if vm.State != "gone" && slices.ContainsFunc(trustedAddresses(&vm), contains) && !slices.Contains(ids, vm.ID) {
			ids = append(ids, vm.ID)
		}
	}
	if ids != nil && named.ID != "" && !slices.Contains(ids, named.ID) {
		ids = append(ids, named.ID)
	}
	return ids, nil
}

// trustedAddresses returns the addresses of a VM without those that are only hints, which the API lists under no NIC.
func trustedAddresses(vm *client.VM) []string {
	trusted := slices.DeleteFunc(slices.Clone(vm.Declared), func(a string) bool { return !slices.Contains(vm.Addresses, a) })
	for _, nic := range vm.NICs {
		trusted = append(trusted, nic.Addresses...)
	}
	for _, a := range vm.Assignments {
		if a.Use != "allowed" {
			trusted = append(trusted, a.Address)
		}
	}
	return trusted
}

// targetsNamed returns the VM, account or list that a word names, and an error if it names several. An address also names itself, and
// comes first.
func targetsNamed(ctx context.Context, api *client.Client, word string) (targets []client.Target, err error) {
	ids, err := vmsNamed(ctx, api, word)
	if err != nil {
		return nil, err
	}
	var meanings []string
	for _, id := range ids {
		targets, meanings = append(targets, client.Target{VM: id}), append(meanings, "the VM "+id)
	}
	if _, err := api.Account(ctx, word); err == nil {
		targets, meanings = append(targets, client.Target{Account: word}), append(meanings, "an account")
	} else if !cli.IsAbsent(err) {
		return nil, err
	}
	if _, err := api.List(ctx, word); err == nil {
		targets, meanings = append(targets, client.Target{List: word}), append(meanings, "a list")
	} else if !cli.IsAbsent(err) {
		return nil, err
	}
	if len(targets) > 1 {
		return nil, cli.Usagef("%s can mean %s; palisade block ls shows the ids of their blocks", cli.Cell(word), cli.Cell(strings.Join(meanings, " or ")))
	}
	if _, err := netip.ParseAddr(word); err == nil || targets == nil && addressLike.MatchString(word) {
		targets = slices.Insert(targets, 0, client.Target{Prefix: word})
	}
	return targets, nil
}

// resolveBlock returns the id of the only active or pending block on what a word names. If there is none, a wider block counts for
// reading, such as one on the VM's account. Changing that would affect others, so it needs its id.
func resolveBlock(ctx context.Context, t console.Terminal, api *client.Client, word string, reading bool) (string, error) {
	if blockID.MatchString(word) {
		return word, nil
	}
	targets, err := targetsNamed(ctx, api, word)
	if err != nil {
		return "", err
	}
	if targets == nil {
		return "", notFoundf("%q is not the id of a block, and no VM, account or list has this name", word)
	}
	exact, wider, err := blocksApplying(ctx, api, targets)
	if reading && exact == nil {
		exact, wider = wider, nil
	}
	switch {
	case err != nil:
		return "", err
	case len(exact) > 1:
		return "", cli.Usagef("%s has %d blocks; give the id of one:%s", cli.Cell(word), len(exact), blockLines(exact))
	case exact == nil && wider != nil:
		return "", cli.Usagef("%s has no block of its own. Give the id of one that applies to it:%s", cli.Cell(word), blockLines(wider))
	case exact == nil:
		if hint := unlistedFilters(ctx, api, targets[0]); hint != "" {
			return "", notFoundf("%s has no block of its own%s", word, hint)
		}
		return "", notFoundf("%s has no active or pending block; for earlier ones: palisade history %[1]s", word)
	case wider != nil && !t.JSON():
		t.Note("note: other blocks apply to %s, too:%s\n", cli.Cell(word), blockLines(wider))
	}
	return exact[0].ID, nil
}

// blocksApplying returns the active and pending blocks on exactly the targets, and the others that apply to them.
func blocksApplying(ctx context.Context, api *client.Client, targets []client.Target) (exact, wider []client.Block, err error) {
	var causes []wire.BlockedBy
	for _, t := range targets {
		open, err := openBlocks(ctx, api, t)
		if err != nil {
			return nil, nil, err
		}
		r, err := api.Restriction(ctx, t)
		if err != nil && !cli.IsAbsent(err) { // lists and networks have no restriction
			return nil, nil, err
		}
		exact, causes = append(exact, open...), slices.Concat(causes, r.By, r.Planned)
		for _, filter := range r.KeptOutBy {
			if t.Prefix != "" && filter.Target.AllVMs { // an address can be freed from no other filter
				causes = append(causes, wire.BlockedBy{Block: filter.Block})
			}
		}
	}
	for _, cause := range causes {
		if slices.ContainsFunc(slices.Concat(exact, wider), func(b client.Block) bool { return b.ID == cause.Block }) {
			continue
		}
		if b, err := api.Block(ctx, cause.Block); err == nil {
			wider = append(wider, b)
		} else if !cli.IsAbsent(err) {
			return nil, nil, err
		}
	}
	return exact, wider, nil
}

func blockLines(blocks []client.Block) string {
	var lines strings.Builder
	for _, b := range blocks {
		fmt.Fprintf(&lines, "\n  %s  %s  %s, %s, reason %s", b.ID, cli.Cell(targetText(&b)), cli.Cell(what(&b)), b.State, cli.Cell(b.Reason))
	}
	return lines.String()
}

// notFoundf returns the problem with which the API answers an unknown id, so that scripts see the same code for an unknown name.
func notFoundf(format string, args ...any) error {
	return &client.Problem{
		Type: "urn:palisade:problem:not_found", Title: "Not found", Status: http.StatusNotFound, Code: wire.CodeNotFound,
		Detail: fmt.Sprintf(format, args...),
	}
}
