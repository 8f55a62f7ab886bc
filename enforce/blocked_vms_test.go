package enforce

import (
	"fmt"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestTheTapsOfAVMThatStartsGetItsSavedTreatments(t *testing.T) {
	const limit, ports = Treatment("limit_in_b1_5packets"), Treatment("ports_out_b2_6.25")
	present := map[Element]struct{}{
		{Tap: "vnet0"}: {}, {Tap: "vnet1"}: {}, {Treatment: limit}: {}, {MAC: hw(1), Treatment: limit}: {}, {MAC: hw(1), Treatment: ports}: {},
	}
	for _, c := range []struct {
		vm   BlockedVM
		want string
	}{
		{BlockedVM{}, "[] [vnet0]"},
		{BlockedVM{Treatments: []Treatment{""}}, "[] []"},
		{BlockedVM{Treatments: []Treatment{"of_a_newer_build"}}, "[] []"},
		{BlockedVM{Treatments: []Treatment{"out"}}, "[vnet0 out] [vnet0]"},
		{BlockedVM{Treatments: []Treatment{ports}}, fmt.Sprintf("[%s vnet0 %[1]s] [vnet0]", ports)},
		{BlockedVM{Treatments: []Treatment{limit}}, fmt.Sprintf("[vnet0 %s] [vnet0 %s %[1]s]", limit, hw(1))},
	} {
		d := c.vm.Starts([]fsm.NIC{nic(1, "vnet0"), nic(2, ""), nic(3, "a-name-that-is-too-long")}, present)
		if got := fmt.Sprint(d.Add, " ", d.Remove); got != c.want {
			t.Errorf("%v: %s, want %s", c.vm, got, c.want)
		}
	}
}

func TestAFixedTapStaysBlockedWithoutTheSavedVMs(t *testing.T) {
	if d := (BlockedVM{}).Starts([]fsm.NIC{nic(1, "one-5-0")}, map[Element]struct{}{{Tap: "one-5-0"}: {}}); len(d.Remove) > 0 {
		t.Errorf("it loses %v", d.Remove)
	}
}
