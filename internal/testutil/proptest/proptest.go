// Package proptest runs property tests with a fixed seed, so that the same code always gives the same result.
package proptest

import (
	"flag"
	"sync"
	"testing"

	"pgregory.net/rapid"
)

const seedFlag = "rapid.seed"

// seedOnce guards the flag: tests may run in parallel.
var seedOnce sync.Once //nolint:gochecknoglobals // rapid reads its seed from a flag of the process

// Check is rapid.Check with seed 1, unless -rapid.seed names another one. To search for new failures:
//
//	go test ./PACKAGE -run TEST -args -rapid.seed=N -rapid.checks=100000
func Check(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	seedOnce.Do(func() {
		if f := flag.Lookup(seedFlag); f.Value.String() == f.DefValue {
			if err := flag.Set(seedFlag, "1"); err != nil {
				t.Fatal(err)
			}
		}
	})
	rapid.Check(t, property)
}
