package hostapi

import (
	"context"
	"net/http"
	"time"
)

// maxRefused is how many refused apps the fleet remembers of one host.
const maxRefused = 200

// Terms say what the owner of an app host accepts now. They are zero for an entry host.
type Terms struct {
	Offer   Offer    `json:"offer"`             // replaces the offer in the JoinRequest
	Paused  string   `json:"paused,omitempty"`  // why the host runs and takes no apps now
	Refused []string `json:"refused,omitempty"` // names of apps that it does not take
}

func (t *Terms) clean() {
	const maxName = 64
	if !t.Offer.Usable() {
		t.Offer = Offer{}
	}
	t.Paused, t.Refused = CleanLine(t.Paused), t.Refused[:min(len(t.Refused), maxRefused)]
	for i, name := range t.Refused {
		t.Refused[i] = cleanText(name, maxName)
	}
}

// Usable reports whether an offer is plausible, and large enough for the smallest app.
func (o Offer) Usable() bool {
	return o.CPU > 0 && o.CPU <= 4096 && o.Memory >= 32<<20 && o.Memory <= 1<<46 && o.Disk >= 64<<20 && o.Disk <= 1<<50
}

// Departure is the fleet's answer to an app host that has run "host leave": what still has to move before it can be removed.
type Departure struct {
	WaitsFor []string `json:"waits_for,omitempty"` // a sentence for each app
}

// Departure asks what this host waits for before it can leave.
func (c *Client) Departure(ctx context.Context) (d Departure, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return d, c.call(ctx, http.MethodGet, "/v1/host/departure", nil, &d)
}
