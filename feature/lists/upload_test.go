package lists

import (
	"net/netip"
	"testing"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/proptest"
)

// setOf returns the set of every step-th of n addresses and networks.
func setOf(n, step int) fsm.PrefixSet {
	var b fsm.PrefixSetBuilder
	for i := 0; i < n; i += step {
		b.Add(netip.PrefixFrom(netip.AddrFrom4([4]byte{11, byte(i >> 16), byte(i >> 8), byte(i)}), 32))
		b.Add(netip.PrefixFrom(netip.AddrFrom16([16]byte{0x20, 0x01, 12: byte(i >> 8), 13: byte(i)}), 112))
	}
	set, _ := b.Set()
	return set
}

// TestUploadAndPatchLeadToTheSame: both ways of replacing a content lead to the same list.
func TestUploadAndPatchLeadToTheSame(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		draw := func(name string) fsm.PrefixSet {
			return setOf(rapid.IntRange(0, 900).Draw(t, name), rapid.IntRange(1, 9).Draw(t, "each of "+name))
		}
		before, after := draw("was"), draw("is")
		op, ok := fsm.PatchFrom(&fsm.List{Name: "feed"}, before, after)
		if !ok {
			t.Fatal("a small change does not fit an op")
		}
		add, err := fsm.UnpackPrefixes(op.Add)
		if err != nil {
			t.Fatal(err)
		}
		remove, err := fsm.UnpackPrefixes(op.Remove)
		if err != nil {
			t.Fatal(err)
		}
		if before.Patch(add, remove).Hash() != after.Hash() {
			t.Fatal("the patch leads to another content")
		}
		var up []byte
		for op := range fsm.UploadOps("u", "feed", "", after) {
			if c, chunk := op.(fsm.AddListChunk); chunk {
				up = append(up, c.Prefixes...)
			}
		}
		if set, err := fsm.UnpackPrefixes(up); err != nil || set.Hash() != after.Hash() {
			t.Fatalf("the upload leads to another content: %v", err)
		}
	})
	if _, ok := fsm.PatchFrom(&fsm.List{}, fsm.PrefixSet{}, setOf(fsm.MaxListPatch+100, 1)); ok {
		t.Error("a patch of more prefixes than allowed")
	}
}
