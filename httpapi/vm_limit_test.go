package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestOnlyAdminsExceedTheLimitOfVMs(t *testing.T) {
	f := newFleet(t)
	for i := 1; i <= 3; i++ {
		id := fmt.Sprint("vm", i)
		f.RunVM(id, id, "n1", fmt.Sprint("203.0.113.", i))
		f.Apply(fsm.DeclareVM{ID: id, Owner: "ann"})
	}
	f.Apply(fsm.DescribeList{Name: "feed"})
	f.Apply(fsm.PatchList{Name: "feed", Add: fsm.AppendPacked(nil, mustPrefix(t, "203.0.113.0/28"))})
	f.Apply(fsm.PutSettings{Settings: fsm.Settings{MaxVMs: 2, MaxAddresses: 1000}})
	s := newServer(t, f)
	byOperator := func(path, body string) request {
		return request{method: "POST", path: path, body: body, token: operatorToken}
	}
	refusedInBulk := func(line string) int {
		t.Helper()
		return decode[wire.BulkResult](t, s.do(t, byOperator("/v1/blocks/bulk", line)), 200).Status
	}

	for _, target := range []string{`"prefix":"203.0.113.0/24"`, `"account":"ann"`, `"list":"feed"`} {
		for _, period := range []string{"", `,"confirm_within":"10m"`} {
			body := `{"target":{` + target + `}` + period + `}`
			p := refused(t, s, byOperator("/v1/blocks", body), 409, wire.CodeTooMany)
			if !strings.Contains(p.Detail, "ask an admin") || strings.Contains(p.Detail, "confirm") || *p.Facts != (wire.Facts{MaxVMs: 2}) {
				t.Errorf("%s: refused with %+v", body, p)
			}
			if status := refusedInBulk(body); status != 409 {
				t.Errorf("%s in a bulk request: %d", body, status)
			}
		}
	}

	wide := add(t, s, `{"target":{"prefix":"203.0.113.0/24"},"confirm_within":"10m"}`)
	refused(t, s, byOperator("/v1/blocks/"+wide.ID+"/confirm", ""), 403, wire.CodeForbidden)
	if status := refusedInBulk(fmt.Sprintf(`{"patch":{"id":%q,"confirm":true}}`, wide.ID)); status != 403 {
		t.Errorf("a confirmation in a bulk request: %d", status)
	}
	decode[wire.Block](t, s.do(t, request{method: "POST", path: "/v1/blocks/" + wide.ID + "/confirm"}), 200)

	for _, prefix := range []string{"203.0.113.2/31", "198.18.0.0/15"} { // as many VMs as allowed; too many addresses
		b := decode[wire.Block](t, s.do(t, byOperator("/v1/blocks", `{"target":{"prefix":"`+prefix+`"},"confirm_within":"10m"}`)), 201)
		decode[wire.Block](t, s.do(t, byOperator("/v1/blocks/"+b.ID+"/confirm", "")), 200)
	}
}
