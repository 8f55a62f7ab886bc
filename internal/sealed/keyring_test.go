package sealed

import (
	"errors"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/pki"
)

func TestAnEarlierKeyOpensNothingNew(t *testing.T) {
	ring := Keyring{pki.NewSecret()}
	first, _ := pki.Seal(ring.Current(), "p", []byte("first"))
	for generation := uint64(1); generation <= 3; generation++ {
		stolen := ring
		next, earlier, err := ring.Next("f")
		if err != nil {
			t.Fatal(err)
		}
		f := &fsm.Fleet{ID: "f", SealKey: fsm.SealKey{Generation: generation, Earlier: earlier}}
		if Unlock(f, stolen...) != nil {
			t.Fatal("an earlier key unlocks the keyring")
		}
		ring = Unlock(f, stolen.Current(), next.Current())
		if got, err := ring.Open("p", first); string(got) != "first" || !ring.Outdated("p", first) {
			t.Errorf("the first secret is %q (%v), or not outdated", got, err)
		}
		latest, _ := pki.Seal(ring.Current(), "p", []byte("latest"))
		if _, err := stolen.Open("p", latest); !errors.Is(err, pki.ErrSealed) || ring.Outdated("p", latest) {
			t.Errorf("earlier keys open a new secret (%v), or it is outdated", err)
		}
	}
}
