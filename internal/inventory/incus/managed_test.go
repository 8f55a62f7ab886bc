package incus

import (
	"encoding/json"
	"testing"
)

func TestOnlyNICsOfNetworksAreManaged(t *testing.T) {
	var in instance
	if err := json.Unmarshal([]byte(`{"expanded_devices": {
		"eth0": {"type": "nic", "network": "incusbr0"},
		"eth1": {"type": "nic", "nictype": "bridged", "parent": "br0"}}}`), &in); err != nil {
		t.Fatal(err)
	}
	if nics, _ := in.nics(nil); nics[0].ManagedBy != "incus" || nics[1].ManagedBy != "" {
		t.Errorf("NICs: %+v", nics)
	}
}
