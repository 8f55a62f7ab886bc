//test:race it watches goroutines

package supervise

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// These packages run in the command-line program or in tests.
	outsideAgent = regexp.MustCompile(`/apps/internal/cli/|test/|_test\.go$`)
	// The goroutines of these files have no context, and only make system calls or drain a channel.
	trivial = regexp.MustCompile(`/(sense/count/socket|health/disk)\.go$`)
)

func TestEveryGoroutineOfAFeatureRecovers(t *testing.T) {
	positions, found := token.NewFileSet(), 0
	check := func(n ast.Node) bool {
		if started := startedBy(n); started != nil {
			found++
			if !recovers(started) {
				t.Errorf("%s: a panic here would end the agent; begin with defer supervise.Recover(ctx)", positions.Position(n.Pos()))
			}
		}
		return true
	}
	visit := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || outsideAgent.MatchString(path) || trivial.MatchString(path) {
			return err
		}
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err == nil {
			ast.Inspect(file, check)
		}
		return err
	}
	err := errors.Join(filepath.WalkDir("../../../feature", visit), filepath.WalkDir("../../../agent/kit/feature", visit))
	if err != nil || found == 0 {
		t.Fatalf("%d goroutines were found: %v", found, err)
	}
}

// startedBy returns the function that a go statement or a method Go starts, or nil.
func startedBy(n ast.Node) ast.Expr {
	switch n := n.(type) {
	case *ast.GoStmt:
		return n.Call.Fun
	case *ast.CallExpr:
		if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Go" && len(n.Args) == 1 {
			return n.Args[0]
		}
	}
	return nil
}

func recovers(function ast.Expr) bool {
	literal, ok := function.(*ast.FuncLit)
	if !ok || len(literal.Body.List) == 0 {
		return false
	}
	first, ok := literal.Body.List[0].(*ast.DeferStmt)
	return ok && types.ExprString(first.Call.Fun) == "supervise.Recover"
}
