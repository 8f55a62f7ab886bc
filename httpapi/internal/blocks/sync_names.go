package blocks

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/wire"
)

// syncNames finds everything that a line of a sync can mean. It never prefers one meaning to another, because customers choose the names
// of their VMs.
type syncNames struct {
	view       *fsm.View
	servicesOf func(account string) []wire.AccountService
	// What the lines can be, according to the request.
	ids, names, addresses, accounts, prefixes bool
	// numbered has the VMs whose id is a prefix and a number, by the number; nil until it is needed.
	numbered map[string]string
}

func (s *Resource) newSyncNames(v *fsm.View, in *syncInput) *syncNames {
	anything := in.Names == "" && in.By == ""
	vms := anything || in.Names == "vm" && in.By == ""
	return &syncNames{
		view: v, ids: vms || in.By == "id", names: vms || in.By == "name", addresses: vms || in.By == "address",
		accounts: anything || in.Names == "account", prefixes: anything || in.Names == "prefix", servicesOf: s.ServicesOf,
	}
}

// vms reports whether lines can mean VMs.
func (n *syncNames) vms() bool { return n.ids || n.names || n.addresses }

// meanings returns the VMs, the account and the prefix that a line can mean. An address is a prefix only if no VM has it.
func (n *syncNames) meanings(line string) (all []fsm.Target) {
	add := func(t fsm.Target) {
		if !slices.Contains(all, t) {
			all = append(all, t)
		}
	}
	for _, vm := range lookup.VMsCalled(n.view, line, n.ids, n.names) {
		add(fsm.Target{VM: vm.ID})
	}
	if n.accounts && n.isAccount(line) {
		add(fsm.Target{Account: line})
		if id := n.vmNumbered(line); id != "" {
			add(fsm.Target{VM: id})
		}
	}
	prefix, held := n.prefix(line), false
	if n.addresses && prefix.IsSingleIP() {
		for vm := range n.view.VMsWithin(prefix) {
			if vm = vm.WithoutReported(); !slices.ContainsFunc(vm.AllAddresses(), prefix.Overlaps) {
				continue // billing's stale or mistyped address must not choose whom to cut off
			}
			// An upgrade begins to read the hypervisor's assignments, and must not turn a line's block on an address into one on a VM.
			a, _ := vm.Assigned(prefix)
			staysPrefix := n.prefixes && a.Source == fsm.SourceHypervisor && !slices.ContainsFunc(vm.UnassignedAddresses(), prefix.Overlaps)
			if vm.State != fsm.VMGone && !staysPrefix {
				held = true
				add(fsm.Target{VM: vm.ID})
			}
		}
	}
	if n.prefixes && prefix.IsValid() && !held {
		add(fsm.Target{Prefix: prefix})
	}
	return all
}

// prefix returns the address or network in a line; it is not valid if there is none.
func (n *syncNames) prefix(line string) netip.Prefix {
	if !strings.ContainsAny(line, ".:") {
		return netip.Prefix{}
	}
	p, _ := api.ParsePrefix("", line)
	return p
}

// isAccount reports whether the fleet knows an account: it owns VMs or services, something is set for it, or it is blocked.
func (n *syncNames) isAccount(id string) bool {
	for range n.view.VMsOf(id) {
		return true
	}
	for range n.view.OpenOn(fsm.Target{Account: id}) {
		return true
	}
	_, known := n.view.Account(id)
	return known || len(n.servicesOf(id)) > 0
}

// vmNumbered returns the id of a VM that its hypervisor knows by this number: pve-142 for 142. It returns "" if there is none.
func (n *syncNames) vmNumbered(number string) string {
	if !n.vms() || !isNumber(number) {
		return ""
	}
	if n.numbered == nil {
		n.numbered = map[string]string{}
		for vm := range n.view.VMs("") {
			if i := strings.LastIndexByte(vm.ID, '-'); i > 0 && vm.State != fsm.VMGone {
				n.numbered[vm.ID[i+1:]] = vm.ID
			}
		}
	}
	return n.numbered[number]
}

func isNumber(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }

// unknown returns the refusal of a line that means nothing.
func (n *syncNames) unknown(line string) *wire.Problem {
	refuse := func(what string) *wire.Problem {
		p := api.ProblemAt(wire.CodeVMNotFound, api.At("body.vm", line), "no VM has the %s %q", what, api.Echo(line))
		p.Cause = wire.CodeVMNotFound
		return p
	}
	var p *wire.Problem
	switch {
	case n.ids && n.names:
		p = refuse("id or name")
	case n.ids:
		p = refuse("id")
	case n.names:
		p = refuse("name")
	case n.addresses:
		p = refuse("address")
	case n.accounts:
		return api.RefuseField("body", line, "%q is not an account of this fleet, and does not look like the id of one", api.Echo(line))
	default:
		_, refused := api.ParsePrefix("target.prefix", line)
		return api.Refusal(refused, api.Fields{"target.prefix": api.At("body", line)})
	}
	if id := n.vmNumbered(line); id != "" {
		p.Detail += "; ids have the hypervisor's prefix, as in " + id
	}
	return p
}

// ambiguous returns the refusal of a line with several meanings.
func (n *syncNames) ambiguous(line string, meanings []fsm.Target) *wire.Problem {
	const limit = 5
	texts := api.Each(meanings[:min(len(meanings), limit)], func(t fsm.Target) string {
		if vm, known := n.view.VM(t.VM); known {
			return "VM " + vm.ID + " (" + cmp.Or(vm.Name, "no name") + ")"
		}
		return t.String()
	})
	code, advice := wire.CodeAmbiguous, "write the id, and say that the lines are ids, with by=id (--by id)"
	if slices.ContainsFunc(meanings, func(t fsm.Target) bool { return t.VM == "" }) {
		code, advice = wire.CodeInvalid, "say what the lines name, with names=vm, names=account or names=prefix (--vm, --account, --prefix)"
	}
	return api.ProblemAt(code, api.At("body", line), "%q can mean %s; %s", api.Echo(line), strings.Join(texts, " or "), advice)
}
