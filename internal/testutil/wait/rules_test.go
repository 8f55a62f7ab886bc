package wait

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"time"
)

const (
	ownDeadline       = "this loop has its own deadline; use wait.Until, wait.Succeeds or wait.Reached"
	upperLimit        = "a limit on real time fails on a busy machine; use testing/synctest, an order of events, cputime or a benchmark"
	shortTimer        = "a short timer fails the test; use wait.Receive or wait.Patience"
	shortTimeout      = "a short timeout fails on a busy machine; use wait.Until or wait.Succeeds"
	needlessException = "this exception excuses nothing; remove it"
)

// longEnough is the shortest limit that guards against a hang and says nothing about speed.
const longEnough = time.Minute

// refuse returns what is wrong with n, and where. The advice is empty if nothing is.
func (s scope) refuse(n ast.Node) (at ast.Node, advice string) {
	switch n := n.(type) {
	case *ast.ForStmt:
		return s.refuseLoop(n)
	case *ast.RangeStmt:
		if s.duration(n.X) > 0 && sleeps(n.Body) && leavesIf(n.Body) {
			return n, ownDeadline
		}
	case *ast.IfStmt:
		if s.tooSlow(n.Cond) && fails(n.Body) {
			return n, upperLimit
		}
	case *ast.CaseClause:
		if slices.ContainsFunc(n.List, s.tooSlow) && fails(n) {
			return n, upperLimit
		}
	case *ast.CommClause:
		timer := s.origin(n.Comm, "time.After", "time.NewTimer")
		if timer != nil && s.duration(timer.Args[0]) < longEnough && fails(n) {
			return n, shortTimer
		}
	case *ast.CallExpr:
		short := func(e ast.Expr) bool { return s.duration(e) >= time.Millisecond && s.duration(e) < longEnough }
		if callOf("*Within", "*.Until", "*until", "*Eventually", "*eventually")(n) && slices.ContainsFunc(n.Args, short) {
			return n, shortTimeout
		}
	}
	return nil, ""
}

// refuseLoop accepts a loop that always runs for its whole time: such a loop makes load, or shows that nothing happens.
func (s scope) refuseLoop(loop *ast.ForStmt) (at ast.Node, advice string) {
	step, counted := loop.Post.(*ast.IncDecStmt)
	isDeadline := func(n ast.Node) bool {
		if e, ok := n.(*ast.BinaryExpr); ok && counted && e.Op.Precedence() == token.LSS.Precedence() {
			return types.ExprString(e.X) == types.ExprString(step.X) && s.duration(e.Y) > 1 && sleeps(loop.Body)
		}
		return callOf("time.Now().After", "time.Now().Before", "time.Until", "time.Since")(n)
	}
	condition, binary := loop.Cond.(*ast.BinaryExpr)
	endsEarly := binary && (condition.Op == token.LAND || condition.Op == token.LOR) || leavesIf(loop.Body)
	if endsEarly && contains(loop.Cond, isDeadline) {
		return loop, ownDeadline
	}
	for _, n := range nodes(loop.Body) {
		if branch, ok := n.(*ast.IfStmt); ok && contains(branch.Cond, isDeadline) && (fails(branch.Body) || contains(branch.Body, leaves)) {
			return branch, ownDeadline
		}
	}
	return nil, ""
}

// tooSlow reports whether a condition can become true because a short time has passed.
func (s scope) tooSlow(condition ast.Expr) bool {
	return contains(condition, func(n ast.Node) bool {
		e, ok := n.(*ast.BinaryExpr)
		if !ok {
			return callOf("time.Now().After")(n)
		}
		larger, smaller := e.X, e.Y
		switch e.Op {
		case token.GTR, token.GEQ:
		case token.LSS, token.LEQ:
			larger, smaller = smaller, larger
		default:
			return false
		}
		return s.origin(larger, "time.Since", "time.Now().Sub") != nil && s.duration(smaller) < longEnough
	})
}

func fails(n ast.Node) bool {
	return contains(n, callOf("*.Fatal", "*.Fatalf", "*.Error", "*.Errorf", "*.Fail", "*.FailNow", "panic"))
}

// sleeps reports whether the body of a loop sleeps in every round.
func sleeps(body *ast.BlockStmt) bool {
	return slices.ContainsFunc(body.List, func(n ast.Stmt) bool {
		statement, ok := n.(*ast.ExprStmt)
		return ok && callOf("time.Sleep")(statement.X)
	})
}

func leaves(n ast.Node) bool {
	branch, ok := n.(*ast.BranchStmt)
	_, returns := n.(*ast.ReturnStmt)
	return returns || ok && branch.Tok == token.BREAK
}

// leavesIf reports whether the body of a loop ends it on a condition other than a failure.
func leavesIf(body ast.Node) bool {
	return contains(body, func(n ast.Node) bool {
		branch, ok := n.(*ast.IfStmt)
		return ok && contains(branch.Body, leaves) && !fails(branch.Body) && types.ExprString(branch.Cond) != "err != nil"
	})
}
