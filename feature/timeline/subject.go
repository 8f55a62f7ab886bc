package timeline

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// subject is what a caller wants to know about. The zero value is everything.
type subject struct {
	given    bool
	vms      map[string]bool // by id
	accounts map[string]bool
	prefixes []netip.Prefix
	lists    *listsThen
	view     *fsm.View
	actor    string

	// What happened to a VM counts for the account or address that had the VM then. If that is not known, it counts for those that have it
	// now.
	account string
	address netip.Prefix
	has     map[string]bool // VMs that the account or address has now
	had     map[string]bool // VMs that it had at any time
}

func subjectOf(ctx context.Context, f api.Fleet, in *listInput) (s subject, err error) {
	v := f.View()
	s = subject{vms: map[string]bool{}, accounts: map[string]bool{}, has: map[string]bool{}, actor: in.Actor, view: v}
	if in.Search != "" {
		s.search(f, in.Search, api.ReadsEmail(ctx))
	}
	if in.VM != "" {
		vm, err := f.ResolveVM("vm", in.VM)
		refused, _ := errors.AsType[*wire.Problem](err)
		switch {
		case err == nil:
			s.addVM(vm)
		case refused != nil && refused.Code == wire.CodeAmbiguous:
			return s, err
		default: // the state may have forgotten the VM, but the audit still has it
			s.take(in.VM)
		}
	}
	if in.Account != "" {
		s.addAccount(v, in.Account)
	}
	if in.Address != "" {
		p, refused := api.ParsePrefix("address", in.Address)
		if refused != nil {
			return s, api.RefuseField("query.address", in.Address, "%s", refused.Detail)
		}
		s.addPrefix(v, p)
	}
	s.had = map[string]bool{}
	if s.account != "" || s.address.IsValid() {
		for _, vm := range f.Past().VMsOf(v, s.account, s.address) {
			s.had[vm] = true
		}
	}
	return s, nil
}

// search adds the address, VMs or account that the text names. Any other text counts as the name of a person or program.
func (s *subject) search(f api.Fleet, text string, byEmail bool) {
	v := f.View()
	text = strings.TrimSpace(text)
	if p, refused := api.ParsePrefix("search", text); refused == nil {
		s.addPrefix(v, p)
		return
	}
	vm, refused := v.ResolveVM("search", text)
	switch {
	case refused == nil:
		s.addVM(vm)
		return
	case refused.Code == fsm.CodeAmbiguous:
		for vm := range v.VMsNamed(text) {
			s.addVM(vm)
		}
		return
	}
	_, known := v.Account(text)
	for range v.VMsOf(text) {
		known = true
	}
	if known || len(f.ServicesOf(text)) > 0 {
		s.addAccount(v, text)
		return
	}
	_, isUser := v.User(text)
	_, isToken := v.Token(text)
	// A customer's name must not hide what staff have done.
	isActor := isUser || isToken || strings.Contains(text, ":") || actors.IsCalled(actors.Root, text)
	if named := shared.AccountsNamed(v, text, byEmail); len(named) == 1 && !isActor {
		s.addAccount(v, named[0])
		return
	}
	s.actor = text
}

func (s *subject) take(vm string) { s.given, s.vms[vm] = true, true }

// addVM adds a VM with its account and addresses, because blocks on these cover the VM, too.
func (s *subject) addVM(vm *fsm.VM) {
	s.take(vm.ID)
	if vm.Owner != "" {
		s.accounts[vm.Owner] = true
	}
	s.prefixes = append(s.prefixes, vm.AllAddresses()...)
}

// addAccount adds an account with the addresses of its VMs, because blocks on these cut off the account's VMs, too.
func (s *subject) addAccount(v *fsm.View, id string) {
	s.given, s.accounts[id], s.account = true, true, id
	for vm := range v.VMsOf(id) {
		s.has[vm.ID] = true
		s.prefixes = append(s.prefixes, vm.AllAddresses()...)
	}
}

