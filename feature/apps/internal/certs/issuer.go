// Package certs runs on the leader. It verifies the host names of apps in DNS, and gets and renews their certificates.
package certs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/apps/domain"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/sharedconfig"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	issueEvery = 5 * time.Second
	issueSoon  = time.Second      // while a name has no certificate
	issueTime  = 10 * time.Minute // for one job
	maxJobs    = 8                // that run at the same time
	// Pauses after a failure, each three times as long as the one before. They are longer after a refusal by the authority: authorities
	// take no more requests for a name for an hour after they have refused it 5 times.
	firstPause, longestPause          = 5 * time.Second, 5 * time.Minute
	refusedPause, longestRefusedPause = 30 * time.Second, 6 * time.Hour
	// longestLimit is the longest period of a rate limit of Let's Encrypt.
	longestLimit = 7 * 24 * time.Hour
	// renewalPause is the shortest time between a certificate and its renewal. Without this pause, a node whose clock is wrong would soon use
	// up the few certificates that authorities issue in a week.
	renewalPause    = time.Hour
	askRenewalEvery = 6 * time.Hour
)

// AskWaits asks the leader why names can't be found in DNS or have no new certificate. The answer has the reasons by the ids of the jobs:
// forDNS or forCertificate, followed by the host name.
const AskWaits fsm.Question[Query, map[string]string] = "app_domains"

// Query narrows AskWaits.
type Query struct {
	Names []string `json:"names,omitempty"` // host names; empty for all
}

// Options come from the section [apps] of the config file.
type Options struct {
	Keys      sharedconfig.Keys // this node's; those of the fleet take precedence
	Resolver  string            // host:port; empty for the node's name servers
	ACMERoots string            // a PEM file with the roots that verify the authority
	Records   domain.Records    // nil if this node can't write DNS records, and so gets no wildcard certificate
}

// Issuer gets and renews certificates, and finds out which names of customers lead to their apps, while this node leads.
type Issuer struct {
	node     feature.Node
	cfg      Options
	contacts *live.Tracker

	client  func() (*http.Client, error)
	wake    chan struct{} // the catalog has changed, or a job has ended
	working sync.WaitGroup

	lock    sync.Mutex
	leading bool
	jobs    map[string]*job
}

// job is a task that depends on other servers, such as those of DNS or a certificate authority. It is tried again until it succeeds.
type job struct {
	name     string // host name
	revision uint64 // version of what the job is about; when that changes, the job runs again
	busy     bool
	done     bool
	pause    time.Duration
	next     time.Time
	reason   string // why it failed
}

// NewIssuer returns an issuer without jobs.
func NewIssuer(n feature.Node, cfg Options, catalogs *state.Cache, hosts *live.Tracker) *Issuer {
	return &Issuer{node: n, cfg: cfg, contacts: hosts, wake: catalogs.Subscribe(), jobs: map[string]*job{},
		client: sync.OnceValues(func() (*http.Client, error) { return domain.NewHTTP(cfg.ACMERoots) })}
}

// Answer answers AskWaits. It returns nil unless this node leads.
func (i *Issuer) Answer(_ context.Context, q Query) *map[string]string {
	i.lock.Lock()
	defer i.lock.Unlock()
	if !i.leading {
		return nil
	}
	var ids []string
	for _, name := range q.Names {
		ids = append(ids, forDNS+name, forCertificate+name)
	}
	if len(ids) == 0 {
		ids = slices.Collect(maps.Keys(i.jobs))
	}
	all := map[string]string{}
	for _, id := range ids {
		if j := i.jobs[id]; j != nil && j.reason != "" {
			all[id] = j.reason
		}
	}
	return &all
}

// Problem names a certificate that can't be issued or renewed, and says why.
func (i *Issuer) Problem() string {
	i.lock.Lock()
	defer i.lock.Unlock()
	if j := i.jobs[accountJob]; j != nil && j.reason != "" {
		return j.reason
	}
	for _, id := range slices.Sorted(maps.Keys(i.jobs)) {
		if j := i.jobs[id]; j.reason != "" && id == forCertificate+j.name {
			return fmt.Sprintf("the certificate for %s can't be issued or renewed: %s", j.name, j.reason)
		}
	}
	return ""
}

// Run works until ctx ends.
func (i *Issuer) Run(ctx context.Context) error {
	i.lead(true)
	defer i.lead(false)
	defer i.working.Wait()
	return reconcile.Loop{Node: &i.node, Wake: i.wake, Kinds: sharedconfig.Kinds(), Reconcile: i.round}.Run(ctx)
}

// Wake starts a round at once, for tests that move the clock.
func (i *Issuer) Wake() { loop.Wake(i.wake) }

func (i *Issuer) lead(leading bool) {
	i.lock.Lock()
	defer i.lock.Unlock()
	i.leading, i.jobs = leading, map[string]*job{}
}

