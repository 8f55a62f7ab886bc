package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strings"
	"sync/atomic"
)

// A mutant is the program in which a condition ignores one of its operands.
type mutant struct {
	file               string         // relative to the module
	pkg                string         // import path
	start, end         token.Position // of the operand
	importAt           int            // the offset after the file's package clause
	condition, operand string
	decidingValue      bool // the value with which the operand decides the result: false in &&, true in ||

	id        int // the index in the sample
	caught    atomic.Bool
	reachedBy atomic.Pointer[string] // the first test in which the operand has its deciding value
}

func (m *mutant) String() string {
	return fmt.Sprintf("%s:%d:%d", m.file, m.start.Line, m.start.Column)
}

// operandsOf returns a mutant for each operand in a file. In a && b || c these are a, b, c and a && b.
func operandsOf(pkg, file string) ([]*mutant, error) {
	source, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	files := token.NewFileSet()
	tree, err := parser.ParseFile(files, file, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	if ast.IsGenerated(tree) {
		return nil, nil
	}
	text := func(n ast.Node) string {
		return strings.Join(strings.Fields(string(source[files.Position(n.Pos()).Offset:files.Position(n.End()).Offset])), " ")
	}
	var mutants []*mutant
	var visit func(ast.Node) bool
	visit = func(n ast.Node) bool {
		if declaration, ok := n.(*ast.GenDecl); ok {
			return declaration.Tok != token.CONST // a constant can't call the switch
		}
		condition, ok := n.(*ast.BinaryExpr)
		if !ok || !slices.Contains([]token.Token{token.LAND, token.LOR}, condition.Op) {
			return true
		}
		for _, operand := range flatten(condition, condition.Op) {
			mutants = append(mutants, &mutant{
				file: file, pkg: pkg, start: files.Position(operand.Pos()), end: files.Position(operand.End()),
				importAt:  files.Position(tree.Name.End()).Offset,
				condition: text(condition), operand: text(operand), decidingValue: condition.Op == token.LOR,
			})
			ast.Inspect(operand, visit)
		}
		return false
	}
	ast.Inspect(tree, visit)
	slices.SortStableFunc(mutants, func(a, b *mutant) int { return cmp.Compare(a.start.Offset, b.start.Offset) })
	return mutants, nil
}

// flatten returns the operands of a chain such as a && b && c.
func flatten(e ast.Expr, operator token.Token) []ast.Expr {
	if chain, ok := e.(*ast.BinaryExpr); ok && chain.Op == operator {
		return append(flatten(chain.X, operator), flatten(chain.Y, operator)...)
	}
	return []ast.Expr{e}
}
