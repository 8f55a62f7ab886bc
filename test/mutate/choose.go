package main

import (
	"context"
	"fmt"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// chooseOperands returns the operands that ONLY, PACKAGES or BASE asks for.
func chooseOperands(ctx context.Context, o options) ([]*mutant, error) {
	switch {
	case len(o.only) > 0:
		return operandsAt(ctx, o.only)
	case len(o.packages) > 0:
		return operandsIn(ctx, o.packages, func(string) bool { return true })
	default:
		return changedOperands(ctx, o.base)
	}
}

func operandsIn(ctx context.Context, patterns []string, wantsFile func(string) bool) ([]*mutant, error) {
	packages, err := listPackages(ctx, patterns)
	if err != nil {
		return nil, err
	}
	var operands []*mutant
	for _, p := range packages {
		for _, name := range p.GoFiles {
			file := path.Join(p.folder(), name)
			if p.isTestHelper() || !wantsFile(file) {
				continue
			}
			found, err := operandsOf(p.ImportPath, file)
			if err != nil {
				return nil, err
			}
			operands = append(operands, found...)
		}
	}
	return operands, nil
}

func operandsAt(ctx context.Context, positions []string) ([]*mutant, error) {
	operands, err := operandsIn(ctx, []string{"./..."}, func(file string) bool {
		return slices.ContainsFunc(positions, func(at string) bool { return strings.HasPrefix(at, file+":") })
	})
	if err != nil {
		return nil, err
	}
	for _, at := range positions {
		if !slices.ContainsFunc(operands, func(m *mutant) bool { return m.startsAt(at) }) {
			return nil, fmt.Errorf("ONLY has %s, but no operand of && or || in the product's code starts there", at)
		}
	}
	return slices.DeleteFunc(operands, func(m *mutant) bool { return !slices.ContainsFunc(positions, m.startsAt) }), nil
}

func (m *mutant) startsAt(position string) bool {
	return strings.HasPrefix(m.String()+":", position+":")
}

func changedOperands(ctx context.Context, base string) ([]*mutant, error) {
	changed, err := changedLines(ctx, base)
	if err != nil {
		return nil, err
	}
	operands, err := operandsIn(ctx, []string{"./..."}, func(file string) bool { return len(changed[file]) > 0 })
	return slices.DeleteFunc(operands, func(m *mutant) bool {
		return !slices.ContainsFunc(changed[m.file], func(r lineRange) bool { return r.first <= m.end.Line && m.start.Line <= r.last })
	}), err
}

type lineRange struct{ first, last int }

// changedLines returns the lines of each Go file that are new since base, committed or not.
func changedLines(ctx context.Context, base string) (map[string][]lineRange, error) {
	if base == "" {
		base = "HEAD"
		if upstream, err := output(ctx, "git", "merge-base", "HEAD", "@{upstream}"); err == nil {
			base = upstream
		}
	}
	commit, err := output(ctx, "git", "rev-parse", "--verify", "--quiet", base+"^{commit}")
	if err != nil {
		return nil, fmt.Errorf("BASE is %q, which is not a commit of this clone", base)
	}
	diff, err := output(ctx, "git", "diff", "--unified=0", "--no-color", "--no-ext-diff", "--no-prefix", commit, "--", "*.go")
	if err != nil {
		return nil, err
	}
	changed := map[string][]lineRange{}
	var file string
	for _, header := range regexp.MustCompile(`(?m)^(?:\+\+\+ (.+)|@@ \S+ \+(\d+)(?:,(\d+))? @@)`).FindAllStringSubmatch(diff, -1) {
		if header[1] != "" {
			file = header[1]
			continue
		}
		first, _ := strconv.Atoi(header[2])
		count, err := strconv.Atoi(header[3])
		if err != nil {
			count = 1 // git leaves this count out
		}
		changed[file] = append(changed[file], lineRange{first, first + count - 1})
	}
	untracked, err := output(ctx, "git", "ls-files", "--others", "--exclude-standard", "--", "*.go")
	for file := range strings.FieldsSeq(untracked) {
		changed[file] = []lineRange{{1, math.MaxInt}}
	}
	return changed, err
}
