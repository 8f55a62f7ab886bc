package checklist

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

func TestAdviceNamesTheNextStepTowardsMailingCustomers(t *testing.T) {
	f := apitest.New(t)
	f.Form()
	want := func(when, code string) {
		t.Helper()
		var got []string
		for _, a := range advice(f.View()) {
			if strings.HasPrefix(a.Code, "no_customer_") {
				got = append(got, a.Code)
			}
		}
		if strings.Join(got, " ") != code {
			t.Errorf("%s, the advice is %q, want %q", when, got, code)
		}
	}
	want("without billing", "")
	billing := syncstate.Read(f.View(), "token:shop", fsm.ReasonUnpaid)
	f.Apply(billing.PutService(syncstate.Service{ID: "1", Client: "7", State: syncstate.Active, Match: syncstate.Unmatched}))
	want("with a service", "no_customer_addresses")
	profile := shared.Profile{Account: "7", Email: "office@example.net"}
	f.Apply(shared.Profiles.Put(shared.ProfileID("7"), profile, nil))
	want("with an address", "no_customer_mail")
	f.Apply(shared.CustomerMails.Put("fleet", shared.CustomerMail{From: "support@example.net", Name: "Example"}, nil))
	want("with mails on", "")
	f.Apply(shared.Profiles.Delete(shared.ProfileID("7"), 0))
	want("after the address was erased", "no_customer_addresses")
}
