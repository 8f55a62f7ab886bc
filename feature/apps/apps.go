// Package apps runs web apps on machines that other people own. This package is the fleet's side: it knows the machines (hosts), decides
// which of them run an app, and answers the hosts' requests. Package hostapi has what a host and the fleet tell each other. Package domain
// gets certificates for the fleet, and both sides use package image. The parts of the fleet's side are below internal; the other
// packages below this folder are the host's side.
//
// See DESIGN.md for what is in the replicated state, and for what a host can't do.
package apps

import (
	"path/filepath"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/apps/internal/certs"
	"github.com/palisade/palisade/feature/apps/internal/cli"
	"github.com/palisade/palisade/feature/apps/internal/connection"
	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/logstore"
	"github.com/palisade/palisade/feature/apps/internal/metering"
	"github.com/palisade/palisade/feature/apps/internal/scheduler"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/node/nodereport"
)

// service has the parts of the feature on one node.
type service struct {
	node      feature.Node
	cfg       *Config
	catalogs  *state.Cache
	contacts  *live.Tracker
	logs      *logstore.Store
	images    *imagestore.Store
	scheduler *scheduler.Scheduler
	issuer    *certs.Issuer
	counter   *metering.Counter
	connector *connection.Connector

	wakeCleaner chan struct{} // the catalog has changed, or an image arrives
	uploading   sync.Map      // has the accounts of the customers who send an image to this node now
	hostUploads sync.Map      // see lockUpload

	imageReads    chan struct{} // a semaphore for reading whole images
	imageReadTime time.Duration // of each request
}

// New returns the feature.
func New() feature.Feature {
	cfg := &Config{Network: defaultNetwork(), MaxImageBytes: defaultMaxImage, MaxCopyBytes: defaultMaxCopies}
	return feature.Feature{Name: "apps", Config: cfg, Commands: &cli.Commands{}, New: func(n feature.Node) feature.Parts {
		s := newService(n, cfg)
		if n.Metrics != nil {
			n.Metrics.MustRegister(scheduler.NewMetrics(s.scheduler))
		}
		answers := map[string]fsm.Answerer{}
		s.answerTo(answers)
		return feature.Parts{
			Loops: []feature.Loop{{Name: "catalog", Run: s.catalogs.Run}, {Name: "files", Run: s.files}, {Name: "links", Run: s.connector.Run}},
			Leading: []feature.Loop{{Name: "placement", Run: s.scheduler.Run}, {Name: "certificates", Run: s.issuer.Run},
				{Name: "usage", Run: s.counter.Run}},
			Restrictions: []restrict.Any{s.connector.Restriction()},
			Answers:      answers,
			Reported:     nodereport.Contribution{Sections: []nodereport.Section{live.Section()}},
			Problems: []feature.Problem{{
				Code: "app_entry_down", Severity: fsm.Critical, After: 5 * time.Second, Advice: "Start the entry host and check its network; palisade host ls shows when it last called. Or add another one with palisade host invite --role entry.",
				Look: func(time.Time) string { return s.scheduler.EntryProblem() },
			}, {
				Code: "app_short", Severity: fsm.Warning, After: time.Minute, Advice: "Find the reason with palisade app show. Then start the unreachable machines in palisade host ls, add the app hosts or entry hosts that it lacks, or scale the app down.",
				Look: func(time.Time) string { return s.scheduler.Problem() },
			}, {
				Code: "app_host_leaving", Severity: fsm.Warning, After: time.Minute, Advice: "Its owner is waiting to get the machine back. Add an app host with room for the volume, or make room on one; palisade host ls shows what is free.",
				Look: func(time.Time) string { return s.scheduler.DepartureProblem() },
			}, {
				Code: "app_host_outdated", Severity: fsm.Warning, Advice: "Ask the machine's owner to upgrade Palisade and to restart palisade-host, or remove the host with palisade host rm.",
				Look: func(time.Time) string { return s.scheduler.OldHostProblem() },
			}, {
				Code: "app_crashing", Severity: fsm.Warning, Advice: "Find the cause with palisade app logs. Fix the app, or return to an earlier version with palisade app rollback.",
				Look: func(time.Time) string { return s.scheduler.CrashProblem() },
			}, {
				Code: "app_volume_full", Severity: fsm.Warning, Advice: "Enlarge the volume with palisade app update --volume-size, or ask its owner to delete files.",
				Look: func(time.Time) string { return s.scheduler.FullVolumeProblem() },
			}, {
				Code: "app_copy_overdue", Severity: fsm.Warning, Advice: "Find the reason with palisade app show. Start or upgrade the app host, or raise apps.max_copy_bytes. Then run palisade app volume copy.",
				Look: func(time.Time) string { return s.scheduler.OverdueCopyProblem() },
			}, {
				Code: "app_certificate", Severity: fsm.Warning, After: 10 * time.Minute, Advice: "Read the error in palisade app show. Check that the domain resolves to the entry hosts, and that they are reachable from the internet.",
				Look: func(time.Time) string { return s.issuer.Problem() },
			}},
			Routes:   s.routes(),
			Screen:   s.screen,
			Screened: []string{state.Apps.Name()},
			Extras: feature.Extras{feature.Hosting{
				Blobs:    []filestore.Blobs{s.blobs()},
				Services: &api.Services{Kind: state.Apps.Name(), Of: s.services, Running: s.running, Change: describeChange},
				Callers:  &api.Callers{Kind: "host", Find: findHost, Routes: s.hostRoutes()},
				Listen:   cfg.Listen,
			}},
		}
	}}
}

func newService(n feature.Node, cfg *Config) *service {
	s := &service{node: n, cfg: cfg, catalogs: state.NewCache(n, cfg.endpoints()), contacts: live.NewTracker(n)}
	s.logs = logstore.New(filepath.Join(n.DataDir, "apps", "logs"))
	s.images = imagestore.New(filepath.Join(n.DataDir, imagestore.Dir), n, cfg.MaxImageBytes)
	s.imageReads, s.imageReadTime = make(chan struct{}, maxImageReads), defaultImageReadTime
	s.wakeCleaner = s.catalogs.Subscribe()
	s.images.Created = s.wakeCleaner
	s.scheduler = scheduler.New(n, s.fleetLimits, s.catalogs, s.contacts)
	s.issuer = certs.NewIssuer(n, cfg.issuerOptions(), s.catalogs, s.contacts)
	s.counter = metering.NewCounter(n, s.contacts)
	s.connector = connection.NewConnector(n, s.catalogs)
	return s
}

func (s *service) answerTo(answers map[string]fsm.Answerer) {
	add := func(topic string, a fsm.Answerer) { answers[topic] = a }
	add(live.AskContacts.By(s.contacts.Answer))
	add(logstore.AskLines.By(s.logs.Answer))
	add(imagestore.AskPart.By(s.images.Answer))
	add(scheduler.AskReasons.By(s.scheduler.Answer))
	add(scheduler.AskDepartures.By(s.scheduler.AnswerDepartures))
	add(certs.AskWaits.By(s.issuer.Answer))
	add(connection.AskLinks.By(s.connector.Answer))
	add(metering.AskPending.By(s.counter.Answer))
}
