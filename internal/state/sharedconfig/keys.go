// Package sharedconfig handles the keys of the config file that must be equal on all nodes. See DESIGN.md.
package sharedconfig

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Keys has values by "section.key". The default is the empty value. Values enter the replicated state, so they must not be secret.
type Keys map[string]string

// Section is implemented by a feature's config if it has shared keys.
type Section interface{ SharedKeys() Keys }

// Any matches each value except the default.
const Any = "*"

// IfSet returns the value for a key whose text may differ between nodes, such as a path.
func IfSet(text string) string {
	if text == "" {
		return ""
	}
	return Any
}

// Text returns the value for a key that has a default.
func Text[T comparable](value, byDefault T) string {
	if value == byDefault {
		return ""
	}
	return fmt.Sprint(value)
}

// Digest returns a short value for a list whose order does not matter.
func Digest[T any](list []T) string {
	if len(list) == 0 {
		return ""
	}
	var texts []string
	for _, item := range list {
		texts = append(texts, fmt.Sprint(item))
	}
	slices.Sort(texts)
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(slices.Compact(texts), "\n"))))
}

func match(a, b string) bool { return a == b || a != "" && b != "" && (a == Any || b == Any) }

// Differences returns a line for each section that is not as in the fleet, such as "[apps] lacks domain". It shows no values.
func (k Keys) Differences(fleet Keys) (lines []string) {
	all := slices.AppendSeq(slices.Collect(maps.Keys(k)), maps.Keys(fleet))
	slices.Sort(all)
	names := map[string][]string{} // by the beginning of their line
	for _, key := range slices.Compact(all) {
		dot := strings.LastIndexByte(key, '.')
		section, name := key[:max(dot, 0)], key[dot+1:]
		how := "differs in"
		if k[key] == "" {
			how = "lacks"
		}
		if !match(k[key], fleet[key]) {
			start := "[" + section + "] " + how + " "
			names[start] = append(names[start], name)
		}
	}
	for _, start := range slices.Sorted(maps.Keys(names)) {
		lines = append(lines, start+strings.Join(names[start], ", "))
	}
	return lines
}
