package libvirt

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/inventory"
)

// TestMigrationsAreAskedOfLibvirt: the driver asks for live migrations from daemon to daemon. The definition of a persistent domain moves
// as well.
func TestMigrationsAreAskedOfLibvirt(t *testing.T) {
	f := newFake(t)
	f.set(a, running())
	transient := running()
	transient.transient = true
	f.set(b, transient)
	to := inventory.Destination{Name: "node-7", Address: netip.MustParseAddr("2001:db8::7")}
	for _, uri := range []string{"", "qemu+tcp://{address}/system"} {
		d := New(Options{Socket: f.path + "-ro", MigrateURI: uri, Logger: slog.New(slog.DiscardHandler)})
		for _, vm := range []string{a, b} {
			if err := d.Migrate(t.Context(), vm, to); err != nil {
				t.Fatal(err)
			}
		}
	}
	const live, persistent = "4099", "4123" // live: VIR_MIGRATE_LIVE, PEER2PEER, ABORT_ON_ERROR; persistent adds PERSIST_DEST, UNDEFINE_SOURCE
	want := []string{"qemu+tls://node-7/system " + persistent, "qemu+tls://node-7/system " + live,
		"qemu+tcp://[2001:db8::7]/system " + persistent, "qemu+tcp://[2001:db8::7]/system " + live}
	if !slices.Equal(f.migrated, want) {
		t.Errorf("libvirt was asked for %q, want %q", f.migrated, want)
	}
	d := New(Options{Socket: f.path, Logger: slog.New(slog.DiscardHandler)})
	if size, err := d.Memory(t.Context(), a); err != nil || size != 2<<30 {
		t.Errorf("its memory is %d, %v", size, err)
	}
	full := running()
	full.busy = true
	f.set(a, full)
	for vm, why := range map[string]string{a: "no space", "00000000-0000-0000-0000-00000000000c": "no such domain", "web": "not the UUID"} {
		if err := d.Migrate(t.Context(), vm, to); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v, want %q", vm, err, why)
		}
	}
}
