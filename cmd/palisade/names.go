package main

// Values of the tag "names", which says what an argument stands for.
const (
	namesBlock     = "block"     // a block to change
	namesAnyBlock  = "any-block" // a block to read, which may be on more than what was typed
	namesUnblocked = "unblocked" // a block that was just unblocked
	namesIncident  = "incident"
	namesProposal  = "proposal" // an incident whose response waits for approval
	namesResponse  = "response" // an incident whose response waits for approval, or is in force
	namesVM        = "vm"
	namesTarget    = "target" // a target of blocks, in a command with the flags of Sort
)

func namesHelp(names string) string {
	switch names {
	case namesBlock, namesAnyBlock, namesUnblocked:
		return " Or a VM, an account, an address or a list that has one block."
	case namesIncident:
		return " Or a VM that has one open incident."
	case namesProposal:
		return " Or a VM that has one waiting proposal."
	case namesResponse:
		return " Or a VM that has one open response."
	case namesVM:
		return " An address stands for the VM that has it."
	}
	return ""
}
