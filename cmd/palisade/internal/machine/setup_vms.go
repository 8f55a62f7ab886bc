package machine

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

// inventoryWait is how long a new agent may take to report its VMs. Drivers give their hypervisor 30 seconds.
const inventoryWait = 40 * time.Second

// reportVMs says which VMs the running agent sees. Only the agent knows that: it has fewer rights than this command.
func reportVMs(ctx context.Context, t console.Terminal, cfg *agent.Config) error {
	if cfg.Inventory.Driver == "none" {
		return nil
	}
	api, err := client.New(client.Options{Socket: cfg.API.Socket, RetryFor: -1})
	if err != nil {
		return err
	}
	limit, cancel := context.WithTimeout(ctx, inventoryWait)
	defer cancel()
	var finding setup.Finding
	for final := false; !final; {
		seen, err := askInventory(limit, api, cfg.Node.ID)
		switch {
		case err == nil:
			finding, final = seen.finding()
		case finding.Text == "" || limit.Err() == nil:
			finding, final = vmFinding(setup.Warning, "the agent can't be asked for its VMs: %v; see palisade vm ls", err), true
		}
		final = final || !loop.Sleep(limit, 250*time.Millisecond)
	}
	reportFindings(t, append([]setup.Finding{finding}, harmOn(ctx, api, cfg.Node.ID)...)...)
	return ctx.Err()
}

// harmOn returns a warning for each known harm to a VM of a node, such as a block that has hit it when the node joined.
func harmOn(ctx context.Context, api *client.Client, node string) (found []setup.Finding) {
	var known struct {
		Items []struct{ VM, Text, Command string }
	}
	warn := func(format string, args ...any) {
		found = append(found, setup.Finding{Check: "blocks", Result: setup.Warning, Text: fmt.Sprintf(format, args...)})
	}
	if err := api.Get(ctx, "/v1/harm", nil, &known); err != nil && !cli.IsAbsent(err) {
		warn("the agent can't be asked whether joining has restricted VMs: %v; see palisade status", err)
	}
	for _, h := range known.Items {
		if vm, err := api.VM(ctx, h.VM); err == nil && vm.Node == node {
			warn("%s; if that is wrong: %s", h.Text, h.Command)
		}
	}
	return found
}

// reportFindings prints findings. With JSON output it prints only the warnings, to standard error.
func reportFindings(t console.Terminal, found ...setup.Finding) {
	if !t.JSON() {
		printFindings(t, found)
		return
	}
	for _, f := range found {
		if f.Result != setup.OK {
			t.Note("%s: %s\n", f.Result, cli.Cell(f.Text))
		}
	}
}

// agentInventory is what an agent says about the VMs of its node.
type agentInventory struct {
	readable   bool
	problem    string   // why the hypervisor is not readable; the agent reports that only after some seconds
	running    int      // according to the hypervisor
	registered []string // names of the VMs that run on the node according to the fleet
}

var inventoryFailing = regexp.MustCompile(`(?m)^palisade_problem\{code="inventory_failing".* 1$`)

func askInventory(ctx context.Context, api *client.Client, node string) (seen agentInventory, err error) {
	var metrics strings.Builder
	if err := api.Download(ctx, "/metrics", &metrics); err != nil {
		return seen, err
	}
	_, value, found := strings.Cut(metrics.String(), "\npalisade_inventory_running_vms ")
	if !found {
		return seen, errors.New("its metrics lack palisade_inventory_running_vms")
	}
	if value, _, _ = strings.Cut(value, "\n"); value == "NaN" {
		if !inventoryFailing.MatchString(metrics.String()) { // the status has the reason, but costs a question to every node
			return seen, nil
		}
		status, err := api.Status(ctx)
		for _, p := range status.Problems {
			if p.Node == node && p.Code == "inventory_failing" {
				seen.problem = p.Text
			}
		}
		return seen, err
	}
	for vm, err := range api.VMs(ctx, client.VMFilter{Node: node}) {
		if err != nil {
			return seen, err
		}
		if vm.State == "running" || vm.State == "migrating" {
			seen.registered = append(seen.registered, vm.Name)
		}
	}
	slices.Sort(seen.registered)
	seen.readable = true
	seen.running, err = strconv.Atoi(value)
	return seen, err
}

// finding describes the inventory. final is false if the agent may only need more time.
func (i agentInventory) finding() (f setup.Finding, final bool) {
	running := cli.Count(i.running, "running VM")
	switch {
	case i.problem != "":
		return vmFinding(setup.Warning, "the agent says: %s", i.problem), true
	case !i.readable:
		return vmFinding(setup.Warning, "the agent has no complete list of this node's VMs yet; see palisade status"), false
	case i.running == 0:
		return vmFinding(setup.Warning, "the agent reads the hypervisor, which lists no running VM"), true
	case len(i.registered) < i.running:
		return vmFinding(setup.Warning, "the agent sees %s, but the fleet has only %d on this node; see palisade status",
			running, len(i.registered)), false
	}
	return vmFinding(setup.OK, "the agent sees %s: %s", running, text.FirstFew(i.registered, 3, ", ")), true
}

func vmFinding(result setup.Result, format string, args ...any) setup.Finding {
	return setup.Finding{Check: "VMs", Result: result, Text: fmt.Sprintf(format, args...)}
}
