package guests

import (
	"slices"

	"github.com/palisade/palisade/fsm"
)

// managedByFormat is the first data format with fsm.NIC.ManagedBy.
const managedByFormat = 9

// storableNICs returns NICs without the fields that the fleet can't store until its upgrade is finished.
func storableNICs(view *fsm.View, nics []fsm.NIC) []fsm.NIC {
	if view.Format() >= managedByFormat || view.Writes() >= managedByFormat { // Writes looks at every node
		return nics
	}
	nics = slices.Clone(nics)
	for i := range nics {
		nics[i].ManagedBy = ""
	}
	return nics
}
