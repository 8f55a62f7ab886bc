package filters

import (
	"bytes"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

// list is a list as the kernel holds it, once for all blocks.
type list struct {
	senders
	packed, lengths []byte // from which it was made
}

// listOf returns a list of the shared data. It is the earlier one, which may be nil, unless its content has changed.
func listOf(name string, shared restrict.Shared, earlier *list) *list {
	l := &list{packed: shared[listKey(name)], lengths: shared[lengthsKey(name)]}
	if earlier != nil && bytes.Equal(earlier.packed, l.packed) && bytes.Equal(earlier.lengths, l.lengths) {
		return earlier
	}
	content, _ := fsm.UnpackPrefixes(l.packed) // this package has packed it, and saved records have checksums
	l.senders = sendersOf(nameFor("list", name), content, l.lengths, true)
	return l
}
