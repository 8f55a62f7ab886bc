package debian

import (
	"fmt"
	"time"
)

// startsWithoutAgent calls the package's hook as libvirt does. The machine's link to the guest stands in for the new tap of a blocked VM,
// and then for that of a paying customer's VM.
func (w *firewall) startsWithoutAgent() {
	w.t.Helper()
	const blocked, payer = "c7a5fdbd-edaf-9455-926a-d65c16db1809", "4dea22b3-1d52-d8f3-2516-782e98ab3fa0"
	hook := func(uuid, operation string) (string, error) {
		w.write("/var/domain.xml", fmt.Sprintf("<domain><name>web</name><uuid>%s</uuid><devices><interface type='ethernet'>"+
			"<mac address='52:54:00:00:00:77'/><target dev='eth1'/></interface></devices></domain>", uuid))
		return w.Try("sh", "-c", "/etc/libvirt/hooks/qemu.d/palisade web "+operation+" begin - < /var/domain.xml")
	}
	starts := func(uuid string) {
		w.t.Helper()
		if out, err := hook(uuid, "start"); err != nil || out != "" {
			w.t.Errorf("the hook: %q, %v", out, err)
		}
	}
	w.palisade("vm", "set", blocked, "--create", "--owner", "ann")
	w.palisade("block", "add", "ann", "--account", "--wait")
	w.must("systemctl", "stop", "palisade.service")
	w.must("sed", "-i.real", `s/^driver = "none"/driver = "libvirt"/; s/^# hook_timeout = .*/hook_timeout = "50ms"/`,
		"/etc/palisade/palisade.toml")

	flows := w.flows.start("10.99.1.3", "10.99.2.3")
	w.passing(flows)
	starts(blocked)
	silent(w.t, "a blocked VM has started", flows, time.Now())
	starts(payer)
	w.passing(flows)
	if _, err := hook(payer, "migrate"); err == nil || wants(err.Error(), "hook_strict = false") != nil {
		w.t.Errorf("a migration without the agent: %v", err)
	}
	if files := w.must("find", "/var/lib/palisade", "!", "-user", "palisade"); files != "" {
		w.t.Errorf("the agent can't read these files:\n%s", files)
	}
	w.must("mv", "/etc/palisade/palisade.toml.real", "/etc/palisade/palisade.toml")
}
