package libvirt

import (
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

const (
	oneEntry = `<one:vm xmlns:one="http://opennebula.org/xmlns/libvirt/1.0"><one:uname><![CDATA[bob]]></one:uname>
		<one:name><![CDATA[mail]]></one:name><one:uid>7</one:uid></one:vm>`
	novaPorts = `<n:ports><n:port><n:ip type="fixed" address="198.51.100.11"/><n:ip type="fixed" address="fe80::1"/></n:port>
		<n:port><n:ip type="fixed" address="2001:db8::11"/></n:port></n:ports>`
)

func novaEntry(version, project, ports string) string {
	return fmt.Sprintf(`<n:instance xmlns:n="http://openstack.org/xmlns/libvirt/nova/%s"><n:name>shop</n:name>
		<n:owner><n:user uuid="u1">ann</n:user><n:project uuid="%s">acme</n:project></n:owner>%s</n:instance>`, version, project, ports)
}

func TestPlatformMetadata(t *testing.T) {
	const addresses = "198.51.100.11 2001:db8::11"
	nova := novaEntry("1.1", "p1", novaPorts)
	for name, c := range map[string]struct {
		platform, metadata, owner, hints string
		stopped                          bool
		problems                         int
	}{
		"not chosen":       {metadata: nova + oneEntry},
		"another platform": {platform: "opennebula", metadata: nova},
		"OpenNebula":       {platform: "opennebula", metadata: oneEntry, owner: "opennebula:7"},
		"own entry":        {platform: "opennebula", metadata: oneEntry + `<owner xmlns="urn:palisade">acct-1</owner>`, owner: "acct-1"},
		"Nova 1.0":         {platform: "openstack", metadata: novaEntry("1.0", "p1", ""), owner: "openstack:p1"},
		"Nova 1.1":         {platform: "openstack", metadata: nova, owner: "openstack:p1", hints: addresses},
		"both versions":    {platform: "openstack", metadata: novaEntry("1.0", "p1", "") + nova, owner: "openstack:p1", hints: addresses},
		"two projects":     {platform: "openstack", metadata: novaEntry("1.0", "p2", "") + nova, hints: addresses, problems: 1},
		"no project":       {platform: "openstack", metadata: novaEntry("1.1", "N/A", ""), problems: 1},
		"stopped":          {platform: "openstack", metadata: nova, owner: "openstack:p1", hints: addresses, stopped: true},
	} {
		text := `<domain><name>web</name><metadata>` + c.metadata +
			`</metadata><devices><interface type='bridge'><mac address='52:54:00:00:00:01'/></interface></devices></domain>`
		vm, _, err := read(text, fsm.PhaseRunning, "testdata")
		if err != nil {
			t.Fatal(err)
		}
		if c.stopped {
			vm.Phase = fsm.PhaseStopped
		}
		problems := addPlatform(&vm, text, c.platform)
		var hints []string
		for _, h := range vm.Hints {
			hints = append(hints, h.Address.String())
		}
		if vm.Owner != c.owner || strings.Join(hints, " ") != c.hints || len(problems) != c.problems {
			t.Errorf("%s: owner %q, hints %v, problems %q", name, vm.Owner, hints, problems)
		}
		if vm.Name != "web" || len(vm.NICs[0].Addresses) > 0 {
			t.Errorf("%s: a value that the tenant chose is trusted: %+v", name, vm)
		}
	}
}

func TestPlatformIsDetectedAndReported(t *testing.T) {
	f := newFake(t)
	for _, c := range []struct{ metadata, want string }{{"", ""}, {novaEntry("1.0", "p1", ""), "openstack"}, {oneEntry, "opennebula"}} {
		d := running()
		d.metadata = c.metadata
		f.set(a, d)
		if got, err := New(Options{Socket: f.path}).DetectPlatform(t.Context()); got != c.want || err != nil {
			t.Errorf("detected %q, %v; want %q", got, err, c.want)
		}
	}
	bd := start(t, f, func(o *Options) { o.Platform = "opennebula" })
	bd.await("connected to libvirt", 1)
	if r := <-bd.reports; r.VMs[0].Owner != "opennebula:7" {
		t.Errorf("reported %+v", r.VMs)
	}
}

func TestPlatformLabels(t *testing.T) {
	for _, c := range []struct{ platform, metadata, want string }{
		{"openstack", novaEntry("1.1", "p1", ""), "shop/acme"},
		{"openstack", strings.Replace(novaEntry("1.1", "p1", ""), "acme", "N/A", 1), "shop/"},
		{"opennebula", oneEntry, "mail/bob"},
		{"openstack", oneEntry, "/"},
	} {
		var vm inventory.VM
		addPlatform(&vm, "<domain><metadata>"+c.metadata+"</metadata></domain>", c.platform)
		if got := vm.Label + "/" + vm.OwnerLabel; got != c.want {
			t.Errorf("%s: labels %q, want %q", c.metadata, got, c.want)
		}
	}
}
