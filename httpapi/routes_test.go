package httpapi

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

type route struct {
	api.Operation
	stream bool
}

// routes returns all routes of a server without features.
func routes(t *testing.T) (all []route) {
	t.Helper()
	for _, rt := range newServer(t, newFleet(t)).shared.Routes {
		o, stream := api.OperationOf(rt)
		all = append(all, route{o, stream})
	}
	return all
}

// sample returns a valid request for a route.
func sample(rt route) request {
	path := strings.NewReplacer("{prefix}", "198.51.100.0/24", "{vm}", "vm-2", "{name}", "feed", "/v1/vms/{id}", "/v1/vms/vm-1",
		"/v1/vms/{id}/", "/v1/vms/vm-1/", "/v1/nodes/{id}/", "/v1/nodes/n2/", "/v1/nodes/{id}", "/v1/nodes/n1",
		"/v1/accounts/{id}", "/v1/accounts/alice", "{id}", "b1").Replace(rt.Path)
	q := request{method: rt.Method, path: path}
	switch rt.ID {
	case "libvirt-hook":
		q.body = `{"guest":"web","operation":"migrate","xml":"<domain/>"}`
	case "retire-node":
		q.body = `{"force":true}`
	case "settle-epoch":
		q.body = `{"epoch":1}`
	case "add-block":
		q.body = `{"target":{"prefix":"203.0.113.9"}}`
	case "put-ban":
		q.path, q.body = "/v1/bans/203.0.113.9", `{"duration":"1h"}`
	case "lift-bans":
		q.path += "?within=203.0.113.0/24"
	case "add-exemption":
		q.body = `{"subject":{"account":"alice"},"reason":"unpaid","duration":"1h"}`
	case "patch-exemption":
		q.body = `{"note":"x"}`
	case "search":
		q.path += "?q=web"
	case "parse-time":
		q.path += "?text=1d"
	case "search-text":
		q.body = `{"text":"web"}`
	case "explain", "get-restriction":
		q.path += "?vm=vm-1"
	case "diff-config", "apply-config":
		q.body = `{"config":{"protected":{"203.0.113.77":{}}}}`
	case "bulk-blocks":
		q.body = `{"add":{"target":{"prefix":"203.0.113.9"}}}`
	case "reconcile-services":
		q.path, q.body = q.path+"?by=id&queried_at=2027-01-01T00:00:00Z", `{"id":"1","vm":"vm-1","state":"active"}`
	case "admit-billing-report":
		q.body = `{"actor":"token:feed","digest":"0"}`
	case "sync-blocks":
		q.path, q.body = "/v1/sync/manual?allow_lifting=9", "vm-1"
	case "lift-reason":
		q.path += "?vm=vm-1&reason=manual"
	case "patch-block":
		q.body, q.header = `{"note":"x"}`, map[string]string{"If-Match": `"5"`}
	case "put-account":
		q.body = `{"note":"x"}`
	case "put-settings":
		q.body = `{"max_vms":10,"max_addresses":256,"redirect":{"title":"","text":"","link":""}}`
	case "put-vm", "patch-vm":
		q.body = `{"owner":"alice"}`
	case "rotate-token":
		q.body = `{}`
	case "create-token":
		q.body = `{"name":"ci","scope":"viewer"}`
	case "add-guard":
		q.body = `{"prefix":"198.51.100.0/24"}`
	}
	return q
}

func TestUnknownRoutesAndMethods(t *testing.T) {
	s := newServer(t, newFleet(t))
	for _, path := range []string{"/", "/v1", "/v1/blocks/", "/v1/blocks/b1/x", "/v2/blocks", "/v1/%2e%2e/metrics", "/docs",
		"/schemas/Block.json", "/openapi.yaml"} {
		p := decode[wire.Problem](t, s.do(t, request{method: "GET", path: path, token: "-"}), 404)
		if p.Code != wire.CodeNotFound {
			t.Errorf("%s: %+v", path, p)
		}
	}
	for path, allow := range map[string]string{"/v1/blocks": "GET, POST, DELETE", "/v1/blocks/b1/confirm": "POST",
		"/v1/accounts/x": "GET, PUT", "/v1/guards/10.0.0.0/8": "DELETE", "/v1/status": "GET"} {
		for _, m := range []string{"PATCH", "BREW"} {
			res := s.do(t, request{method: m, path: path})
			p := decode[wire.Problem](t, res, 405)
			if p.Code != wire.CodeMethod || res.Header.Get("Allow") != allow {
				t.Errorf("%s %s: %+v, Allow %q, want %q", m, path, p, res.Header.Get("Allow"), allow)
			}
		}
	}
}
