package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/linux/hook"
	"github.com/palisade/palisade/internal/state/idscope"
)

// PickPrefixes asks the fleet which prefixes the ids of this machine's VMs need. It returns, by driver, those that the config lacks. A
// prefix that the admin has set stays. If the fleet would refuse this machine, nothing is picked, and the join reports the refusal.
func PickPrefixes(ctx context.Context, cfg *agent.Config, o agent.JoinOptions) (map[string]string, []Finding, error) {
	scopes := cfg.Inventory.IDScopes()
	if len(scopes) == 0 {
		return nil, nil, nil
	}
	back, err := agent.AskForCallBack(ctx, *cfg, o)
	var usage *idscope.Usage
	switch {
	case back != nil && back.IDs != nil && (err == nil || (&agent.RefusedError{Err: err}).Retired()): // then the join takes another node id
		usage = back.IDs
	case isRefusal(err):
		return nil, nil, nil
	default: // without an error, an interrupted join has used the token, and has picked the prefixes before
		return nil, nil, err
	}
	picked, c := map[string]string{}, &checker{}
	for _, own := range scopes {
		section, configured := numberedSection(cfg, own.Driver)
		vms, unread := readVMs(ctx, section)
		var ids []string
		for _, vm := range vms {
			ids = append(ids, vm.ID)
		}
		key := "inventory." + own.Driver + ".prefix"
		prefix, certain := usage.Pick(cfg.Node.ID, own, ids)
		if earlier := usage.PrefixOfLost(machineWith(own, vms)); earlier != "" {
			prefix, certain = earlier, true
		} else if len(usage.Lost) > 0 && configured == "" {
			c.add("VM ids", Warning, "if the VMs of a lost node are to be restored here, first set %s to that node's, and restart the agent. "+
				"Otherwise they get new ids, which the billing system does not know", key)
		}
		switch {
		case configured != "":
			if id := usage.Taken(own, ids); id != "" {
				c.add("VM ids", Failed, "another node has a VM %s, too, so a block would hit both; change %s, or remove it to have one picked", id, key)
			}
		case prefix != own.Prefix:
			picked[own.Driver] = prefix
			c.add("VM ids", OK, "they begin with %s here (%s); a billing module needs that as this server's vm_prefix", prefix, key)
		case !certain && (own.Driver == "proxmox" || unread != nil):
			c.add("VM ids", Warning, "they begin with %s here; if other nodes can have VMs with the same numbers, set another %s", prefix, key)
		}
	}
	return picked, c.found, nil
}

// numberedSection returns the config of a driver that has a prefix, and the prefix that the admin has set.
func numberedSection(cfg *agent.Config, driver string) (section inventory.Section, prefix string) {
	if driver == "openvz" {
		return &cfg.Inventory.OpenVZ, cfg.Inventory.OpenVZ.Prefix
	}
	return &cfg.Inventory.Proxmox, cfg.Inventory.Proxmox.Prefix
}

func machineWith(own fsm.IDScope, vms []inventory.VM) *idscope.Machine {
	machine := &idscope.Machine{Scope: own, MACs: map[string][]fsm.MAC{}}
	for _, vm := range vms {
		machine.MACs[strings.TrimPrefix(vm.ID, own.Prefix)] = (&fsm.VM{NICs: vm.NICs}).MACs()
	}
	return machine
}

// RestoredPrefixes returns, by driver, the prefixes that a new machine's VMs have in a backup and that its config lacks. replaced are the
// nodes that had its address.
func RestoredPrefixes(ctx context.Context, cfg *agent.Config, backup *fsm.View, replaced []string) (map[string]string, error) {
	picked := map[string]string{}
	for _, own := range cfg.Inventory.IDScopes() {
		section, configured := numberedSection(cfg, own.Driver)
		if configured != "" {
			continue
		}
		vms, _ := readVMs(ctx, section) // without them, the name and the address decide
		machine := machineWith(own, vms)
		machine.Name, machine.Replaced = cmp.Or(cfg.Node.Name, cfg.Node.ID), replaced
		prefix, err := machine.PrefixIn(backup)
		if err != nil {
			return nil, fmt.Errorf("%w. Set inventory.%s.prefix in the config to that node's, or to a new one if it replaces none",
				err, own.Driver)
		}
		if prefix != own.Prefix {
			picked[own.Driver] = prefix
		}
	}
	return picked, nil
}

// isRefusal reports whether the fleet would refuse a join, even if it has a leader.
func isRefusal(err error) bool {
	refused, is := errors.AsType[*fsm.Error](err)
	return is && refused.Code != "no_leader" || errors.Is(err, cluster.ErrOtherFleet)
}

// SavePrefixes writes prefixes into the config file, and restarts an agent that is already waiting for the join at socket.
func SavePrefixes(ctx context.Context, path, socket string, prefixes map[string]string) error {
	old, err := hook.ReadConfig(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text := string(old)
	for driver, prefix := range prefixes {
		text = set(text, "inventory."+driver, "prefix", `""`, strconv.Quote(prefix))
		var written struct{ Inventory map[string]any }
		err := toml.Unmarshal([]byte(text), &written)
		if section, _ := written.Inventory[driver].(map[string]any); err != nil || section["prefix"] != prefix { // as with an inline table
			return fmt.Errorf("set inventory.%s.prefix = %q in %s, and repeat the command", driver, prefix, path)
		}
	}
	if err := Write(path, text); err != nil {
		return err
	}
	if managed, err := runService(ctx, path, "try-restart"); managed || err != nil {
		return err
	}
	if conn, err := new(net.Dialer).DialContext(ctx, "unix", socket); err == nil {
		_ = conn.Close()
		return fmt.Errorf("the running agent has not read the new prefix in %s; restart it, and repeat the command", path)
	}
	return nil
}
