package migrate

import (
	"encoding/binary"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestChecksumsOfPings: the sum of all words of a correct message is 0xffff in ones' complement arithmetic.
func TestChecksumsOfPings(t *testing.T) {
	for _, c := range []struct{ id, number uint16 }{{0, 0}, {0x1234, 7}, {0xffff, 0xffff}, {0xf800, 0xffff}} {
		sum := 0
		for b := echoRequest(c.id, c.number); len(b) > 0; b = b[2:] {
			if sum += int(binary.BigEndian.Uint16(b)); sum > 0xffff {
				sum -= 0xffff
			}
		}
		if sum != 0xffff {
			t.Errorf("id %#x, number %#x: the words add up to %#x", c.id, c.number, sum)
		}
	}
}

func TestASilenceThatGoesOnIsNotCalledOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		measured := (&pinger{stop: func() {}, answered: time.Now()}).End(t.Context())
		move := Move{SilenceMS: new(float64(measured.longest.Milliseconds())), Silent: measured.goesOn}
		if text := move.silenceText(); !strings.Contains(text, "still silent after 10.0 s") {
			t.Errorf("a VM that never answers again is described by %q", text)
		}
	})
}
