package apicmd

import (
	"context"
	"net/netip"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
)

// CommandsShowing returns a command for each object with a name, a label, an IP or an e-mail address. All of these commands only read.
func CommandsShowing(ctx context.Context, api *client.Client, name string) (commands [][]string) {
	found := func(err error, words ...string) {
		if err == nil {
			commands = append(commands, words)
		}
	}
	if _, err := netip.ParsePrefix(name); err == nil {
		return [][]string{{"block", "ls", name}}
	}
	if _, err := netip.ParseAddr(name); err == nil {
		for vm, err := range api.VMs(ctx, client.VMFilter{Search: name}) {
			found(err, "vm", "show", vm.ID)
		}
		if commands == nil {
			return [][]string{{"explain", name}}
		}
		return commands
	}
	if _, err := api.VM(ctx, name); err == nil {
		found(nil, "vm", "show", name)
	} else { // several VMs may have the name
		for vm, err := range api.VMs(ctx, client.VMFilter{Name: name}) {
			if vm.Name == name {
				found(err, "vm", "show", vm.ID)
			}
		}
	}
	_, err := api.Node(ctx, name)
	found(err, "node", "show", name)
	_, err = api.List(ctx, name)
	found(err, "list", "show", name)
	if blockID.MatchString(name) {
		_, err = api.Block(ctx, name)
		found(err, "block", "show", name)
	}
	for _, err := range api.VMs(ctx, client.VMFilter{Owner: name}) {
		found(err, "account", "show", name)
		break
	}
	if commands == nil && strings.Contains(name, "@") {
		for account, err := range api.SearchAccounts(ctx, name) {
			found(err, "account", "show", account.ID)
		}
	}
	if commands == nil {
		vms, accounts := cli.WithLabel(ctx, api, name)
		for _, vm := range vms {
			found(nil, "vm", "show", vm.ID)
		}
		for _, account := range accounts {
			found(nil, "account", "show", account)
		}
	}
	return commands
}
