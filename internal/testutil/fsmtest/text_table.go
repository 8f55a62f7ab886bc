package fsmtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TextTable returns a line for the terms of each form, with their description. A further target is named only if its text differs.
func TextTable(t testing.TB, describe func(Form) string) string {
	t.Helper()
	var table strings.Builder
	seen := map[string][]string{} // by terms
	for _, f := range Forms(t) {
		text, label := describe(f), f.Terms
		if slices.Contains(seen[f.Terms], text) {
			continue
		}
		if len(seen[f.Terms]) > 0 {
			label = f.String()
		}
		seen[f.Terms] = append(seen[f.Terms], text)
		fmt.Fprintf(&table, "%-18s| %s\n", label, text)
	}
	return table.String()
}
