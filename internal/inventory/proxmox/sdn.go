package proxmox

import (
	"encoding/json"
	"strings"

	"github.com/palisade/palisade/internal/util/platform"
)

// sdnConfig is the SDN configuration that was last applied. The file vnets.cfg won't do, because it includes pending changes.
type sdnConfig struct {
	VNets struct {
		IDs map[string]struct{} `json:"ids"`
	} `json:"vnets"`
}

// readSDN sets a.sdn. Like Proxmox VE, it takes a file that is not valid JSON for a configuration without VNets.
func (a *assigned) readSDN() error {
	data, err := a.read("sdn", ".running-config")
	if len(data) == 0 || err != nil {
		return err
	}
	if err := json.Unmarshal(data, &a.sdn); err != nil {
		a.odd = append(a.odd, "sdn/.running-config: "+err.Error())
	}
	return nil
}

// managerOf returns fsm.NIC.ManagedBy for a NIC in a bridge. A VNet's bridge has the name of the VNet.
func (c sdnConfig) managerOf(bridge string) string {
	if _, isVNet := c.VNets.IDs[bridge]; isVNet {
		return platform.Proxmox
	}
	return ""
}

// bridgeOf returns the bridge among the parameters of a NIC, "" if there is none.
func bridgeOf(params string) string {
	for param := range strings.SplitSeq(params, ",") {
		if bridge, found := strings.CutPrefix(strings.TrimSpace(param), "bridge="); found {
			return bridge
		}
	}
	return ""
}
