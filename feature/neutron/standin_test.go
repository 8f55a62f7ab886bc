package neutron

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/palisade/palisade/feature/neutron/internal/cloud"
	"github.com/palisade/palisade/fsm"
)

// standIn is Keystone and Neutron. Like Neutron, it sorts by id, caps the limit, links to the next page whenever a page is full, and names
// its own idea of its address in that link.
type standIn struct {
	*httptest.Server
	sync.Mutex
	cloud.Snapshot
	pageLimit int
	token     int  // only the latest is valid
	failPages bool // all pages but the first
}

const secret = "the-secret"

func newStandIn(t testing.TB) *standIn {
	s := &standIn{pageLimit: 2}
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	s.Policies = []cloud.Policy{{ID: "1", Object: "public", Target: "*"}, {ID: "2", Object: "own-external", Target: "bob"}}
	for _, n := range [][2]string{{"own-external", "203.0.113.0/24"}, {"public", "203.0.113.0/24"}, {"tenant", "192.168.0.0/24"}} {
		p := netip.MustParsePrefix(n[1])
		pool := cloud.Range{Start: p.Addr(), End: p.Addr().Next()}
		s.Subnets = append(s.Subnets, cloud.Subnet{ID: n[0], Network: n[0], Prefix: p, Pools: []cloud.Range{pool}})
	}
	return s
}

func (s *standIn) change(do func()) {
	s.Lock()
	defer s.Unlock()
	do()
}

func (s *standIn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.Lock()
	defer s.Unlock()
	w.Header().Set("Content-Type", "application/json")
	switch {
	case r.URL.Path == "/v3/auth/tokens":
		s.login(w, r)
	case r.URL.Path == "/":
		fmt.Fprint(w, `{"versions": [{"id": "v2.0", "status": "CURRENT"}]}`)
	case r.Method != http.MethodGet || r.Header.Get("X-Auth-Token") != strconv.Itoa(s.token):
		w.WriteHeader(http.StatusUnauthorized)
	case s.failPages && r.URL.Query().Has("marker"):
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		s.page(w, r)
	}
}

func (s *standIn) login(w http.ResponseWriter, r *http.Request) {
	var body json.RawMessage
	if json.NewDecoder(r.Body).Decode(&body) != nil || !strings.Contains(string(body), secret) {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	s.token++
	w.Header().Set("X-Subject-Token", strconv.Itoa(s.token))
	w.WriteHeader(http.StatusCreated)
	fmt.Fprintf(w, `{"token": {"catalog": [{"type": "network", "endpoints": [{"interface": "public", "url": %q}]}]}}`, s.URL)
}

func (s *standIn) page(w http.ResponseWriter, r *http.Request) {
	key := strings.ReplaceAll(strings.TrimPrefix(r.URL.Path, "/v2.0/"), "-", "_")
	all := reflect.ValueOf(map[string]any{
		"ports": s.Ports, "floatingips": s.FloatingIPs, "routers": s.Routers, "subnets": s.Subnets, "subnetpools": s.SubnetPools,
		"rbac_policies": s.Policies,
	}[key])
	limit, _ := strconv.Atoi(r.URL.Query().Get("limit"))
	items, body, marker := []any{}, map[string]any{}, r.URL.Query().Get("marker")
	for _, item := range all.Seq2() {
		id := item.Field(0).String()
		if id <= marker {
			continue
		}
		if items = append(items, item.Interface()); len(items) == min(limit, s.pageLimit) {
			body[key+"_links"] = []map[string]string{{"rel": "next", "href": "http://127.0.0.1:1" + r.URL.Path + "?marker=" + id}}
			break
		}
	}
	body[key] = items
	_ = json.NewEncoder(w).Encode(body)
}

// addPort returns the new port, which can be changed until the next one is added.
func (s *standIn) addPort(project, network, address string) *cloud.Port {
	n := len(s.Ports) + 1
	s.Ports = append(s.Ports, cloud.Port{
		ID: fmt.Sprintf("%08x-0000", n), Project: project, Network: network,
		MAC:      fsm.MAC{0xfa, 0, 0, byte(n >> 16), byte(n >> 8), byte(n)}.String(),
		FixedIPs: []cloud.FixedIP{{Subnet: network, Address: netip.MustParseAddr(address)}},
	})
	return &s.Ports[n-1]
}

func (s *standIn) addFloating(project, network, address, to string) {
	port := s.addPort("", network, address)
	port.DeviceOwner, port.Device = cloud.OwnerFloatingIP, "f"+port.ID
	s.FloatingIPs = append(s.FloatingIPs, cloud.FloatingIP{ID: port.Device, Project: project, Address: port.FixedIPs[0].Address, Port: to})
}
