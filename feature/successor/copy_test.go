package successor

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestACopyOfABlockHasAllFields(t *testing.T) {
	copyOf := func(b *fsm.Block) fsm.AddBlock { return copied(b, "2", time.Now()) }
	fsmtest.CheckBlockCopy(t, copyOf, "Holder", "EndsOnResale") // only blocks on prefixes have these
}
