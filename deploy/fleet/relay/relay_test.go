package relay

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// stampedTap yields a packet each millisecond, with the time as its content, and counts the packets that return by their delay.
type stampedTap struct {
	left   int
	delays map[time.Duration]int
}

func (s *stampedTap) Read(p []byte) (int, error) {
	if s.left == 0 {
		return 0, io.EOF
	}
	s.left--
	time.Sleep(time.Millisecond)
	stamp, err := time.Now().MarshalBinary()
	return copy(p, stamp), err
}

func (s *stampedTap) Write(p []byte) (int, error) {
	var sent time.Time
	err := sent.UnmarshalBinary(p)
	s.delays[time.Since(sent)]++
	return len(p), err
}

func TestPacketsAreDelayedAndDropped(t *testing.T) {
	const sent, delay = 10_000, 75 * time.Millisecond
	for loss, want := range map[float64][2]int{0: {sent, sent}, 0.1: {8700, 9300}, 1: {0, 0}} { // ten standard deviations
		synctest.Test(t, func(t *testing.T) {
			tap := &stampedTap{left: sent, delays: map[time.Duration]int{delay: 0}}
			err := Run(tap, delay, loss)
			if n := tap.delays[delay]; !errors.Is(err, io.EOF) || len(tap.delays) != 1 || n < want[0] || n > want[1] {
				t.Errorf("loss %v: %v, packets by delay: %v", loss, err, tap.delays)
			}
		})
	}
}
