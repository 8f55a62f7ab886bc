package wait

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strconv"
	"strings"
	"time"
)

// exception begins a comment that excuses its own line or the next one. The reason must follow.
const exception = "// real time: "

// check returns the findings in the test code of one directory. It goes by names, because types would need the whole repository compiled.
func check(positions *token.FileSet, files []*ast.File) (findings []string) {
	line := func(pos token.Pos, offset int) string {
		at := positions.Position(pos)
		return fmt.Sprintf("%s:%d", at.Filename, at.Line+offset)
	}
	refused := map[string]string{}
	inspectRealTime(positions, files, func(s scope, n ast.Node) {
		if at, advice := s.refuse(n); advice != "" && refused[line(at.Pos(), 0)] == "" {
			refused[line(at.Pos(), 0)] = advice
		}
	})
	for _, file := range files {
		for _, group := range file.Comments {
			if !strings.HasPrefix(group.List[0].Text, exception) {
				continue
			}
			own, next := line(group.End(), 0), line(group.End(), 1)
			if refused[own] == "" && refused[next] == "" {
				findings = append(findings, own+": "+needlessException)
			}
			delete(refused, own)
			delete(refused, next)
		}
	}
	for at, advice := range refused {
		findings = append(findings, at+": "+advice)
	}
	return findings
}

// inspectRealTime visits the code that a test or an exported helper can reach without entering a bubble of testing/synctest.
func inspectRealTime(positions *token.FileSet, files []*ast.File, visit func(scope, ast.Node)) {
	globals, bubbles, mentioned := values{}, []string{"synctest.Test"}, map[string]bool{}
	unreached := map[ast.Decl][]string{}
	for _, file := range files {
		helper := !strings.HasSuffix(positions.Position(file.Pos()).Filename, "_test.go")
		for _, decl := range file.Decls {
			unreached[decl] = reachedBy(decl, helper)
			if function, ok := decl.(*ast.FuncDecl); !ok {
				globals.collect(decl)
			} else if contains(decl, callOf("synctest.Test")) {
				bubbles = append(bubbles, function.Name.Name)
			}
		}
	}
	for before := 0; before != len(unreached); {
		before = len(unreached)
		for decl, names := range unreached {
			if slices.ContainsFunc(names, func(name string) bool { return !mentioned[name] }) {
				continue
			}
			delete(unreached, decl)
			s := scope{globals: globals, locals: values{}}
			s.locals.collect(decl)
			ast.Inspect(decl, func(n ast.Node) bool {
				if name, ok := n.(*ast.Ident); ok {
					mentioned[name.Name] = true
				}
				visit(s, n)
				return !callOf(bubbles...)(n)
			})
		}
	}
}

// reachedBy returns the names that code must mention to reach a declaration: its own, and for a method also that of its type. Tests,
// variables and the exported functions of a helper package need none.
func reachedBy(decl ast.Decl, helper bool) []string {
	switch decl := decl.(type) {
	case *ast.GenDecl:
		if decl.Tok == token.TYPE && len(decl.Specs) == 1 {
			return []string{decl.Specs[0].(*ast.TypeSpec).Name.Name}
		}
	case *ast.FuncDecl:
		name := decl.Name.Name
		if strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz") || helper && ast.IsExported(name) {
			return nil
		}
		if decl.Recv == nil {
			return []string{name}
		}
		receiver, _, _ := strings.Cut(types.ExprString(decl.Recv.List[0].Type), "[")
		return []string{name, strings.TrimPrefix(receiver, "*")}
	}
	return nil
}

// values has the expressions that are assigned to each name.
type values map[string][]ast.Expr

func (v values) collect(root ast.Node) {
	for n := range ast.Preorder(root) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				name := types.ExprString(n.Lhs[i])
				v[name] = append(v[name], value)
			}
		case *ast.ValueSpec:
			for i, value := range n.Values {
				v[n.Names[i].Name] = append(v[n.Names[i].Name], value)
			}
		}
	}
}

// scope has the names that one declaration sees.
type scope struct{ globals, locals values }

// origin returns the call of one of the functions from which e is computed, directly or through local variables, or nil.
func (s scope) origin(e ast.Node, functions ...string) *ast.CallExpr {
	seen := map[string]bool{}
	for queue := []ast.Node{e}; len(queue) > 0; queue = queue[1:] {
		for _, n := range nodes(queue[0]) {
			if call, ok := n.(*ast.CallExpr); ok && callOf(functions...)(call) {
				return call
			}
			if name, ok := n.(*ast.Ident); ok && !seen[name.Name] {
				seen[name.Name] = true
				for _, value := range s.locals[name.Name] {
					queue = append(queue, value)
				}
			}
		}
	}
	return nil
}

// duration evaluates a constant expression. Unknown terms count as 0.
func (s scope) duration(e ast.Expr) time.Duration {
	switch e := ast.Unparen(e).(type) {
	case *ast.BasicLit:
		n, _ := strconv.ParseInt(e.Value, 0, 64)
		return time.Duration(n)
	case *ast.SelectorExpr:
		return map[string]time.Duration{"time.Millisecond": time.Millisecond, "time.Second": time.Second, "time.Minute": time.Minute,
			"time.Hour": time.Hour, "wait.Patience": Patience}[types.ExprString(e)]
	case *ast.Ident:
		if local := s.locals[e.Name]; len(local) > 0 {
			return scope{globals: s.globals}.duration(local[0]) // without locals, so that d = 2*d ends
		}
		if global := s.globals[e.Name]; len(global) == 1 {
			return s.duration(global[0])
		}
	case *ast.BinaryExpr:
		x, y := int64(s.duration(e.X)), int64(s.duration(e.Y))
		return time.Duration(map[token.Token]int64{token.ADD: x + y, token.SUB: x - y, token.MUL: x * y, token.QUO: x / max(y, 1)}[e.Op])
	}
	return 0
}

// nodes returns root and what is below it, except for function literals.
func nodes(root ast.Node) (all []ast.Node) {
	if root == nil {
		return nil
	}
	ast.Inspect(root, func(n ast.Node) bool {
		all = append(all, n)
		_, literal := n.(*ast.FuncLit)
		return !literal
	})
	return all
}

func contains(root ast.Node, match func(ast.Node) bool) bool {
	return slices.ContainsFunc(nodes(root), match)
}

// callOf matches calls of the functions. A name that begins with * matches by its end.
func callOf(functions ...string) func(ast.Node) bool {
	return func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return false
		}
		name := types.ExprString(call.Fun)
		return slices.ContainsFunc(functions, func(f string) bool { return name == f || f[0] == '*' && strings.HasSuffix(name, f[1:]) })
	}
}
