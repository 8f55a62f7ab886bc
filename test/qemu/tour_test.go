package qemu

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

// TestReleaseTheTourMovesAnAttackedVM runs the three commands of the demo's tour, and then brings the VM back.
func TestReleaseTheTourMovesAnAttackedVM(t *testing.T) {
	testenv.Take(t, testenv.QEMU)
	b, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../docs/getting-started/demo.md")
	tour := regexp.MustCompile("(?s)# An attacked VM moves away\n.*?```sh\n(.*?)```").FindSubmatch(page)
	if tour == nil {
		t.Fatalf("the tour has no commands: %v", err)
	}
	const setUp = `palisade() { "$0" "$@"; }; trap 'palisade response ls || true; palisade demo down' EXIT; `
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", setUp+string(tour[1])+"palisade demo migrate guest1 node-1", b.Palisade)
	cmd.Env = append(os.Environ(), "PALISADE_DEMO="+b.Dir+"/tour", "PALISADE_SOCKET="+b.Dir+"/tour/node-1/palisade.sock")
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	want := regexp.MustCompile(`(?s)flood is detected.*guest1 has moved to node-2.*has kept its connection.*moved from node-2 to node-1`)
	if err != nil || !want.Match(out) {
		t.Errorf("%v; want %s", err, want)
	}
}