func (i *Issuer) round(ctx context.Context) (time.Duration, error) {
	v := i.node.View()
	web, _ := state.WebSettings.Get(v, state.WebID)
	want := i.configured(v, web)
	if want.Domain == "" && web.Thumbprint == "" {
		return reconcile.Idle, nil
	}
	if changed, err := i.agree(ctx, &web, want); changed || err != nil {
		return issueEvery, err // the write starts the next round
	}
	if i.outdated(sealAccount, state.WebID, web.Sealed) {
		i.try(ctx, accountJob, job{}, i.replaceAccount)
	} else {
		i.forgetAccountJob()
	}
	c := state.ReadAll(v)
	wanted, next := i.wanted(c), issueEvery
	for name := range wanted {
		if c.Certificates[name] == nil {
			next = issueSoon
		}
	}
	i.forget(c, wanted)
	return next, errors.Join(i.customers(ctx, c), i.certify(ctx, c, wanted))
}

// configured returns web with the settings from the nodes' config files. Once there is a domain, only all nodes together can change them.
func (i *Issuer) configured(v *fsm.View, web state.Web) state.Web {
	unused := web.Domain == ""
	lookup := func(key string) (value string, applies bool) {
		value, agreed := sharedconfig.Lookup(v, "apps."+key, i.cfg.Keys)
		return value, agreed || unused
	}
	if name, applies := lookup("domain"); applies {
		web.Domain = name
	}
	if directory, applies := lookup("acme"); applies {
		web.ACME = cmp.Or(directory, domain.LetsEncrypt)
	}
	server, serverApplies := lookup("dns_server")
	command, commandApplies := lookup("dns_command")
	if serverApplies || commandApplies {
		web.Wildcard = server != "" || command != ""
	}
	return web
}

// agree writes the settings about domains into the replicated state, with an account for the certificate authority.
func (i *Issuer) agree(ctx context.Context, stored *state.Web, want state.Web) (changed bool, err error) {
	_, lost := i.node.Secrets.Open(sealAccount, state.WebID, stored.Sealed) // a fleet that was restored may have another seal key
	if want.Thumbprint == "" || lost != nil {
		if err := i.newAccount(&want); err != nil {
			return false, err
		}
	}
	if want.Domain == stored.Domain && want.Wildcard == stored.Wildcard && want.ACME == stored.ACME && want.Thumbprint == stored.Thumbprint {
		return false, nil
	}
	old, _ := state.WebSettings.Object(i.node.View(), state.WebID)
	_, err = i.node.Commit(ctx, "node:"+i.node.ID, state.WebSettings.Put(state.WebID, want, old))
	return true, err
}

// The beginnings of the ids of jobs, before the host name.
const (
	forDNS         = "dns:"
	forCertificate = "certificate:"
	forRevocation  = "revocation:"
	forRenewal     = "renewal:"
)

// try runs a job in the background, unless it runs or is done already, has failed a moment ago, or too many others run.
func (i *Issuer) try(ctx context.Context, id string, j job, do func(context.Context) error) {
	i.lock.Lock()
	defer i.lock.Unlock()
	current := i.jobs[id]
	if current == nil || current.revision != j.revision && !current.busy {
		next := time.Time{}
		if current != nil && current.done && id != forDNS+j.name {
			next = current.next
		}
		current = &job{name: j.name, revision: j.revision, next: next}
		i.jobs[id] = current
	}
	running := 0
	for _, other := range i.jobs {
		if other.busy {
			running++
		}
	}
	if current.busy || current.done || running >= maxJobs || i.node.Now().Before(current.next) {
		return
	}
	current.busy = true
	i.working.Go(func() {
		defer supervise.Recover(ctx)
		ctx, cancel := context.WithTimeout(ctx, issueTime)
		defer cancel()
		err := do(ctx)
		if refused, ok := errors.AsType[*fsm.Error](err); ok && refused.Code == fsm.CodeRevision {
			err = nil // the next round sees what has changed
		}
		i.lock.Lock()
		defer i.lock.Unlock()
		current.busy, current.done, current.reason = false, err == nil, ""
		current.next = i.node.Now().Add(renewalPause)
		if err != nil {
			current.reason = err.Error()
			first, longest := firstPause, longestPause
			if errors.Is(err, domain.ErrRefused) {
				first, longest = refusedPause, longestRefusedPause
			}
			current.pause = min(max(first, 3*current.pause), longest)
			current.next = i.node.Now().Add(max(current.pause, min(domain.RetryAfter(err), longestLimit)))
		}
		loop.Wake(i.wake)
	})
}

// forget drops jobs that nobody needs any more, with the reasons for their failures.
func (i *Issuer) forget(c *state.Catalog, wanted map[string][]string) {
	i.lock.Lock()
	defer i.lock.Unlock()
	maps.DeleteFunc(i.jobs, func(id string, j *job) bool {
		d := c.Domains[j.name]
		switch {
		case j.busy, id == accountJob:
			return false
		case id == forDNS+j.name:
			return j.name != c.Web.Domain && (d == nil || !d.Proven.IsZero())
		}
		return wanted[j.name] == nil
	})
}
