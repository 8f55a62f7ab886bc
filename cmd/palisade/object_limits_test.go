package main

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

// kindConstant matches the names of constants for kinds of objects, such as kindApp, ObjectQuota and ProgressObject.
var kindConstant = regexp.MustCompile(`^([kK]ind|[oO]bject)[A-Z]|[oO]bject$`)

// objectKinds finds the kinds of objects in the source, because a kind with the default limit is registered nowhere. It also finds a few
// other constants, which only makes the sum of the limits larger.
func objectKinds(t *testing.T) map[string]bool {
	t.Helper()
	kinds := map[string]bool{}
	collect := func(n ast.Node) bool {
		if spec, ok := n.(*ast.ValueSpec); ok {
			for i, value := range spec.Values {
				if text, ok := value.(*ast.BasicLit); ok && text.Kind == token.STRING && kindConstant.MatchString(spec.Names[i].Name) {
					kinds[strings.Trim(text.Value, "\"`")] = true
				}
			}
		}
		return true
	}
	for _, dir := range []string{"agent", "feature", "fsm", "httpapi", "internal", "recovery"} {
		err := filepath.WalkDir(filepath.Join("../..", dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err == nil {
				ast.Inspect(file, collect)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return kinds
}

// TestSlowAllKindsOfObjectsFitTogether fills one state with every kind up to its limit. If that failed, one kind could crowd out another.
func TestSlowAllKindsOfObjectsFitTogether(t *testing.T) {
	kinds, limits := objectKinds(t), map[string]int{}
	for _, f := range features() {
		for kind, limit := range f.New(feature.Node{}).MaxObjects {
			if !kinds[kind] {
				t.Errorf("%s: the kind %q has no constant whose name matches %s", f.Name, kind, kindConstant)
			}
			if limits[kind] != 0 {
				t.Errorf("%s: another feature also sets the limit of the kind %q", f.Name, kind)
			}
			limits[kind] = limit
		}
	}
	state, total := apitest.New(t), 0
	state.Form()
	state.Apply(fsm.FinishUpgrade{Format: fsm.Format})
	for kind := range kinds {
		ops := make([]fsm.Op, cmp.Or(limits[kind], fsm.MaxObjectsOfKind))
		for i := range ops {
			ops[i] = fsm.PutObject{Kind: kind, ID: strconv.Itoa(i)}
		}
		for batch := range slices.Chunk(ops, 100) {
			for _, item := range state.Apply(fsm.Batch{Ops: batch}).Items {
				if item.Err != nil {
					t.Fatalf("an object of the kind %q is refused: %v", kind, item.Err)
				}
			}
		}
		total += len(ops)
	}
	t.Logf("%d kinds have room for %d objects", len(kinds), total)
}
