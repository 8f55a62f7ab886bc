// Selecttests chooses the tests of a stage by their tags, for test/stages.sh. test/README.md lists the tags.
//
//	selecttests [-list] [-half 1|2] FILTER PACKAGE...
//
// A filter such as "slow -long" has the tags that a test must have, and with a minus those that it must not have. The output is one
// argument of go test on each line: a pattern, and then the packages that have such tests. It is empty if there are none.
package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

func main() {
	list := flag.Bool("list", false, "print the package and name of each test instead")
	half := flag.Int("half", 0, "1 or 2: take only every second test, beginning with this one")
	flag.Parse()
	lines, err := run(flag.Args(), *list, *half)
	if err != nil {
		fmt.Fprintln(os.Stderr, "selecttests:", err)
		os.Exit(2)
	}
	for _, line := range lines {
		fmt.Fprintln(os.Stdout, line)
	}
}

func run(args []string, list bool, half int) ([]string, error) {
	if len(args) < 2 {
		return nil, errors.New("give a filter and packages, such as: selecttests 'slow -long' ./test")
	}
	if half < 0 || half > 2 {
		return nil, fmt.Errorf("-half is %d; give 1 or 2", half)
	}
	all, err := findTests(args[1:])
	if err != nil {
		return nil, err
	}
	chosen, err := choose(all, args[0], half)
	if err != nil {
		return nil, err
	}
	if !list {
		return goTestArguments(all, chosen)
	}
	var lines []string
	for _, t := range chosen {
		lines = append(lines, t.pkg+" "+t.name)
	}
	return lines, nil
}

// choose returns the tests that match a filter, or one half of them.
func choose(all []*test, filter string, half int) ([]*test, error) {
	chosen := slices.Clone(all)
	for word := range strings.FieldsSeq(filter) {
		tag, excluded := strings.CutPrefix(word, "-")
		if !slices.Contains(knownTags(), tag) {
			return nil, fmt.Errorf("the filter has the unknown tag %q; known are: %s", tag, strings.Join(knownTags(), ", "))
		}
		chosen = slices.DeleteFunc(chosen, func(t *test) bool { return t.tags[tag] == excluded })
	}
	if half == 0 {
		return chosen, nil
	}
	var part []*test
	for i := half - 1; i < len(chosen); i += 2 {
		part = append(part, chosen[i])
	}
	return part, nil
}

// goTestArguments returns arguments with which go test runs exactly the chosen tests. It leaves out packages without any, because linking
// their tests would take minutes.
func goTestArguments(all, chosen []*test) ([]string, error) {
	packages, toRun, toSkip := map[string]bool{}, map[string]*test{}, map[string]*test{}
	for _, t := range chosen {
		packages[t.pkg], toRun[t.name] = true, t
	}
	if len(packages) == 0 {
		return nil, nil
	}
	for _, t := range all {
		if !packages[t.pkg] || slices.Contains(chosen, t) {
			continue
		}
		if namesake := toRun[t.name]; namesake != nil { // go test has one pattern for all packages
			return nil, fmt.Errorf("%s has different tags in %s and %s; rename one of them", t.name, namesake.pkg, t.pkg)
		}
		toSkip[t.name] = t
	}
	pattern := "-run=" + anyOf(toRun)
	if len(toSkip) < len(toRun) { // Linux limits an argument to 128 KiB
		pattern = "-skip=" + anyOf(toSkip)
	}
	return append([]string{pattern}, slices.Sorted(maps.Keys(packages))...), nil
}

func anyOf(tests map[string]*test) string {
	return "^(" + strings.Join(slices.Sorted(maps.Keys(tests)), "|") + ")$"
}
