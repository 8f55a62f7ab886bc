package count

import (
	"errors"
	"maps"
	"strings"

	"github.com/cilium/ebpf"
)

// creator is ebpf.NewCollection, except in tests.
type creator func(*ebpf.CollectionSpec) (*ebpf.Collection, error)

// load gives the programs that a method needs to the kernel by calling create. For TCX and tc, the programs for the interface of one VM
// come in two variants that count the same, and only one is loaded. The faster one reads packets in place, for which it must compare
// pointers. Some kernels before Linux 6.6 allow that only with CAP_PERFMON, and get the variant that copies the headers.
func load(spec *ebpf.CollectionSpec, by method, create creator) (*ebpf.Collection, error) {
	maps.DeleteFunc(spec.Programs, func(name string, _ *ebpf.ProgramSpec) bool {
		forSockets := strings.HasPrefix(name, "socket_") || strings.HasPrefix(name, "limit_")
		return forSockets != (by == bySocket)
	})
	if by == bySocket {
		return create(spec)
	}
	kernel, err := create(variant(spec, ""))
	if _, refused := errors.AsType[*ebpf.VerifierError](err); refused {
		return create(variant(spec, copying))
	}
	return kernel, err
}

// copying ends the names of the programs in bpf/count.c that never read a packet in place.
const copying = "_copying"

// variant returns a copy of spec in which from_guest and to_guest are the programs whose names have the suffix.
func variant(spec *ebpf.CollectionSpec, suffix string) *ebpf.CollectionSpec {
	spec = spec.Copy()
	for _, name := range []string{"from_guest", "to_guest"} {
		spec.Programs[name] = spec.Programs[name+suffix]
		delete(spec.Programs, name+copying)
	}
	return spec
}
