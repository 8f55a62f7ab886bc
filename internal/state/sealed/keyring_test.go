package sealed

import (
	"errors"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/pki"
)

func TestAnEarlierKeyOpensNothingNew(t *testing.T) {
	fleet := apitest.New(t)
	fleet.Form()
	ring := Keyring{pki.NewSecret()}
	secrets := &Secrets{View: fleet.View, Keys: func() [][]byte { return ring }}
	purpose := pki.Purpose("kind", apitest.FleetID, "id")
	first, _ := pki.Seal(ring.Current(), "p", []byte("first"))
	for generation := uint64(1); generation <= 3; generation++ {
		stolen := ring
		next, earlier, err := ring.Next(apitest.FleetID)
		if err != nil {
			t.Fatal(err)
		}
		fleet.Apply(fsm.ReplaceSealKey{Generation: generation, Earlier: earlier})
		f, _ := fleet.View().Fleet()
		if Unlock(f, stolen...) != nil {
			t.Fatal("an earlier key unlocks the keyring")
		}
		ring = Unlock(f, stolen.Current(), next.Current())
		if got, err := ring.Open("p", first); string(got) != "first" || !ring.Outdated("p", first) {
			t.Errorf("the first secret is %q (%v), or not outdated", got, err)
		}
		latest, err := secrets.Seal("kind", "id", []byte("latest"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := stolen.Open(purpose, latest); !errors.Is(err, pki.ErrSealed) || ring.Outdated(purpose, latest) {
			t.Errorf("earlier keys open a new secret (%v), or it is outdated", err)
		}
	}
}
