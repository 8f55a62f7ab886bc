package image

import "testing"

func TestThePortOfAnotherProtocolIsTheLastChoice(t *testing.T) {
	for want, exposed := range map[uint16][]uint16{3000: {22, 3000}, 80: {53, 80, 443}, 8025: {1025, 8025}, 3306: {3306}} {
		if got := (&Config{Ports: exposed}).Port(); got != want {
			t.Errorf("of %v, the app gets %d", exposed, got)
		}
	}
}
