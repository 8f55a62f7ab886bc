package api

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
)

// Callers describes callers that only one feature knows, for example machines that other people own. Each has a key, whose hash the
// feature keeps in the replicated state. They may use Routes and nothing else of the API. Nobody else may use Routes, not even admins: a
// feature has other routes for staff.
type Callers struct {
	// Kind is one word for a caller, such as "host". The audit and the log name the caller with the id h1 "host:h1".
	Kind string
	// Find returns the id of the caller whose key has this SHA-256 hash, or "" if there is none. It is called for each request, so it must be
	// fast: keep an object whose id is the hash in hexadecimal digits, and look that up. NewToken makes keys. An id must never be given to
	// another caller later, because the audit and the results of repeated requests belong to the id.
	Find func(view *fsm.View, hash [sha256.Size]byte) (id string)
	// TryFind is used instead of Find if it is set; the agent does that. After an error the caller is told to try again, and not that
	// its key is wrong.
	TryFind func(view *fsm.View, hash [sha256.Size]byte) (id string, err error)
	// Routes have no scope. Their handlers take the caller's id from Fleet.CallerID, never from the request.
	Routes []Route
	// Listener serves Routes and nothing else, so that the API itself need not be open to these callers. Serve closes it. nil: only the
	// API's listeners serve them.
	Listener net.Listener
}

// CallerID returns the id of the caller of one of Callers.Routes, as Find has returned it.
func (f Fleet) CallerID(ctx context.Context) string { return CallerOf(ctx).ID }

// permitKeyed refuses an op that a feature proposes for one of its Callers, unless the op only writes or deletes objects. So no mistake
// in a feature lets a stranger's machine block a VM.
func permitKeyed(c *Caller, op fsm.Op) error {
	switch op := op.(type) {
	case fsm.PutObject, fsm.DeleteObject:
		return nil
	case fsm.Batch:
		for _, part := range op.Ops {
			if err := permitKeyed(c, part); err != nil {
				return err
			}
		}
		return nil
	default:
		return Refuse(wire.CodeForbidden, "%s may not change this", c.Actor)
	}
}

// keyed is a set of Callers with a router that has only their routes.
type keyed struct {
	*Callers
	mux      *chi.Mux
	requests *login.Limiter // of customers; nil for other callers
}

func (k *keyed) find(view *fsm.View, hash [sha256.Size]byte) (string, error) {
	if k.TryFind != nil {
		return k.TryFind(view, hash)
	}
	return k.Find(view, hash), nil
}

// newKeyed adds the routes of callers to the API, and to a router of their own.
func (s *Shared) newKeyed(c *Callers) (*keyed, []Route, error) {
	k := &keyed{Callers: c, mux: chi.NewMux()}
	k.mux.NotFound(s.plain(func(w http.ResponseWriter, r *http.Request) {
		writeProblem(w, Refuse(wire.CodeNotFound, "there is no %s here", Echo(r.URL.Path)))
	}))
	k.mux.MethodNotAllowed(s.plain(methodNotAllowed(k.mux)))
	var routes []Route
	for _, rt := range c.Routes {
		if rt.o.Scope != "" {
			return nil, nil, fmt.Errorf("httpapi: %s %s is for callers of the kind %s, so it can't have the scope %s",
				rt.o.Method, rt.o.Path, c.Kind, rt.o.Scope)
		}
		rt.keyed = k
		routes = append(routes, rt)
	}
	return k, routes, nil
}

// wrongKeyLife is how long the same wrong key counts as only one try. A machine whose key was deleted goes on sending it, and must not use
// up the tries of others behind the same address.
const wrongKeyLife = time.Hour

// identifyKeyed authenticates a caller by the keys of a feature. Wrong keys are limited as logins are, but by each node for itself.
func (a *Authenticator) identifyKeyed(r *http.Request, k *keyed) (Caller, *wire.Problem) {
	from := HostOf(r.RemoteAddr)
	sum, p := bearerHash(r)
	if p != nil {
		return Caller{}, p
	}
	source := map[string]login.Limit{"source " + login.Source(from): SourceLimit()}
	if wait := a.wrongKeys.Wait(source); wait > 0 {
		return Caller{}, Refuse(wire.CodeTooManyLogins, "too many wrong keys were sent from here; try again in %s", wait.Round(time.Second))
	}
	id, err := k.find(a.backend.View(), sum)
	if err != nil { // the caller is not authenticated, so it gets no details
		return Caller{}, Refuse(wire.CodeNotReady, "the feature that checks the key of a %s is off or has failed on this node", k.Kind)
	}
	if id != "" {
		return Caller{Actor: k.Kind + ":" + id, ID: id, From: from}, k.pace(changes(r), id)
	}
	if !a.backend.Status().CaughtUp {
		return Caller{}, Refuse(wire.CodeNotReady, "this node does not have the fleet's state yet, and does not know the key")
	}
	if a.wrongKeys.Try(map[string]login.Limit{"key " + string(sum[:]): {Burst: 1, Every: wrongKeyLife}}) == 0 {
		a.wrongKeys.Try(source)
	}
	return Caller{}, Refuse(wire.CodeUnauthorized, "the fleet knows no %s with this key", k.Kind)
}

// SourceLimit limits the logins and wrong keys of one address, for all users.
func SourceLimit() login.Limit { return login.Limit{Burst: 20, Every: 15 * time.Second} }

// RetryAfter returns a time to wait in whole seconds, rounded up.
func RetryAfter(wait time.Duration) string { return strconv.Itoa(int(wait/time.Second) + 1) }
