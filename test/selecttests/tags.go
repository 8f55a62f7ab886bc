package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// directive begins a comment that gives a tag to a test or a package, such as "//test:long it waits for a certificate to expire".
const directive = "//test:"

func tagsOfTests() []string    { return []string{"smoke", "upgrade", "long", "norace"} }
func tagsOfPackages() []string { return []string{"race", "race-slow"} }

// knownTags returns the tags that a filter may have.
func knownTags() []string {
	return append([]string{"quick", "slow", "release", "parallel", "race"}, tagsOfTests()...)
}

// test is a function that go test runs: a test, a fuzz target or an example.
type test struct {
	pkg  string // the folder, such as ./fsm
	name string
	tags map[string]bool
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)($|[^a-z])`)

// findTests returns the tests of the packages that the patterns match, in the order in which go test runs them.
func findTests(patterns []string) ([]*test, error) {
	args := append([]string{"list", "-find", "-json=Dir,TestGoFiles,XTestGoFiles"}, patterns...)
	list := exec.CommandContext(context.Background(), "go", args...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	here, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	var all []*test
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p struct {
			Dir                       string
			TestGoFiles, XTestGoFiles []string
		}
		if err := packages.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		dir, err := filepath.Rel(here, p.Dir)
		if err != nil {
			return nil, err
		}
		tests, err := readPackage(dir, append(p.TestGoFiles, p.XTestGoFiles...))
		if err != nil {
			return nil, err
		}
		for _, t := range tests {
			t.pkg = "./" + dir
		}
		all = append(all, tests...)
	}
	return all, nil
}

// readPackage returns the tests in the files of a package, with their tags.
func readPackage(dir string, files []string) ([]*test, error) {
	var tests []*test
	ofPackage := map[string]bool{}
	for _, name := range files {
		found, err := readFile(filepath.Join(dir, name), ofPackage)
		if err != nil {
			return nil, err
		}
		tests = append(tests, found...)
	}
	for _, t := range tests {
		switch {
		case t.tags["norace"]:
		case t.tags["quick"]:
			t.tags["race"] = ofPackage["race"]
		case t.tags["slow"]:
			t.tags["race"] = ofPackage["race-slow"]
		}
	}
	return tests, nil
}

// readFile returns the tests of a file, and adds the tags above its package clause to ofPackage.
func readFile(path string, ofPackage map[string]bool) ([]*test, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var tests []*test
	byComment := map[*ast.CommentGroup]*test{}
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok && isTest(function) {
			t := &test{name: function.Name.Name, tags: map[string]bool{kindOf(function.Name.Name): true, "parallel": isParallel(function)}}
			tests, byComment[function.Doc] = append(tests, t), t
		}
	}
	for _, group := range file.Comments {
		for _, comment := range group.List {
			text, isDirective := strings.CutPrefix(comment.Text, directive)
			switch t := byComment[group]; {
			case !isDirective:
			case t != nil:
				err = t.addTag(text)
			case group.End() < file.Package:
				err = addTag(ofPackage, text, tagsOfPackages())
			default:
				err = fmt.Errorf("%s must be directly above a test, or above the package clause", directive)
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", positions.Position(comment.Pos()), err)
			}
		}
	}
	return tests, nil
}

// addTag also refuses a tag with which a test would run in no stage, or in two.
func (t *test) addTag(text string) error {
	if err := addTag(t.tags, text, tagsOfTests()); err != nil {
		return err
	}
	for _, pair := range [][2]string{
		{"smoke", "slow"}, {"smoke", "release"}, {"smoke", "upgrade"}, {"long", "quick"}, {"long", "release"}, {"long", "upgrade"},
		{"upgrade", "release"},
	} {
		if t.tags[pair[0]] && t.tags[pair[1]] {
			return fmt.Errorf("%s can't be both %s and %s", t.name, pair[0], pair[1])
		}
	}
	return nil
}

func addTag(tags map[string]bool, text string, allowed []string) error {
	tag, reason, _ := strings.Cut(text, " ")
	if !slices.Contains(allowed, tag) {
		return fmt.Errorf("unknown tag %q; here it can be: %s", tag, strings.Join(allowed, ", "))
	}
	if strings.TrimSpace(reason) == "" {
		return fmt.Errorf("give a reason: %s%s REASON", directive, tag)
	}
	tags[tag] = true
	return nil
}

func isTest(function *ast.FuncDecl) bool {
	if function.Recv != nil || function.Name.Name == "TestMain" {
		return false
	}
	return testName.MatchString(function.Name.Name)
}

func kindOf(name string) string {
	switch {
	case strings.HasPrefix(name, "TestSlow"):
		return "slow"
	case strings.HasPrefix(name, "TestRelease"):
		return "release"
	}
	return "quick"
}

// isParallel reports whether a test begins with t.Parallel().
func isParallel(function *ast.FuncDecl) bool {
	if len(function.Body.List) == 0 {
		return false
	}
	first, isExpression := function.Body.List[0].(*ast.ExprStmt)
	return isExpression && types.ExprString(first.X) == "t.Parallel()"
}
