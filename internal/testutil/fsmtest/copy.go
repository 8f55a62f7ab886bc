package fsmtest

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

// CheckBlockCopy fails the test if copyOf leaves out a field that both a block and AddBlock have, other than the named ones.
func CheckBlockCopy(t *testing.T, copyOf func(*fsm.Block) fsm.AddBlock, except ...string) {
	t.Helper()
	b := fsm.Block{
		Target: fsm.Target{VM: "1"}, State: fsm.BlockPending, Terms: fsm.Terms{Rate: fsm.Rate{Bits: 1}, Ports: []fsm.PortRange{{}},
			RedirectTo: netip.AddrPortFrom(netip.IPv6Loopback(), 80)},
		StartsAt: time.Now(), EndsAt: time.Now(),
	}
	var names []string
	for _, f := range reflect.VisibleFields(reflect.TypeFor[fsm.AddBlock]()) {
		v := reflect.ValueOf(&b).Elem().FieldByName(f.Name)
		if f.Anonymous || !f.IsExported() || !v.IsValid() || slices.Contains(except, f.Name) {
			continue
		}
		names = append(names, f.Name)
		switch {
		case v.Kind() == reflect.String:
			v.SetString("x")
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.Kind() == reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
		case v.IsZero():
			t.Fatalf("give %s a value in CheckBlockCopy", f.Name)
		}
	}
	op := reflect.ValueOf(copyOf(&b))
	for _, name := range names {
		if op.FieldByName(name).IsZero() {
			t.Errorf("the copy of a block lacks %s", name)
		}
	}
}
