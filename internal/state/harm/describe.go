package harm

import (
	"cmp"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// Describe says on one line who is affected, and how.
func (h Harm) Describe(view *fsm.View) string {
	who := h.Target.String()
	if vm, known := view.VM(h.Target.VM); known {
		who = "VM " + cmp.Or(vm.Name, vm.ID)
	}
	if accounts := h.Accounts(view); len(accounts) > 0 && h.Target.Account == "" {
		const named = 3
		who += " of account " + text.FirstFew(accounts, named, ", ")
	}
	if who == "" {
		return text.OneLine(h.Text, ' ')
	}
	return text.OneLine(who+" "+h.Text, ' ')
}

// Accounts returns the customers who are affected, sorted.
func (h Harm) Accounts(view *fsm.View) []string {
	accounts := []string{h.Target.Account}
	if vm, known := view.VM(h.Target.VM); known {
		accounts = append(accounts, vm.Owner)
	}
	if h.Target.Prefix.IsValid() {
		for vm := range view.VMsWithin(h.Target.Prefix) {
			accounts = append(accounts, vm.Owner)
		}
	}
	slices.Sort(accounts)
	return slices.DeleteFunc(slices.Compact(accounts), func(id string) bool { return id == "" })
}
