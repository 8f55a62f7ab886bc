package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"regexp"
	"strconv"
	"strings"
)

// decisions is what PACKAGES=decisions stands for: the code that decides who is blocked, billed or told.
const decisions = `./fsm ./enforce ./agent/schedule ./httpapi/internal/blocks ./httpapi/internal/services
	./feature/response ./feature/billing ./feature/owners ./feature/report ./feature/successor ./internal/state/tenancy
	./feature/quota ./feature/quota/internal/bill ./feature/quota/internal/ledger ./feature/quota/internal/state
	./feature/quota/internal/statements
	./feature/customer ./feature/notify ./feature/notify/internal/customermail ./feature/profiles`

type options struct {
	base     string   // mutate the lines that changed since this commit; empty for the upstream branch
	packages []string // mutate these packages instead
	only     []string // mutate exactly these positions instead: FILE:LINE or FILE:LINE:COLUMN
	count    int
	seed     uint64
	in       []string       // patterns of the packages whose tests may run
	run      *regexp.Regexp // the names of the tests that may run
}

func readOptions(getenv func(string) string) (o options, err error) {
	list := func(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }
	o = options{base: getenv("BASE"), packages: list(getenv("PACKAGES")), in: list(cmp.Or(getenv("IN"), "./..."))}
	if getenv("PACKAGES") == "decisions" {
		o.packages = list(decisions)
	}
	position := regexp.MustCompile(`^[^:]+\.go:\d+(:\d+)?$`)
	for _, at := range list(getenv("ONLY")) {
		if !position.MatchString(at) {
			return o, fmt.Errorf("ONLY has %q; give FILE:LINE or FILE:LINE:COLUMN, such as fsm/block.go:12", at)
		}
		o.only = append(o.only, path.Clean(at))
	}
	sources := 0
	for _, name := range []string{"BASE", "PACKAGES", "ONLY"} {
		if getenv(name) != "" {
			sources++
		}
	}
	if sources > 1 {
		return o, errors.New("give only one of BASE, PACKAGES and ONLY")
	}
	if o.count, err = strconv.Atoi(cmp.Or(getenv("COUNT"), "30")); err != nil || o.count < 1 {
		return o, fmt.Errorf("COUNT is %q; give the number of mutants, such as 30", getenv("COUNT"))
	}
	if o.seed, err = strconv.ParseUint(cmp.Or(getenv("SEED"), strconv.Itoa(rand.IntN(1_000_000))), 10, 64); err != nil {
		return o, fmt.Errorf("SEED is %q; give a number, such as 1", getenv("SEED"))
	}
	if o.run, err = regexp.Compile(getenv("RUN")); err != nil {
		return o, fmt.Errorf("RUN is not a valid regular expression: %w", err)
	}
	return o, nil
}
