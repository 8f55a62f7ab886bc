package setup

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/palisade/palisade/agent"
)

// The packaged agent does not run as root. It reads Proxmox VE's files as a member of a group, and Incus and OpenVZ through relays.
const (
	agentUser    = "palisade"
	proxmoxGroup = "www-data"
)

// driverNames returns the names of the configured inventory drivers.
func driverNames(config *agent.InventoryConfig) []any {
	if several, ok := config.Driver.([]any); ok {
		return several
	}
	return []any{config.Driver}
}

// relayUnit returns the package's socket unit that a driver reads, or "" if it needs none or the admin has configured another source.
func relayUnit(config *agent.InventoryConfig, driver string) string {
	var socket string
	switch {
	case driver == "incus":
		socket = config.Incus.Socket
	case driver == "openvz" && len(config.OpenVZ.Command) == 0:
		socket = config.OpenVZ.Socket
	default:
		return ""
	}
	if socket != "" && socket != "/run/palisade-inventory/"+driver+".sock" {
		return ""
	}
	return "palisade-" + driver + ".socket"
}

// GrantAccess lets the packaged agent read the configured hypervisors. It returns a finding for each change that it has made or failed to
// make, so none if it is repeated.
func GrantAccess(ctx context.Context, config *agent.InventoryConfig) (found []Finding) {
	change := func(result string, argv ...string) {
		finding := Finding{"hypervisor", OK, result}
		if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
			finding.Result = Warning
			finding.Text = fmt.Sprintf("the agent needs %q, which failed: %v: %s", strings.Join(argv, " "), err, strings.TrimSpace(string(out)))
		}
		found = append(found, finding)
	}
	for _, driver := range driverNames(config) {
		if unit := relayUnit(config, fmt.Sprint(driver)); unit != "" && !enabledAndActive(ctx, unit) {
			change("enabled "+unit+", which lists the VMs for the agent", "systemctl", "enable", "--now", unit)
		}
		if driver == "proxmox" && !agentInGroup(ctx, proxmoxGroup) {
			change("added the user "+agentUser+" to the group "+proxmoxGroup+", which may read /etc/pve",
				"/usr/sbin/usermod", "-a", "-G", proxmoxGroup, agentUser)
		}
	}
	return found
}

func enabledAndActive(ctx context.Context, unit string) bool {
	return exec.CommandContext(ctx, "systemctl", "is-enabled", unit).Run() == nil &&
		exec.CommandContext(ctx, "systemctl", "is-active", unit).Run() == nil
}

func agentInGroup(ctx context.Context, group string) bool {
	groups, err := exec.CommandContext(ctx, "id", "-nG", agentUser).Output()
	return err == nil && slices.Contains(strings.Fields(string(groups)), group)
}
