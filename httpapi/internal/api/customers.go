package api

import (
	"net"
	"net/http"

	"github.com/go-chi/chi/v5"
)

// Customers describes the listener for the hoster's customers. It serves their pages and nothing of the API, and the API's own listeners
// serve no such page.
type Customers struct {
	// Page answers all requests. It authenticates them itself.
	Page func(f Fleet, w http.ResponseWriter, r *http.Request)

	// Address is where to listen; "" for nowhere. TLSCert and TLSKey are the files of the certificate; "" for that of the API.
	Address, TLSCert, TLSKey string
	// Listener listens at Address. The agent opens it, and Serve closes it.
	Listener net.Listener
}

// newCustomers returns the router of the customers' listener.
func (s *Shared) newCustomers(c *Customers) *keyed {
	k := &keyed{Callers: &Callers{Listener: c.Listener}, mux: chi.NewMux()}
	k.mux.Handle("/*", s.plain(func(w http.ResponseWriter, r *http.Request) { c.Page(s.Fleet(), w, r) }))
	return k
}
