package api

import (
	"context"
	"crypto/sha256"
	"net"
	"net/http"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
)

// Customers describes the listener for the hoster's customers. It serves their pages, and the routes with Operation.Customers to callers
// who have the token of an account. The API's own listeners serve no such page and accept no such token.
type Customers struct {
	// Page answers all requests for which there is no route. It authenticates them itself.
	Page func(f Fleet, w http.ResponseWriter, r *http.Request)
	// Find returns the account whose token has this SHA-256 hash, or "" if there is none. It is called for each request.
	Find func(view *fsm.View, hash [sha256.Size]byte) (account string)
	// TryFind is like Callers.TryFind.
	TryFind func(view *fsm.View, hash [sha256.Size]byte) (account string, err error)

	// Address is where to listen; "" for nowhere. TLSCert and TLSKey are the files of the certificate; "" for that of the API.
	Address, TLSCert, TLSKey string
	// Listener listens at Address. The agent opens it, and Serve closes it.
	Listener net.Listener
}

// kindCustomer precedes the account in the actor of a customer.
const kindCustomer = "customer"

// Customer returns the account whose token the caller has sent, or "" if the caller is not a customer. The handler of a route with
// Operation.Customers must restrict such a caller to the resources of this account.
func (f Fleet) Customer(ctx context.Context) string {
	if c := CallerOf(ctx); c.Actor == kindCustomer+":"+c.ID {
		return c.ID
	}
	return ""
}

// newCustomers returns the router of the customers' listener, still without routes.
func (s *Shared) newCustomers(c *Customers) *keyed {
	k := &keyed{Callers: &Callers{Kind: kindCustomer, Find: c.Find, TryFind: c.TryFind, Listener: c.Listener}, mux: chi.NewMux(),
		requests: login.NewLimiter(s.Opts.Now)}
	page := s.plain(func(w http.ResponseWriter, r *http.Request) { c.Page(s.Fleet(), w, r) })
	k.mux.NotFound(page)
	k.mux.MethodNotAllowed(page)
	return k
}

// pace refuses a request if the customer has sent too many to this node. Without a rate limit, a customer could fill the raft log or keep
// the nodes busy.
func (k *keyed) pace(change bool, account string) *wire.Problem {
	if k.requests == nil {
		return nil
	}
	kind, limit := "requests", login.Limit{Burst: 600, Every: 50 * time.Millisecond}
	if change {
		kind, limit = "changes", login.Limit{Burst: 60, Every: 5 * time.Second}
	}
	if wait := k.requests.Try(map[string]login.Limit{kind + " " + account: limit}); wait > 0 {
		return Refuse(wire.CodeTooMany, "the account has sent too many %s; try again in %s s", kind, RetryAfter(wait))
	}
	return nil
}
