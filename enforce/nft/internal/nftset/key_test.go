package nftset

import "testing"

func TestNames(t *testing.T) {
	for _, name := range []string{"taps", "macs", "a4_32", "a4_1", "a6_128", "a6_64.2", "taps.17"} {
		b, generation, ok := ParseName(name)
		if !ok || b.Name(generation) != name {
			t.Errorf("%s is read as %+v, generation %d, ok %t", name, b, generation, ok)
		}
	}
	for _, name := range []string{"", "tap", "a4_", "a4_0", "a4_33", "a4_032", "a6_129", "a4_32.", "a4_32.1", "a4_32.02",
		"a4_32.x", "a5_3", "enforced"} {
		if b, _, ok := ParseName(name); ok {
			t.Errorf("%q is accepted as the name of set %v", name, b)
		}
	}
}

func TestTermsOfClasses(t *testing.T) {
	for class, want := range map[string]bool{
		"limit_in": true, "ports_out": true, "reject_in": true, "redirect_out": true,
		"limit": false, "limit_both": false, "gate_in": false, "redirect_in_2": false,
	} {
		terms, ok := Terms(class)
		if ok != want || ok && terms.Class() != class {
			t.Errorf("class %s has the terms %+v, %t", class, terms, ok)
		}
		if !want {
			continue
		}
		if n := testing.AllocsPerRun(10, func() { Terms(class) }); n > 0 {
			t.Errorf("class %s needs %v allocations", class, n)
		}
	}
}
