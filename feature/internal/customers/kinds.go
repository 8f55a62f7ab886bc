package customers

import (
	"time"

	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// KindSite and KindKey have one object each, with the id Fleet.
var (
	KindSite = objects.Extend[Site](language.Sites)
	KindKey  = objects.Declare(objects.Spec[Key]{Name: "customer-key"})
)

// KindFixed has the ids of the incidents or blocks that customers have fixed.
var KindFixed = objects.Declare(objects.Spec[Fixed]{
	Name:      "customer-fixed",
	Owner:     func(_ string, f *Fixed) objects.Owner { return objects.Owner{VM: f.VM, Account: f.Account} },
	Lifecycle: objects.Lifecycle{MaxAge: 7 * 24 * time.Hour},
})

var incidentsByKind = shared.Incidents.Index(func(_ string, i *incident.Incident) []string { return []string{i.Kind} })

// KindPages has the ids of cases. It is private, because strangers have written the URLs.
var KindPages = objects.Declare(objects.Spec[Pages]{Name: "case-pages", Access: objects.Access{Private: true}})

// FullVolume says that the volume of an app is nearly full. It is written once, and each write notifies the account.
type FullVolume struct {
	Account string `json:"account,omitempty"`
	Tenure  string `json:"tenure,omitempty"` // tells the app from a later one with its name
	Percent int    `json:"percent"`
}

// KindFullVolume has the names of apps as ids.
var KindFullVolume = objects.Declare(objects.Spec[FullVolume]{Name: "app_volume_full"})
