package proxmox

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyVNetsAreManaged(t *testing.T) {
	n := copied(t, "pve1")
	n.only(t, "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0\nnet3: virtio=BC:24:11:00:00:02,bridge=shop,firewall=1\n")
	if err := os.MkdirAll(filepath.Join(n.dir, "sdn"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		config, want string
		problems     int
	}{
		{config: `{"zones":{"ids":{"z":{"type":"vlan","bridge":"vmbr0"}}},"vnets":{"ids":{"shop":{"zone":"z","tag":7}}}}`, want: "proxmox"},
		{config: `{"version":3,"vnets":{"ids":{}}}`},
		{config: ""},
		{config: `{"vnets":`, problems: 1},
	} {
		n.put(t, "sdn/.running-config", c.config)
		l, err := n.list()
		if err != nil {
			t.Fatal(err)
		}
		if nics := l.VMs[0].NICs; nics[0].ManagedBy != "" || nics[1].ManagedBy != c.want || len(l.Odd) != c.problems {
			t.Errorf("%s: NICs %+v, problems %q", c.config, nics, l.Odd)
		}
	}
}
