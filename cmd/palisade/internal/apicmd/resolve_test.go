package apicmd

import (
	"io"
	"net/http"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/clitest"
)

func TestAHintedAddressSelectsNoVM(t *testing.T) {
	g := cli.Globals{Socket: clitest.ServeSocket(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/vms" {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, `{"status":404,"code":"vm_not_found"}`)
			return
		}
		_, _ = io.WriteString(w, `{"items":[{"id":"vm-1","addresses":["192.0.2.1","192.0.2.2","192.0.2.8/29"],
			"declared":["192.0.2.8/29"],"nics":[{"addresses":["192.0.2.1"]}]}]}`)
	})}
	api, err := g.Client()
	if err != nil {
		t.Fatal(err)
	}
	for address, want := range map[string]int{"192.0.2.1": 1, "192.0.2.9": 1, "192.0.2.2": 0} {
		if ids, err := vmsNamed(t.Context(), api, address); err != nil || len(ids) != want {
			t.Errorf("%s selects %v, want %d VMs: %v", address, ids, want, err)
		}
	}
}
