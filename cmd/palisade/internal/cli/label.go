package cli

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/help"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/wan"
)

// Labelled is for a table's cell. CSV keeps the bare name, because programs read it.
func (l Listing) Labelled(name, label string) string {
	if l.CSV {
		return name
	}
	return text.Labelled(name, label)
}

// WithLabel returns the VMs and the accounts that have a label, in any case. An error ends the search.
func WithLabel(ctx context.Context, api *client.Client, label string) (vms []client.VM, accounts []string) {
	for vm, err := range api.VMs(ctx, client.VMFilter{Search: label}) {
		if err != nil {
			break
		}
		if strings.EqualFold(vm.Label, label) {
			vms = append(vms, vm)
		}
		if strings.EqualFold(vm.OwnerLabel, label) && !slices.Contains(accounts, vm.Owner) {
			accounts = append(accounts, vm.Owner)
		}
	}
	return vms, accounts
}

// suggestLabelled prints the ids to use if a command has failed because it got a label in place of a VM or an account.
func (g *Globals) suggestLabelled(ctx context.Context, command *kong.Node, failure error) {
	p, refused := errors.AsType[*client.Problem](failure)
	if !refused || p.Code != wire.CodeNotFound && p.Code != wire.CodeVMNotFound || len(command.Positional) == 0 || g.JSON() {
		return
	}
	takesTarget := slices.ContainsFunc(strings.Fields(help.PathOf(command)), func(word string) bool {
		return slices.Contains([]string{"vm", "account", "block", "unblock"}, word)
	})
	word := command.Positional[0].Target.String()
	api, err := g.QuietClient()
	if err != nil || !takesTarget || word == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, LookupTimeout)
	defer cancel()
	vms, accounts := WithLabel(ctx, api, word)
	if len(vms)+len(accounts) == 0 {
		return
	}
	const limit = 10
	g.Note("note: %q is a label, which customers choose. Give the id instead:\n", word)
	for _, vm := range vms[:min(len(vms), limit)] {
		g.Note("  VM %s (%s) of %s\n", Cell(vm.ID), vm.State, Cell(text.Labelled(vm.Owner, vm.OwnerLabel)))
	}
	for _, account := range accounts[:min(len(accounts), limit)] {
		g.Note("  account %s\n", Cell(account))
	}
	if max(len(vms), len(accounts)) > limit {
		g.Note("  and more; see palisade vm ls --search\n")
	}
}

// LookupTimeout is short, because the word may only be a mistyped command.
const LookupTimeout = wan.CallTimeout
