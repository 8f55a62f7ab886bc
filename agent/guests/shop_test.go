package guests

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/deploy/billing"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
)

const shopToken = "shop-token"

// shop is a hosting with the real API, and a billing system that sends the requests of the PHP module. PHP can't run in virtual time.
type shop struct {
	*hosting
	api       http.Handler
	setOwners bool // at first as in the module's sample config
	by        string
	orders    []*order
	lastOrder int
}

type order struct {
	ID     string `json:"id"`
	Client string `json:"client"`
	VM     string `json:"vm"`
	State  string `json:"state"`

	Addresses []string `json:"addresses,omitempty"`
}

func withShop(t *testing.T, test func(*shop)) {
	files, err := billing.Bundles()["php"].Files()
	if err != nil {
		t.Fatal(err)
	}
	withHosting(t, func(h *hosting) {
		server, err := httpapi.New(api.Options{Backend: h, Routes: h.routes})
		if err != nil {
			h.t.Fatal(err)
		}
		topic, answer := h.observer.PlatformOwners()
		h.Set(func() { h.Peers["n1"].Answers = map[string]fsm.Answerer{topic: answer} })
		h.Apply(fsm.CreateToken{Name: "shop", Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte(shopToken))})
		setOwners := bytes.Contains(files["palisade/config.sample.php"], []byte("'set_owners' => true"))
		test(&shop{hosting: h, api: server.Handler(), setOwners: setOwners, by: "id"})
		h.wait(time.Minute) // for the API's calls to nodes
	})
}

// wait lets virtual time pass.
func (h *hosting) wait(d time.Duration) {
	time.Sleep(d) // virtual
	synctest.Wait()
}

func (s *shop) call(token, method, path string, body []byte) string {
	s.t.Helper()
	r, w := httptest.NewRequest(method, path, bytes.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+token)
	s.api.ServeHTTP(w, r)
	if w.Code >= http.StatusMultipleChoices {
		s.t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
	s.wait(time.Second)
	return w.Body.String()
}

// forget does what "palisade vm rm" does.
func (s *shop) forget(vm string) {
	s.call(apitest.Tokens()["staff"], http.MethodDelete, "/v1/vms/"+vm, nil)
}

func (s *shop) send(complete bool, orders ...*order) string {
	var body []byte
	for _, o := range orders {
		line, _ := json.Marshal(o)
		body = append(append(body, line...), '\n')
	}
	const path = "/v1/billing/services?by=%s&keep_debtors_blocked=true&allow_lifting=5&set_owners=%t&complete=%t&queried_at=%s"
	now := time.Now().UTC().Format(time.RFC3339Nano)
	return s.call(shopToken, http.MethodPost, fmt.Sprintf(path, s.by, s.setOwners, complete, now), body)
}

func (s *shop) order(client, vm string) *order {
	s.lastOrder++
	o := &order{ID: strconv.Itoa(s.lastOrder), Client: client, VM: vm}
	s.orders = append(s.orders, o)
	s.set(o, "active")
	return o
}

func (s *shop) set(o *order, state string) {
	o.State = state
	s.send(false, o)
}

func (s *shop) cron() string {
	s.orders = slices.DeleteFunc(s.orders, func(o *order) bool { return o.State == "ended" })
	return s.send(true, s.orders...)
}
