package statements

import "github.com/palisade/palisade/fsm"

// firstFormatWithCopies is the first format whose releases copy their ledgers to other nodes.
const firstFormatWithCopies = 8

// lacksCopies reports whether a node last ran a release that did not copy its ledger. The state keeps the record of a node that was retired
// in that condition, and the copies of its ledger are then out of date.
func lacksCopies(n *fsm.Node) bool { return n.Format < firstFormatWithCopies }
