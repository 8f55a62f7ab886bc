//test:race memberlist calls back from its own goroutines

package gossip

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/palisade/palisade/internal/pki"
)

// TestQueueIsBounded: anyone with the gossip key can send any number of messages.
func TestQueueIsBounded(t *testing.T) {
	g := New(Options{})
	for i := range 3 * maxQueued {
		g.enqueue(fmt.Append(nil, "message ", i))
	}
	if n := g.queue.NumQueued(); n > maxQueued {
		t.Errorf("%d messages are queued, at most %d are allowed", n, maxQueued)
	}
}

// TestKeyringForgetsOldKeys also checks that the newest keys are read from the disk after a start.
func TestKeyringForgetsOldKeys(t *testing.T) {
	dir := t.TempDir()
	k, err := LoadKeyring(dir)
	if err != nil {
		t.Fatal(err)
	}
	var keys []Key
	for i := range 2 {
		keys = append(keys, Key{ID: strconv.Itoa(i), Key: pki.NewSecret()})
	}
	for i, now := range []Keys{
		{Epoch: 1, Revision: 5, Primary: "0", Keys: keys},
		{Epoch: 1, Revision: 6, Primary: "1", Keys: keys[1:]},
		{Epoch: 1, Revision: 4, Primary: "0", Keys: keys}, // older than what is known
	} {
		if err := k.Put(now); err != nil {
			t.Fatal(err)
		}
		if got, want := len(k.ring.GetKeys()), []int{2, 1, 1}[i]; got != want {
			t.Errorf("after change %d memberlist has %d keys, want %d", i, got, want)
		}
	}
	reloaded, err := LoadKeyring(dir)
	if err != nil {
		t.Fatal(err)
	}
	if primary, ids, revision := reloaded.Standing(); primary != "1" || len(ids) != 1 || revision != 6 {
		t.Errorf("after a start: primary %s of %v, revision %d", primary, ids, revision)
	}
}
