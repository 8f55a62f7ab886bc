// Package problemcodes says how to present each problem of docs/problems.md. Notifications and the web page read the same table, codes.tsv.
// The advice is not in it: each node sends that with its problem.
package problemcodes

import (
	_ "embed"
	"strings"
	"sync"
)

// table has a heading, and then a row for each code. Its column view is the path of the web page on which the problem is fixed.
//
//go:embed codes.tsv
var table string

// Code describes a kind of problem.
type Code struct {
	// Fleet is true if the problem concerns the whole fleet, whichever node reports it.
	Fleet bool
	// English and Russian are short names, which begin in lower case.
	English, Russian string
}

//nolint:gochecknoglobals // never changed after the first call
var parsed = sync.OnceValue(func() map[string]Code {
	codes := map[string]Code{}
	_, rows, _ := strings.Cut(table, "\n")
	for row := range strings.Lines(rows) {
		cells := strings.Split(strings.TrimSpace(row), "\t")
		codes[cells[0]] = Code{Fleet: cells[1] == "fleet", English: cells[3], Russian: cells[4]}
	}
	return codes
})

// All returns the problems that this build knows, by code. Callers must not change the map.
func All() map[string]Code { return parsed() }