// addPrefix adds addresses with the accounts that have them, because blocks on these accounts cut off the addresses, too.
func (s *subject) addPrefix(v *fsm.View, p netip.Prefix) {
	s.given, s.address = true, p
	s.prefixes = append(s.prefixes, p)
	for vm := range v.VMsWithin(p) {
		s.has[vm.ID] = true
		if vm.Owner != "" {
			s.accounts[vm.Owner] = true
		}
	}
}

// mayHaveHad is false if it does not matter for the subject who had a VM at the time of a moment.
func (s *subject) mayHaveHad(vm string) bool { return s.has[vm] || s.had[vm] }

// includesVM reports whether a moment in the life of a VM is about the subject.
func (s *subject) includesVM(m *Moment) bool {
	switch {
	case s.account != "" && (m.Owner == s.account || m.Former == s.account):
		return true
	case s.vms[m.VM], s.has[m.VM] && (m.had == nil || m.had.Until.IsZero()):
		return true
	case m.had == nil:
		return false
	case s.account != "" && m.had.Owner == s.account:
		return true
	}
	return s.address.IsValid() && slices.ContainsFunc(m.had.Addresses, func(text string) bool {
		p, refused := api.ParsePrefix("address", text)
		return refused == nil && p.Overlaps(s.address)
	})
}

// isAmong reports whether the senders of a moment's filter included an address of the subject then.
func (s *subject) isAmong(m *Moment) bool {
	to := fsm.Target{AllVMs: true}
	if m.Target != nil {
		to = fsm.Target{AllVMs: m.Target.AllVMs, ToVM: m.Target.ToVM, ToAccount: m.Target.ToAccount}
	}
	return slices.ContainsFunc(m.senders, func(senders *fsm.Senders) bool {
		return s.sendsTo(to, func(p netip.Prefix) bool {
			if senders.List != "" {
				return s.lists.entries(senders.List, m.At).Overlap(p)
			}
			return slices.ContainsFunc(senders.Prefixes, p.Overlaps)
		})
	})
}

// sendsTo reports whether the subject can reach a filter's target from an address that the filter names. An account is no sender.
func (s *subject) sendsTo(to fsm.Target, named func(netip.Prefix) bool) bool {
	if s.account != "" {
		return false
	}
	if s.address.IsValid() && named(s.address) {
		return true
	}
	for id := range s.vms {
		vm, known := s.view.VM(id)
		sends := func(p netip.Prefix) bool { return s.view.MayReach(vm, p, to) && named(p) }
		if known && slices.ContainsFunc(vm.AllAddresses(), sends) {
			return true
		}
	}
	return false
}

// includes reports whether a moment is about the subject.
func (s *subject) includes(m *Moment) bool {
	if s.actor != "" && !actors.IsCalled(m.Actor, s.actor) {
		return false
	}
	switch {
	case strings.HasPrefix(m.Type, "mail_"): // elsewhere, they would double the lines of a bulk action
		return m.Target.Account == s.account
	case !s.given:
		return true
	case m.senders != nil && s.isAmong(m):
		return true
	case m.Target != nil && m.Target.AllVMs:
		return len(s.vms)+len(s.has) > 0
	case m.account != "":
		return s.accounts[m.account]
	case m.Target == nil || m.Target.Receiver().VM != "":
		return s.includesVM(m)
	case m.Target.Receiver().Account != "":
		return s.accounts[m.Target.Receiver().Account]
	case m.Target.List != "":
		return len(s.lists.entries(m.Target.List, m.At)) > 0
	}
	p, err := netip.ParsePrefix(m.Target.Prefix)
	if err != nil {
		a, err := netip.ParseAddr(m.Target.Prefix)
		if err != nil {
			return false
		}
		p = netip.PrefixFrom(a, a.BitLen())
	}
	for _, own := range s.prefixes {
		if own.Overlaps(p) {
			return true
		}
	}
	return false
}
