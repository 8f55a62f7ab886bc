package api

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// ScopeOpen marks a route that anyone may call.
const ScopeOpen fsm.Scope = "open"

// ScopeAny marks a route for every authenticated caller.
const ScopeAny fsm.Scope = "any"

// ScopeLocal marks a route that only root on the node itself may call, by the Unix socket. No token allows it.
const ScopeLocal fsm.Scope = "local"

// ScopeInfrastructure marks a route that reads what no ticket needs, such as settings, backups and apps. It admits the same callers as
// fsm.ScopeViewer, except those with fsm.ScopeSupport.
const ScopeInfrastructure fsm.Scope = "infrastructure"

// Allows reports whether the granted scope covers the needed one.
func Allows(granted, needed fsm.Scope) bool {
	switch needed {
	case ScopeOpen:
		return true
	case ScopeAny:
		return slices.Contains(fsm.Scopes(), granted)
	case ScopeInfrastructure:
		return granted == fsm.ScopeAdmin || granted == fsm.ScopeOperator || granted == fsm.ScopeAuditor || granted == fsm.ScopeViewer
	case fsm.ScopeViewer:
		return Allows(granted, ScopeInfrastructure) || granted == fsm.ScopeSupport
	case fsm.ScopeMetrics:
		return Allows(granted, ScopeInfrastructure) || granted == needed
	case fsm.ScopeAuditor:
		return granted == fsm.ScopeAdmin || granted == fsm.ScopeAuditor
	case fsm.ScopeOperator, fsm.ScopeSupport, fsm.ScopeReporter, fsm.ScopeBlocker:
		return granted == fsm.ScopeAdmin || granted == fsm.ScopeOperator || granted == needed
	case fsm.ScopeAdmin:
		return granted == fsm.ScopeAdmin
	case fsm.ScopeBilling: // no route requires it: the table of routes marks those that it may use
	}
	return false // fail closed
}

// ReadsEmail reports whether the caller may read the e-mail addresses of accounts. Others can't search by them, or they could guess them.
func ReadsEmail(ctx context.Context) bool { return Allows(CallerOf(ctx).Scope, fsm.ScopeSupport) }

// admits reports whether callers with this scope may use a route.
func (rt *Route) admits(granted fsm.Scope) bool {
	return Allows(granted, rt.o.Scope) || (rt.billingInPart || rt.o.Billing) && granted == fsm.ScopeBilling
}

// Covering returns a function that reports whether a scope covers the needed one. It is an argument for scopesThat.
func Covering(needed fsm.Scope) func(fsm.Scope) bool {
	return func(granted fsm.Scope) bool { return Allows(granted, needed) }
}

// scopesThat names all scopes that the function accepts, the narrowest first: "viewer", "operator" or "admin".
func scopesThat(may func(fsm.Scope) bool) string {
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
func TooNarrow(c *Caller, what string, may func(fsm.Scope) bool) *wire.Problem {
	return Refuse(wire.CodeForbidden, "%s has role %q; %s needs %s", c.Actor, c.Scope, what, scopesThat(may))
}
