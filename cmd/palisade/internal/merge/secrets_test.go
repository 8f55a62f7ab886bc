package merge

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
)

func TestAMergeMailsNoSuspect(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		kind := map[string]string{"sold": "report_child_abuse", "unowned": "report_child_abuse", "other": "mail"}[r.URL.Query().Get("vm")]
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"items": [{"kind": %q, "owner": "seller"}]}`, kind)
	}))
	defer server.Close()
	api, err := client.New(client.Options{URL: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	f := mergeFile{VMs: []client.VM{
		{ID: "sold", Owner: "buyer"}, {ID: "second", Owner: "buyer", Addresses: []string{"203.0.113.1"}},
		{ID: "unowned"}, {ID: "other", Owner: "ann", Addresses: []string{"198.51.100.1"}}, {ID: "spare"},
	}}
	want := map[client.Target]string{
		{VM: "sold"}: "no", {VM: "second"}: "no", {VM: "unowned"}: "no", {Account: "buyer"}: "no", {Account: "seller"}: "no",
		{Prefix: "203.0.113.0/28"}: "no", {VM: "other"}: "", {VM: "spare"}: "", {Account: "ann"}: "", {Prefix: "198.51.100.1"}: "",
	}
	for target := range want {
		f.Blocks = append(f.Blocks, client.Block{Target: target})
	}
	suspects, err := f.readSuspects(t.Context(), api)
	if muted := f.muteBlocksOf(suspects); err != nil || muted != 6 {
		t.Errorf("%d blocks are muted: %v", muted, err)
	}
	for _, b := range f.Blocks {
		if b.MailCustomer != want[b.Target] {
			t.Errorf("the block on %s has mail_customer %q", b.Target, b.MailCustomer)
		}
	}
}
