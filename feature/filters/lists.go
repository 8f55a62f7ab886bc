package filters

import (
	"bytes"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// list is a list as the kernel holds it, once for all blocks.
type list struct {
	senders
	packed, lengths []byte // from which it was made
	// loaded names the last of its sets. That gets its elements after all others have theirs.
	loaded string
}

// listOf returns a list of the shared data. It is the earlier one, which may be nil, unless its content has changed.
func listOf(name string, shared restrict.Shared, earlier *list) *list {
	l := &list{packed: shared[listKey(name)], lengths: shared[lengthsKey(name)]}
	if earlier != nil && bytes.Equal(earlier.packed, l.packed) && bytes.Equal(earlier.lengths, l.lengths) {
		return earlier
	}
	content, _ := fsm.UnpackPrefixes(l.packed) // this package has packed it, and saved records have checksums
	prefix := nameFor("list", name)
	l.senders, l.loaded = sendersOf(prefix, content, l.lengths, true), prefix+"_loaded"
	const ipv4, ipv6 = "0x0800", "0x86dd"
	l.sets = append(l.sets, table.Set{Name: l.loaded, Type: "ether_type", Elements: table.ElementsOf(ipv4, ipv6), Gradual: true})
	return l
}
