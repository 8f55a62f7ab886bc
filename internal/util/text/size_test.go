package text

import (
	"math"
	"testing"
)

func TestSize(t *testing.T) {
	for n, want := range map[uint64][4]string{
		0:               {"0 B", "0 B", "0 B", "0 bytes"},
		999:             {"999 B", "999 B", "999 B", "999 bytes"},
		1500:            {"1.5 KiB", "1.5 kB", "1.5 kB", "1500 bytes"},
		100_000:         {"98 KiB", "100 kB", "100 kB", "100000 bytes"},
		999_499:         {"976 KiB", "999 kB", "999.49 kB", "999499 bytes"},
		999_500:         {"976 KiB", "1 MB", "999.5 kB", "999500 bytes"},
		64 << 20:        {"64 MiB", "67.1 MB", "67.1 MB", "64 MiB"},
		999_999_999_999: {"931 GiB", "1 TB", "999.99 GB", "999999999999 bytes"},
		math.MaxUint64:  {"16 EiB", "18.4 EB", "18.44 EB", "18446744073709551615 bytes"},
	} {
		if got := [4]string{Size(n, Binary), Size(n, Decimal), Size(n, DecimalFloor), Size(n, Exact)}; got != want {
			t.Errorf("%d: got %q, want %q", n, got, want)
		}
	}
	if got := Size(-1, Binary); got != "0 B" {
		t.Errorf("-1: got %q", got)
	}
}
