package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path"
	"slices"
	"strings"
)

// A goPackage has the fields of "go list" that this command needs.
type goPackage struct {
	ImportPath                         string
	Module                             goModule
	GoFiles, TestGoFiles, XTestGoFiles []string
	Imports, TestImports, XTestImports []string

	distances map[string]int // the number of imports from this package's tests to each package in their program
}

type goModule struct {
	Path string
	Main bool
}

func (p *goPackage) folder() string {
	return path.Clean("." + strings.TrimPrefix(p.ImportPath, p.Module.Path))
}

func (p *goPackage) isTestHelper() bool {
	return strings.HasPrefix(p.folder(), "internal/testutil/") || strings.HasSuffix(p.folder(), "test")
}

// listPackages leaves out test and deploy, whose tests start fleets of a program that has no mutants.
func listPackages(ctx context.Context, patterns []string) ([]*goPackage, error) {
	const fields = "-json=ImportPath,Module,GoFiles,TestGoFiles,XTestGoFiles,Imports,TestImports,XTestImports"
	listing, err := output(ctx, "go", append([]string{"list", fields, "--"}, patterns...)...)
	if err != nil {
		return nil, err
	}
	var packages []*goPackage
	for decoder := json.NewDecoder(strings.NewReader(listing)); decoder.More(); {
		p := new(goPackage)
		if err := decoder.Decode(p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		top, _, _ := strings.Cut(p.folder(), "/")
		if p.Module.Main && top != "test" && top != "deploy" {
			packages = append(packages, p)
		}
	}
	if len(packages) == 0 {
		return nil, fmt.Errorf("%s matches no package of this module outside test and deploy", strings.Join(patterns, " "))
	}
	return packages, nil
}

// testedPackages returns the packages that match the patterns and whose tests link a mutant. The nearest come first, because they catch
// most mutants, and then the others need not run.
func testedPackages(ctx context.Context, patterns []string, mutants []*mutant) ([]*goPackage, error) {
	all, err := listPackages(ctx, []string{"./..."})
	if err != nil {
		return nil, err
	}
	imports := map[string][]string{}
	for _, p := range all {
		imports[p.ImportPath] = p.Imports
	}
	packages, err := listPackages(ctx, patterns)
	if err != nil {
		return nil, err
	}
	nearest, nearby := map[*goPackage]int{}, map[*goPackage]int{} // the distance to the nearest mutant, and the number of mutants at it
	for _, p := range packages {
		if len(p.TestGoFiles)+len(p.XTestGoFiles) == 0 {
			continue
		}
		p.measureDistances(imports)
		var distances []int
		for _, m := range mutants {
			if distance, linked := p.distances[m.pkg]; linked {
				distances = append(distances, distance)
			}
		}
		if len(distances) > 0 {
			nearest[p] = slices.Min(distances)
			nearby[p] = len(slices.DeleteFunc(distances, func(distance int) bool { return distance > nearest[p] }))
		}
	}
	return slices.SortedFunc(maps.Keys(nearest), func(a, b *goPackage) int {
		return cmp.Or(
			cmp.Compare(nearest[a], nearest[b]),
			cmp.Compare(nearby[b], nearby[a]),
			cmp.Compare(len(a.distances), len(b.distances)), // small programs link faster
			cmp.Compare(a.folder(), b.folder()),
		)
	}), nil
}

func (p *goPackage) measureDistances(imports map[string][]string) {
	p.distances = map[string]int{p.ImportPath: 0}
	next := slices.Concat(p.Imports, p.TestImports, p.XTestImports)
	for distance := 1; len(next) > 0; distance++ {
		current := next
		next = nil
		for _, name := range current {
			if _, known := p.distances[name]; !known {
				p.distances[name] = distance
				next = append(next, imports[name]...)
			}
		}
	}
}

// output runs a command. An error includes what the command has printed.
func output(ctx context.Context, name string, args ...string) (string, error) {
	var stderr strings.Builder
	command := exec.CommandContext(ctx, name, args...)
	command.Stderr = &stderr
	stdout, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", name, args[0], err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(stdout)), nil
}
