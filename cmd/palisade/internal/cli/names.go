package cli

// Values of the tag "names", which says what an argument stands for.
const (
	NamesBlock     = "block"     // a block to change
	NamesAnyBlock  = "any-block" // a block to read, which may be on more than what was typed
	NamesUnblocked = "unblocked" // a block that was just unblocked
	NamesIncident  = "incident"
	NamesProposal  = "proposal" // an incident whose response waits for approval
	NamesResponse  = "response" // an incident whose response waits for approval, or is in force
	NamesVM        = "vm"
	NamesTarget    = "target" // a target of blocks, in a command with the flags of Sort
)

// NamesHelp returns the sentence that a value of the tag "names" adds to the help of an argument.
func NamesHelp(names string) string {
	switch names {
	case NamesBlock, NamesAnyBlock, NamesUnblocked:
		return " Or a VM, an account, an address or a list that has one block."
	case NamesIncident:
		return " Or a VM that has one open incident."
	case NamesProposal:
		return " Or a VM that has one waiting proposal."
	case NamesResponse:
		return " Or a VM that has one open response."
	case NamesVM:
		return " An address stands for the VM that has it."
	}
	return ""
}
