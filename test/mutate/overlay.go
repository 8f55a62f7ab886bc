package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// switchPackage exists only in the overlay. It turns mutants on at run time, so that all of them are compiled and linked once.
const switchPackage = "mutantswitch"

// switchSource uses two files with a byte for each mutant. The linker sets their folder: an environment variable would not reach the
// subprocesses of script tests, which get an empty environment.
const switchSource = `package mutantswitch

import (
	"os"
	"sync/atomic"
)

var (
	dir       string
	active, _ = os.ReadFile(dir + "/active")
	reached   = make([]atomic.Bool, len(active))
)

// Ignore is called when an operand is about to decide its condition. It records that, and reports whether this mutant is active.
func Ignore(id int) bool {
	if id >= len(active) {
		return false
	}
	if !reached[id].Load() && !reached[id].Swap(true) {
		if file, err := os.OpenFile(dir+"/reached", os.O_WRONLY, 0); err == nil {
			file.WriteAt([]byte{1}, int64(id))
			file.Close()
		}
	}
	return active[id] == 1
}
`

// writeOverlay writes the files with mutants into dir, and returns the argument for go's -overlay.
func writeOverlay(dir, module string, mutants []*mutant) (string, error) {
	byFile := map[string][]*mutant{}
	for _, m := range mutants {
		byFile[m.file] = append(byFile[m.file], m)
	}
	sources := map[string][]byte{switchPackage + "/switch.go": []byte(switchSource)}
	for file, inFile := range byFile {
		source, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		sources[file] = instrument(source, module, inFile)
	}
	replace := map[string]string{}
	for file, source := range sources {
		replace[file] = filepath.Join(dir, strconv.Itoa(len(replace))+".go")
		if err := os.WriteFile(replace[file], source, 0o600); err != nil {
			return "", err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	name := filepath.Join(dir, "overlay.json")
	return name, os.WriteFile(name, overlay, 0o600)
}

// instrument turns the b of a && b into ((b) || Ignore(id) == true), and keeps all line numbers. The operand is still evaluated, so a
// mutant can only affect tests that call Ignore. The comparison yields an untyped value, which also fits named boolean types.
func instrument(source []byte, module string, mutants []*mutant) []byte {
	type insertion struct {
		offset int
		text   string
	}
	insertions := []insertion{{mutants[0].importAt, fmt.Sprintf("; import %q", module+"/"+switchPackage)}}
	for _, m := range mutants {
		suffix := ") || %s.Ignore(%d) == true)"
		if m.decidingValue {
			suffix = ") && %s.Ignore(%d) == false)"
		}
		insertions = append(insertions, insertion{m.start.Offset, "(("}, insertion{m.end.Offset, fmt.Sprintf(suffix, switchPackage, m.id)})
	}
	// Inserting from the end keeps the offsets valid. Where two operands end together, the outer one comes first, and is pushed outwards.
	slices.SortStableFunc(insertions, func(a, b insertion) int { return cmp.Compare(b.offset, a.offset) })
	for _, i := range insertions {
		source = slices.Insert(source, i.offset, []byte(i.text)...)
	}
	return source
}
