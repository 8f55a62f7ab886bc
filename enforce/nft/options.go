package nft

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
)

// Options of a Kernel, Lists or Tables. The zero value is useful.
type Options struct {
	Logger *slog.Logger // default: none
	Table  string       // name of the tables in all families; default "palisade"
	// NetNS is a file descriptor of the network namespace to work in; 0 is that of the caller. It is used for each connection and must stay
	// open until Close.
	NetNS int
	// ExactSize is the size to which sets of single addresses and of interfaces grow, and MaskedSize that for sets of prefixes. TapSize is the
	// first size of a set of interfaces or one with a treatment of its own. Defaults: 196,608, 16,384 and 256. A new set has room for at
	// most 24,576 elements, and a full one is replaced by a set of at least double size. Growing is expensive, because each element is
	// copied and read back.
	ExactSize, MaskedSize, TapSize uint32
	// ChunkElements limits how many elements one transaction changes. Default 1,000: an urgent change by another program then waits about 1
	// ms for ours.
	ChunkElements int
	// BufferBytes is the size of the socket's receive buffer and of its send buffer. Default 4 MiB.
	BufferBytes int
	// Dormancy decides whether new tables are made dormant. Default: never.
	Dormancy Dormancy
	// Changes is shared by every Kernel, Lists and Tables that works in the namespace. Default: a new one.
	Changes *Changes
}

const defaultBuffer = 4 << 20

// withDefaults sets defaults and validates. The defaults of table and chunk differ between blocks and lists.
func (o Options) withDefaults(table string, chunkElements int) (Options, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.Table = cmp.Or(o.Table, table)
	if !regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9_]{0,63}$`).MatchString(o.Table) {
		return o, fmt.Errorf("table name %q: want a letter, then at most 63 letters, digits and _", o.Table)
	}
	o.ExactSize = cmp.Or(o.ExactSize, 196_608)
	o.MaskedSize = cmp.Or(o.MaskedSize, 16_384)
	o.TapSize = cmp.Or(o.TapSize, 256)
	if size := max(o.ExactSize, o.MaskedSize, o.TapSize); size > 1<<24 {
		return o, fmt.Errorf("sets of size %d: want at most %d", size, 1<<24)
	}
	o.ChunkElements = cmp.Or(o.ChunkElements, chunkElements)
	o.BufferBytes = cmp.Or(o.BufferBytes, defaultBuffer)
	o.Changes = cmp.Or(o.Changes, NewChanges())
	if o.ChunkElements < 0 || o.BufferBytes < 0 || o.NetNS < 0 {
		return o, errors.New("ChunkElements, BufferBytes and NetNS must not be negative")
	}
	return o, nil
}
