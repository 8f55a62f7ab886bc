package platforms

import (
	"os"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/rig"
)

// built is set when the first test needs it. The tests of this package don't run in parallel.
var built rig.Binaries

func TestMain(m *testing.M) {
	testenv.Isolate()
	m.Run()
	_ = os.RemoveAll(built.Dir)
}

func binaries(t *testing.T) rig.Binaries {
	t.Helper()
	testenv.NeedRoot(t)
	if built.Dir == "" {
		var err error
		if built, err = rig.Build(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return built
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
