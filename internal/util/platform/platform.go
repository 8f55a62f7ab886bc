// Package platform names the platforms that manage VMs and their networks, and the accounts of their tenants.
package platform

import "strings"

// The values of inventory.platform in the config file.
const (
	OpenStack  = "openstack"
	OpenNebula = "opennebula"
)

// These platforms manage networks too (fsm.NIC.ManagedBy), but have inventory drivers of their own.
const (
	Proxmox = "proxmox"
	Incus   = "incus"
)

// Account returns the account of a platform's tenant. The prefix keeps it apart from a billing system's client with the same number.
func Account(platform, tenant string) string { return platform + ":" + tenant }

// Of returns the platform of an account that has the form of Account, and "" for other accounts.
func Of(account string) string {
	if name, _, found := strings.Cut(account, ":"); found && (name == OpenStack || name == OpenNebula) {
		return name
	}
	return ""
}
