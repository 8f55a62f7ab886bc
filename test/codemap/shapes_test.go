package codemap

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestNoSwitchOverShapesHasADefault: the linter takes a switch with a default case as exhaustive, so it would not name that place when a
// shape is added.
func TestNoSwitchOverShapesHasADefault(t *testing.T) {
	const root = "../.."
	shape := regexp.MustCompile(`^Shape[A-Z]`)
	var files []string
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && slices.Contains([]string{".git", ".cache", "node_modules"}, entry.Name()) {
			return fs.SkipDir
		}
		if strings.HasSuffix(path, ".go") {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(source, []byte("Shape")) {
			continue
		}
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			s, isSwitch := node.(*ast.SwitchStmt)
			if !isSwitch || s.Tag == nil {
				continue
			}
			var overShapes, hasDefault bool
			for _, statement := range s.Body.List {
				values := statement.(*ast.CaseClause).List
				hasDefault = hasDefault || values == nil
				overShapes = overShapes || slices.ContainsFunc(values, func(value ast.Expr) bool {
					if selector, qualified := value.(*ast.SelectorExpr); qualified {
						value = selector.Sel
					}
					constant, named := value.(*ast.Ident)
					return named && shape.MatchString(constant.Name)
				})
			}
			if overShapes && hasDefault {
				t.Errorf("%s: list every shape instead of the default case", positions.Position(s.Pos()))
			}
		}
	}
}
