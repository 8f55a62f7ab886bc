package ruleset

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/enforce/nft"
)

func TestBlockedVMsAreSavedWithTheBlocks(t *testing.T) {
	dir := t.TempDir()
	s := NewSaver(slog.New(slog.DiscardHandler), dir, nft.Contents{}, nil)
	saves := func(want string, changes ...enforce.BlockedVMs) {
		t.Helper()
		for _, change := range changes {
			s.Blocked(change)
		}
		if err := errors.Join(s.saveBlocks(false), s.saveVMs()); err != nil {
			t.Fatal(err)
		}
		if vms, err := boot.ReadVMs(dir); fmt.Sprint(vms, err) != want {
			t.Errorf("saved are %v, %v; want %s", vms, err, want)
		}
	}
	type vms = map[string]*enforce.BlockedVM
	in, out := &enforce.BlockedVM{Treatments: []enforce.Treatment{"in"}}, &enforce.BlockedVM{Treatments: []enforce.Treatment{"out"}}
	saves("map[] " + boot.ErrNone.Error())
	saves("map[a:{[in] } b:{[in] }] <nil>", enforce.BlockedVMs{Complete: true, VMs: vms{"a": in}}, enforce.BlockedVMs{VMs: vms{"b": in}})
	saves("map[a:{[out] } b:{[in] }] <nil>", enforce.BlockedVMs{VMs: vms{"a": out}})
	saves("map[b:{[in] }] <nil>", enforce.BlockedVMs{VMs: vms{"a": nil}})
	saves("map[b:{[in] f}] <nil>", enforce.BlockedVMs{VMs: vms{"b": {Treatments: in.Treatments, Fingerprint: "f"}}})
	saves("map[c:{[in] }] <nil>", enforce.BlockedVMs{VMs: vms{"a": in}}, enforce.BlockedVMs{Complete: true, VMs: vms{"c": in}})
	if err := s.writer.Close(); err != nil { // the next blocks go into a new file
		t.Fatal(err)
	}
	saves("map[c:{[in] }] <nil>")

	older := boot.NewBlocksWriter(dir) // a release that saves no VMs may have unblocked them
	if err := errors.Join(s.writer.Close(), older.Begin(boot.Blocks{}), older.Close()); err != nil {
		t.Fatal(err)
	}
	if vms, err := boot.ReadVMs(dir); !errors.Is(err, boot.ErrOutdated) || vms != nil {
		t.Errorf("after another release has run: %v, %v", vms, err)
	}
}
