package api

import (
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// ScopeOpen marks a route that anyone may call.
const ScopeOpen Scope = "open"

// ScopeAny marks a route for every authenticated caller.
const ScopeAny Scope = "any"

// ScopeLocal marks a route that only root on the node itself may call, by the Unix socket. No token allows it.
const ScopeLocal Scope = "local"

// Allows reports whether the granted scope covers the needed one.
func Allows(granted, needed Scope) bool {
	switch needed {
	case ScopeOpen:
		return true
	case ScopeAny:
		return slices.Contains(fsm.Scopes(), granted)
	case ScopeMetrics, ScopeViewer:
		return granted == ScopeAdmin || granted == ScopeOperator || granted == ScopeAuditor || granted == ScopeViewer || granted == needed
	case ScopeAuditor:
		return granted == ScopeAdmin || granted == ScopeAuditor
	case ScopeOperator, ScopeReporter, fsm.ScopeBlocker:
		return granted == ScopeAdmin || granted == ScopeOperator || granted == needed
	case ScopeAdmin:
		return granted == ScopeAdmin
	case ScopeBilling: // no route requires it: the table of routes marks those that it may use
	}
	return false // fail closed
}

// admits reports whether callers with this scope may use a route.
func (rt *Route) admits(granted Scope) bool {
	return Allows(granted, rt.o.Scope) || (rt.billingInPart || rt.o.Billing) && granted == ScopeBilling
}

// Covering returns a function that reports whether a scope covers the needed one. It is an argument for scopesThat.
func Covering(needed Scope) func(Scope) bool {
	return func(granted Scope) bool { return Allows(granted, needed) }
}

// scopesThat names all scopes that the function accepts, the narrowest first: "viewer", "operator" or "admin".
func scopesThat(may func(Scope) bool) string {
	var names []string
	for _, s := range slices.Backward(fsm.Scopes()) {
		if may(s) {
			names = append(names, strconv.Quote(string(s)))
		}
	}
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// TooNarrow returns the problem for a caller whose scope does not allow something. It names the scopes that do.
func TooNarrow(c *Caller, what string, may func(Scope) bool) *wire.Problem {
	return Refuse(wire.CodeForbidden, "%s has role %q; %s needs %s", c.Actor, c.Scope, what, scopesThat(may))
}
