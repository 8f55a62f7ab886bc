package main

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/help"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/wan"
)

// lookupTimeout is short, because the word may only be a mistyped command.
const lookupTimeout = wan.CallTimeout

// find returns the command line that shows the object which a line of one word names. If there is no such object, or the fleet can't be
// asked, it returns mistake, the error of parsing that line.
func (c *rootCmd) find(ctx context.Context, parser *kong.Kong, args []string, mistake error) ([]string, error) {
	unknown, ok := errors.AsType[*help.UnknownError](mistake)
	if !ok || !unknown.Alone || args[unknown.Index] == "" {
		return nil, mistake
	}
	name := args[unknown.Index]
	replace := func(words ...string) []string {
		return slices.Concat(args[:unknown.Index], words, args[unknown.Index+1:])
	}
	if _, err := parser.Parse(replace("version")); err != nil { // reads the flags that say which node to ask
		return nil, mistake
	}
	c.RetryFor = 0
	api, err := c.quietClient()
	if err != nil {
		return nil, mistake
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	commands := commandsShowing(ctx, api, name)
	switch len(commands) {
	case 0:
		return nil, mistake
	case 1:
		return replace(commands[0]...), nil
	}
	var lines []string
	for _, words := range commands {
		lines = append(lines, "palisade "+cell(strings.Join(words, " ")))
	}
	return nil, usagef("%s can mean several things:\n  %s", cell(name), strings.Join(lines, "\n  "))
}

// commandsShowing returns a command for each object with a name, a label or an address. All of these commands only read.
func commandsShowing(ctx context.Context, api *client.Client, name string) (commands [][]string) {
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
	if commands == nil {
		vms, accounts := withLabel(ctx, api, name)
		for _, vm := range vms {
			found(nil, "vm", "show", vm.ID)
		}
		for _, account := range accounts {
			found(nil, "account", "show", account)
		}
	}
	return commands
}
