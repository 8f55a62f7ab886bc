package scheduler

import (
	"slices"

	"github.com/palisade/palisade/feature/apps/internal/state"
)

// clientsByWorker returns the apps that are linked to each worker.
func clientsByWorker(c *state.Catalog) map[string][]*state.App {
	clients := map[string][]*state.App{}
	for _, a := range c.AppsWithTunnels() {
		for _, l := range a.Links {
			if worker := c.LinkedWorker(a, l); worker != nil {
				clients[worker.ID] = append(clients[worker.ID], a)
			}
		}
	}
	return clients
}

// followClients gives a worker a front on each entry host of the apps that are linked to it, because packets can pass between two
// tunnels only on a machine that has both. It returns these fronts.
func (p *plan) followClients(worker *state.App) (needed []*state.Placement) {
	var hosts []string
	for _, client := range p.clients[worker.ID] {
		for _, place := range p.OfApp[client.ID] {
			if h := p.Hosts[place.Host]; place.Front && h != nil && h.State == state.Ready && !p.Lost(h.ID) {
				hosts = append(hosts, h.ID)
			}
		}
	}
	slices.Sort(hosts)
	for _, host := range slices.Compact(hosts) {
		front := p.FrontOn(worker, host)
		if front == nil && p.unfit(worker, p.Hosts[host], nil) == "" {
			front, _ = p.place(worker, p.Hosts[host], true) // only a back can fail, when its variables are encrypted
		}
		if front != nil {
			needed = append(needed, front)
		}
	}
	return needed
}
