package certs

import (
	"cmp"
	"fmt"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// Status returns the names of an app, the fleet's own first. waits is the leader's answer to AskWaits.
func Status(p *live.Snapshot, a *state.App, waits map[string]string) []apitypes.AppDomain {
	ready := map[string]bool{}
	for _, place := range p.OfApp[a.ID] {
		for _, d := range p.Contacts[place.Host].Places[place.ID].Domains {
			ready[d.Name] = ready[d.Name] || d.Secure && p.Runs(place)
		}
	}
	names := p.Names(a)
	for _, d := range p.DomainsOf[a.ID] {
		if d.Free.IsZero() && d.Proven.IsZero() {
			names = append(names, d.Name)
		}
	}
	var all []apitypes.AppDomain
	for _, name := range names {
		record := name
		if name == p.OwnName(a) {
			record = p.Web.Domain // one wildcard record leads the names of all apps to the fronts
		}
		dns := waits[forDNS+record]
		d := apitypes.AppDomain{Name: name, State: "ready", Reason: cmp.Or(dns, waits[forCertificate+p.CertificateOf(name)])}
		certificate := p.Certificates[p.CertificateOf(name)]
		if dns != "" || !ready[name] || certificate != nil && p.Now.After(certificate.Until) {
			d.State = "waiting"
		}
		if of := p.Domains[name]; of != nil && of.Proven.IsZero() {
			d.Record = fmt.Sprintf("%s. CNAME %s.", name, p.OwnName(a))
		}
		all = append(all, d)
	}
	return all
}
