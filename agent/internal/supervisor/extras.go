package supervisor

import (
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

func hosting(p *feature.Parts) feature.Hosting { return feature.Find[feature.Hosting](p.Extras) }

func ownerHistory(p *feature.Parts) feature.History { return feature.Find[feature.History](p.Extras) }

func routers(p *feature.Parts) feature.Routers { return feature.Find[feature.Routers](p.Extras) }

func invoices(p *feature.Parts) feature.Invoices { return feature.Find[feature.Invoices](p.Extras) }

func customerSite(p *feature.Parts) feature.CustomerSite {
	return feature.Find[feature.CustomerSite](p.Extras)
}

func tunnels(p *feature.Parts) feature.Tunnels { return feature.Find[feature.Tunnels](p.Extras) }

func reconcilers(p *feature.Parts) feature.Reconcilers {
	return feature.Find[feature.Reconcilers](p.Extras)
}

// extras returns proxies of the feature's extras, except for its reconcilers.
func (f *Feature) extras() feature.Extras {
	all := feature.Extras{f.hostingProxy(), f.tunnelsProxy()}
	if ownerHistory(&f.shape).Past != nil {
		all = append(all, feature.History{Past: past{f}})
	}
	if routers(&f.shape).Upstream != nil {
		all = append(all, feature.Routers{Upstream: upstream{f}})
	}
	if invoices(&f.shape).TrafficDays != nil {
		all = append(all, feature.Invoices{TrafficDays: f.trafficDays})
	}
	if c := customerSite(&f.shape).Customers; c != nil {
		all = append(all, feature.CustomerSite{Customers: &api.Customers{
			Address: c.Address, TLSCert: c.TLSCert, TLSKey: c.TLSKey, Page: f.customerPage,
			TryFind: func(v *fsm.View, hash keyHash) (string, error) {
				return try(f, callback{name: request + "Customers.Find"}, func(p *feature.Parts) string {
					return customerSite(p).Customers.Find(v, hash)
				})
			},
		}})
	}
	return all
}

func (f *Feature) hostingProxy() feature.Hosting {
	shape := hosting(&f.shape)
	proxy := feature.Hosting{Blobs: f.blobs(), Listen: shape.Listen}
	if shape.Services != nil {
		proxy.Services = f.services()
	}
	if shape.Callers != nil {
		proxy.Callers = &api.Callers{
			Kind: shape.Callers.Kind, Routes: f.routes(func(p *feature.Parts) []api.Route { return hosting(p).Callers.Routes }),
			TryFind: func(v *fsm.View, hash keyHash) (string, error) {
				return try(f, callback{name: request + "Callers.Find"}, func(p *feature.Parts) string { return hosting(p).Callers.Find(v, hash) })
			},
		}
	}
	return proxy
}

func (f *Feature) tunnelsProxy() (proxy feature.Tunnels) {
	shape := tunnels(&f.shape)
	if shape.NeededBy != nil {
		proxy.NeededBy = func(v *fsm.View) map[string][]string {
			return lookUp(f, "NeededBy", func(p *feature.Parts) map[string][]string { return tunnels(p).NeededBy(v) })
		}
	}
	if shape.Arriving != nil && !f.opts.Disabled {
		proxy.Arriving = f.arriving
	}
	return proxy
}
