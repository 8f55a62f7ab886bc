package soak

import (
	"os"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/rig"
)

func TestMain(m *testing.M) {
	testenv.Isolate()
	m.Run()
}

// TestSlowALightStorm is a small storm with a fixed seed.
func TestSlowALightStorm(t *testing.T) {
	testenv.NeedRoot(t)
	testenv.Take(t, testenv.Fleet)
	b, err := rig.Build(t.Context())
	t.Cleanup(func() {
		if err := os.RemoveAll(b.Dir); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	res, err := Light(t.Context(), Options{Binaries: b, Seed: 20, Times: 40, Untimed: true, Progress: func(line string) { t.Log(line) }})
	for _, f := range res.Figures {
		t.Logf("%s: %g %s", f.Name, f.Value, f.Unit)
	}
	if err != nil {
		t.Error(err)
	}
	for _, f := range res.Failures {
		t.Error(f)
	}
}
