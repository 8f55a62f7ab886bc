package sealed

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// sealsDirectly has the files that seal without a declared variable: those of CAKeys and GossipKeys, and those that pass a kind on.
var sealsDirectly = []string{
	"cluster/form.go", "cluster/gossip/keyring.go", "agent/kit/feature/secreturl.go",
	"internal/state/sealed/keyring.go", "internal/state/sealed/kind.go", "internal/state/sealed/secrets.go",
	"apphost/hostapi/file.go", // it uses a random key, which is sealed with the app's variables
}

func TestEverySealedKindIsDeclared(t *testing.T) {
	declared, used := map[string]bool{}, map[string]string{} // by folder and variable
	for name, file := range sourcesThatSeal(t) {
		for node := range ast.Preorder(file) {
			if v, ok := node.(*ast.ValueSpec); ok && len(v.Values) == 1 {
				declared[path.Dir(name)+"."+v.Names[0].Name] = isCompleteDeclaration(v.Values[0])
			}
			if kind := kindArgument(node); kind != nil && !slices.Contains(sealsDirectly, name) {
				used[path.Dir(name)+"."+types.ExprString(kind)] = name
			}
		}
	}
	if used["feature/neutron.credentialKind"] == "" || used["feature/lists.secretKind"] == "" {
		t.Fatalf("the search has missed known calls: %v", used)
	}
	for kind, name := range used {
		if !declared[kind] {
			t.Errorf("%s seals under %s, which must come from sealed.Declare with a name, a title, Find and one way to replace it", name, kind)
		}
	}
}

func sourcesThatSeal(t *testing.T) map[string]*ast.File {
	t.Helper()
	root, all := os.DirFS("../../.."), map[string]*ast.File{}
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && (name[0] == '.' || name == "web" || name == "test"):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(root, name)
		if err == nil && strings.Contains(strings.ToLower(string(text)), "seal") {
			all[name], err = parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// kindArgument returns the kind in a call that seals, nil for any other node.
func kindArgument(node ast.Node) ast.Expr {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return nil
	}
	switch name := types.ExprString(call.Fun); {
	case name == "hostapi.Seal": // encrypts for an app host's own key
	case name == "feature.SealURL", name == "feature.SealAddress", strings.HasPrefix(name, "pki.Seal"):
		return call.Args[1]
	case strings.HasSuffix(name, ".Seal") && len(call.Args) == 3:
		return call.Args[0]
	}
	return nil
}

func isCompleteDeclaration(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok || types.ExprString(call.Fun) != "sealed.Declare" {
		return false
	}
	literal, ok := call.Args[0].(*ast.CompositeLit)
	if !ok {
		return false
	}
	has := map[string]int{}
	for _, element := range literal.Elts {
		if field, ok := element.(*ast.KeyValueExpr); ok {
			has[types.ExprString(field.Key)] = 1
		}
	}
	return has["Name"]+has["Title"]+has["Find"] == 3 && has["Advice"]+has["Replace"]+has["RenewsItself"] == 1
}
