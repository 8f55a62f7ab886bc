package enforcing

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/palisade/palisade/enforce"
)

// TestPushLeavesNoEmptiedMap: a map never shrinks, so each later change would take as long to walk through it as the largest one.
func TestPushLeavesNoEmptiedMap(t *testing.T) {
	t.Parallel()
	b := newBench(t, 0)
	added := enforce.Element{Prefix: netip.MustParsePrefix("192.0.2.1/32")}
	removed := enforce.Element{Prefix: netip.MustParsePrefix("192.0.2.2/32")}
	before := map[enforce.Element]bool{added: true, removed: false}
	p := pending{view: b.store.View(), want: before}
	if err := b.enforcer.push(t.Context(), &p); err != nil {
		t.Fatal(err)
	}
	if reflect.ValueOf(p.want).UnsafePointer() == reflect.ValueOf(before).UnsafePointer() {
		t.Error("the map of pending changes is used again")
	}
	if add, waits := p.want[removed]; len(p.want) != 1 || add || !waits {
		t.Errorf("pending: %v, want only the removal, which waits until the state has caught up", p.want)
	}
}
