package qemu

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/soak"
)

// TestSlowALiveStorm is a small storm of live migrations with a fixed seed. "make storms" runs the long one.
func TestSlowALiveStorm(t *testing.T) {
	testenv.NeedRoot(t)
	l := sharedLab(t)
	testenv.Take(t, testenv.QEMU)
	b, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	res, err := soak.QEMUOn(t.Context(), l.Rig, soak.Options{Binaries: b, Seed: 1, Times: 2, Progress: func(line string) { t.Log(line) }})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range res.Figures {
		t.Logf("%s: %g %s", f.Name, f.Value, f.Unit)
	}
	for _, f := range res.Failures {
		t.Error(f)
	}
}
