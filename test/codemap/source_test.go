package codemap

import (
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

const (
	module = "github.com/palisade/palisade/"
	root   = "../../"
)

// A pkg is one of our packages, with its place in the map.
type pkg struct {
	path   string // without the module's name
	folder string // the path of its row
	layer  layer
}

// locate finds the nearest row at or above a package.
func locate(name string) (pkg, bool) {
	for dir := name; dir != "."; dir = path.Dir(dir) {
		row := slices.IndexFunc(folders, func(f folder) bool { return f.path == dir })
		if row < 0 {
			continue
		}
		if strings.HasSuffix(name, "test") {
			return pkg{name, dir, tests}, true
		}
		return pkg{name, dir, folders[row].layer}, true
	}
	return pkg{}, false
}

func within(name, dir string) bool { return strings.HasPrefix(name+"/", dir+"/") }

func (p pkg) isIn(dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return within(p.path, dir) })
}

// top returns the top folder that has the package.
func (p pkg) top() string {
	top, _, _ := strings.Cut(p.path, "/")
	return top
}

func (p pkg) isOf(candidates ...layer) bool { return slices.Contains(candidates, p.layer) }

// partOf returns the name of the subfolder of parent that has the package, or "". It skips a level named internal.
func (p pkg) partOf(parent string) string {
	rest, found := strings.CutPrefix(p.path, parent+"/")
	if !found {
		return ""
	}
	part, _, _ := strings.Cut(strings.TrimPrefix(rest, "internal/"), "/")
	return part
}

// feature returns the name of the feature to which the package belongs, or "".
func (p pkg) feature() string {
	switch row, _ := locate(p.folder); row.layer {
	case features:
		return p.partOf("feature")
	case appHosts:
		return "apps"
	default:
		return ""
	}
}

func (e exception) allows(from, to pkg) bool { return from.isIn(e.from) && to.path == e.to }

// violations returns a message for each rule that refuses an import, which is given by its full path.
func violations(from pkg, imported string) []string {
	var messages []string
	name, ours := strings.CutPrefix(imported, module)
	if !ours {
		for library, dirs := range adapters {
			if within(imported, library) && !from.isIn(dirs...) {
				messages = append(messages, fmt.Sprintf("%s (%s): %s", adapterRule, strings.Join(dirs, ", "), adapterReason))
			}
		}
		return messages
	}
	to, found := locate(name)
	if !found {
		return []string{"The imported package has no row in folders_test.go"}
	}
	for _, r := range rules {
		excepted := slices.ContainsFunc(r.except, func(e exception) bool { return e.allows(from, to) })
		if r.forbids(from, to) && !excepted {
			messages = append(messages, r.text+": "+r.reason)
		}
	}
	return messages
}

// readImports returns the imports of each package of the module, without those of *_test.go. It parses the files itself, because Go's
// test cache can't see what "go list" reads, and because that would skip files with other build tags.
func readImports(t *testing.T, source fs.FS) map[string][]string {
	t.Helper()
	imports := map[string][]string{}
	err := fs.WalkDir(source, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && outsideModule(source, name):
			return fs.SkipDir
		case entry.IsDir() || path.Ext(name) != ".go":
			return nil
		}
		var found []string
		if !strings.HasSuffix(name, "_test.go") {
			found, err = importsOf(source, name)
		}
		dir := path.Dir(name)
		imports[dir] = slices.Compact(slices.Sorted(slices.Values(append(found, imports[dir]...))))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return imports
}

func outsideModule(source fs.FS, dir string) bool {
	base := path.Base(dir)
	if strings.HasPrefix(base, ".") || base == "testdata" || base == "node_modules" {
		return true
	}
	_, err := fs.Stat(source, dir+"/go.mod")
	return err == nil
}

func importsOf(source fs.FS, name string) ([]string, error) {
	text, err := fs.ReadFile(source, name)
	if err != nil {
		return nil, err
	}
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
	if err != nil {
		return nil, err
	}
	var imports []string
	for _, spec := range file.Imports {
		imports = append(imports, strings.Trim(spec.Path.Value, "\"`"))
	}
	return imports, nil
}

// checkImports returns a message for each package without a row, and for each forbidden import.
func checkImports(imports map[string][]string) []string {
	var messages []string
	for name, all := range imports {
		from, found := locate(name)
		if !found {
			messages = append(messages, name+" needs a row in folders_test.go")
			continue
		}
		for _, imported := range all {
			for _, violation := range violations(from, imported) {
				messages = append(messages, name+" must not import "+strings.TrimPrefix(imported, module)+". "+violation)
			}
		}
	}
	slices.Sort(messages)
	return messages
}

func TestImportsFollowTheRules(t *testing.T) {
	for _, message := range checkImports(readImports(t, os.DirFS(root))) {
		t.Error(message)
	}
}

func TestEveryFolderOfTheMapExists(t *testing.T) {
	var named []string
	for _, f := range folders {
		if slices.Contains(named, f.path) {
			t.Errorf("%s has two rows", f.path)
		}
		named = append(named, f.path)
	}
	for _, dirs := range adapters {
		named = append(named, dirs...)
	}
	for parent, order := range partOrders {
		for part := range strings.FieldsSeq(strings.Join(order, " ")) {
			named = append(named, parent+"/"+part)
		}
	}
	for _, dir := range named {
		if info, err := os.Stat(root + dir); err != nil || !info.IsDir() {
			t.Errorf("the map names the folder %s, which does not exist", dir)
		}
	}
}

func TestEveryExceptionIsNeeded(t *testing.T) {
	imports := readImports(t, os.DirFS(root))
	for _, r := range rules {
		for _, e := range r.except {
			from, _ := locate(e.from)
			to, _ := locate(e.to)
			if !r.forbids(from, to) || !slices.Contains(imports[e.from], module+e.to) {
				t.Errorf("%s: remove the exception for %s, which imports %s", r.text, e.from, e.to)
			}
		}
	}
}
