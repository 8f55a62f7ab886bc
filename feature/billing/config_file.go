package billing

import (
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

var _ = objects.Configure(objects.Section{
	Name: "billing_limit", Order: 1, Kind: &shared.BillingRates.Info, Only: api.BillingLimit, Put: "put-billing-limit",
})
