package count

import (
	"slices"
	"testing"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"
)

// withoutPacketPointers is a kernel that refuses the programs that read packets in place.
func withoutPacketPointers(spec *ebpf.CollectionSpec) (*ebpf.Collection, error) {
	for _, p := range spec.Programs {
		if p.Name == "from_guest" || p.Name == "to_guest" {
			return nil, &ebpf.VerifierError{Cause: unix.EACCES, Log: []string{"R1 pointer comparison prohibited"}}
		}
	}
	return ebpf.NewCollection(spec)
}

// withoutCopies is a kernel in which each call of bpf_skb_load_bytes fails.
func withoutCopies(spec *ebpf.CollectionSpec) (*ebpf.Collection, error) {
	for _, p := range spec.Programs {
		for i, in := range p.Instructions {
			if in.IsBuiltinCall() && in.Constant == int64(asm.FnSkbLoadBytes) {
				p.Instructions[i] = asm.Mov.Imm(asm.R0, -1).WithMetadata(in.Metadata)
			}
		}
	}
	return ebpf.NewCollection(spec)
}

func TestAKernelWithoutPacketPointersCountsTheSame(t *testing.T) {
	testFrames(t, byTC, withoutPacketPointers, frameCases())
}

// TestPlainPacketsAreReadInPlace also fails if the verifier refuses the faster programs, which load would hide.
func TestPlainPacketsAreReadInPlace(t *testing.T) {
	plain := []string{"SYN", "SYN to 587 over IPv6", "ACK to 25", "ACK over IPv6", "RST", "UDP", "UDP without data", "memcached over IPv6"}
	cases := slices.DeleteFunc(frameCases(), func(c frameCase) bool { return !slices.Contains(plain, c.name) })
	if len(cases) != len(plain) {
		t.Fatalf("found %d of %d frames", len(cases), len(plain))
	}
	testFrames(t, chooseMethod(true), withoutCopies, cases)
}

// TestAnAddressIsTheSameInPlaceAndCopied: otherwise it would count twice, and a SYN would not find an answer that is read the other way.
func TestAnAddressIsTheSameInPlaceAndCopied(t *testing.T) {
	n := newNode(t)
	m := n.host.open()
	m.attach(n.a.tap, n.b.tap)
	for typ, packets := range map[int][][]byte{
		unix.ETH_P_IP:   {ip4(unix.IPPROTO_UDP, 0, udp(0)), ip4Options(unix.IPPROTO_UDP, udp(0))},
		unix.ETH_P_IPV6: {ip6(unix.IPPROTO_UDP, udp(0)), ip6(unix.IPPROTO_DSTOPTS, extension(unix.IPPROTO_UDP, 0), udp(0))},
	} {
		for _, p := range packets {
			n.a.send(frame(typ, p))
		}
		n.b.wait(2)
		if c := m.read(); c[n.a.tap].Out.Remotes != 1 || c[n.b.tap].In.Remotes != 1 {
			t.Errorf("frames of type %#x: counted %d sources and %d destinations", typ, c[n.b.tap].In.Remotes, c[n.a.tap].Out.Remotes)
		}
	}
}
