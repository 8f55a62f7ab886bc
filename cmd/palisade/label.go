package main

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

// labelled is for a table's cell. CSV keeps the bare name, because programs read it.
func (l listing) labelled(name, label string) string {
	if l.csv {
		return name
	}
	return text.Labelled(name, label)
}

// withLabel returns the VMs and the accounts that have a label, in any case. An error ends the search.
func withLabel(ctx context.Context, api *client.Client, label string) (vms []client.VM, accounts []string) {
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
	api, err := g.quietClient()
	if err != nil || !takesTarget || word == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	vms, accounts := withLabel(ctx, api, word)
	if len(vms)+len(accounts) == 0 {
		return
	}
	const limit = 10
	g.Note("note: %q is a label, which customers choose. Give the id instead:\n", word)
	for _, vm := range vms[:min(len(vms), limit)] {
		g.Note("  VM %s (%s) of %s\n", cell(vm.ID), vm.State, cell(text.Labelled(vm.Owner, vm.OwnerLabel)))
	}
	for _, account := range accounts[:min(len(accounts), limit)] {
		g.Note("  account %s\n", cell(account))
	}
	if max(len(vms), len(accounts)) > limit {
		g.Note("  and more; see palisade vm ls --search\n")
	}
}

// lookupTimeout is short, because the word may only be a mistyped command.
const lookupTimeout = wan.CallTimeout
