package host

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"time"

	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/internal/util/loop"
)

// assigned returns the assignment with this id, and the number of replicas that are assigned to this app host.
func (s *Service) assigned(id string) (b hostapi.Back, all int, found bool) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if i := slices.IndexFunc(s.want.Backs, func(b hostapi.Back) bool { return b.ID == id }); i >= 0 {
		return s.want.Backs[i], len(s.want.Backs), true
	}
	return b, 0, false
}

// back prepares the orders for a back: its image and its secrets.
func (s *Service) back(ctx context.Context, id string) (placement.Orders, error) {
	assignment, copies, found := s.assigned(id)
	if !found {
		return placement.Orders{Stop: true}, nil
	}
	b := placement.Replica{Back: assignment}
	w, verdicts, err := s.applySettings()
	if err := errors.Join(err, b.Check()); err != nil {
		return placement.Orders{}, err
	}
	if b.Folders != nil {
		b.Volume, b.Folders = &b.Folders.Volume, &hostapi.VolumeFolders{Paths: b.Folders.Paths}
	}
	if b.Volume != nil { // first: a host that is paused still hands its volumes over
		if b.Idle, err = s.syncVolumeJob(ctx, b.Back, verdicts[id]); err != nil || b.Idle != "" {
			return placement.Orders{Back: &b}, err
		}
		// The end of a job must not restart the app.
		b.Volume = &hostapi.Volume{Path: b.Volume.Path, Size: b.Volume.Size, Create: b.Volume.Create, Merge: b.Volume.Merge}
	}
	if b.Idle = cmp.Or(s.abandoned(), verdicts[id].Reason); b.Idle != "" {
		b.Suspended = false // report the host's own reason, which outlasts the block
		return placement.Orders{Back: &b}, nil
	}
	if b.Suspended {
		b.Idle = "its account is blocked"
		if b.Ending {
			b.Idle = "it has ended"
		}
		return placement.Orders{Back: &b}, nil
	}
	b.Upload = s.uploads.leftForApps(w.Upload) / int64(copies)
	key, err := s.dir.key(id)
	if err != nil {
		return placement.Orders{}, err
	}
	b.Key = key.Bytes()
	s.state.add(id, hostapi.Public(key)) // the disk may have been full when the place came
	if len(b.Environment) > 0 {
		own, err := s.member.private()
		if err != nil {
			return placement.Orders{}, err
		}
		if b.Secrets, err = hostapi.Open(own, hostapi.EnvironmentID(id, len(b.ConfigFiles) > 0), b.Environment); err != nil {
			return placement.Orders{}, err
		}
	}
	if b.Contents, err = hostapi.DecryptFiles(b.ConfigFiles, b.Secrets); err != nil {
		return placement.Orders{}, err
	}
	if !s.images.has(b.Image) {
		s.state.fetching(id)
		s.cleanImages()
	}
	download, cancel := s.cancelOnUrgentStop(ctx, id)
	b.Files, b.Config, err = s.images.get(download, b.Image)
	if err == nil && b.Volume != nil {
		err = s.fetchSeed(download, &b)
	}
	interrupted := download.Err() != nil && ctx.Err() == nil
	cancel()
	if interrupted {
		return s.back(ctx, id)
	}
	if err != nil {
		return placement.Orders{}, err
	}
	if b.Volume != nil {
		err = s.createVolume(ctx, &b)
		b.Volume.Create = false
	}
	return placement.Orders{Back: &b}, err
}

// cancelOnUrgentStop returns a context that ends when a replica must stop urgently, as for a pause. Use it for downloads of images: the
// replica gets no new orders until the download ends, so its previous version would keep running.
func (s *Service) cancelOnUrgentStop(ctx context.Context, id string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		for loop.Sleep(ctx, time.Second) {
			if _, verdicts, _ := s.applySettings(); verdicts[id].Urgent { // watchSettings logs an error
				cancel()
			}
		}
	}()
	return ctx, cancel
}

func (s *Service) fronts() (placement.Orders, error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	o := placement.Orders{}
	abandoned := s.abandoned()
	for _, f := range s.want.Fronts {
		if checkID(f.ID) != nil {
			continue // addPlace has logged it
		}
		if abandoned != "" {
			s.state.fail(f.ID, errors.New(abandoned))
			continue
		}
		if err := f.Check(); err != nil {
			s.state.fail(f.ID, err)
			continue
		}
		key, err := s.dir.key(f.ID)
		if err != nil {
			return o, err
		}
		s.state.add(f.ID, hostapi.Public(key))
		o.Fronts = append(o.Fronts, placement.Proxy{Front: f, Key: key.Bytes()})
	}
	for _, c := range s.want.Certificates {
		certificate, err := s.open(c)
		if err != nil {
			s.Log.Error("decrypt a certificate", "of", c.ID, "err", err)
			continue
		}
		o.Certificates = append(o.Certificates, certificate)
	}
	o.Thumbprint = s.want.Thumbprint
	return o, nil
}

func (s *Service) open(c hostapi.SiteCertificate) (certificate entryhost.Certificate, err error) {
	own, err := s.member.private()
	if err != nil {
		return certificate, err
	}
	secrets, err := hostapi.Open(own, c.ID, c.Key)
	if err != nil {
		return certificate, err
	}
	certificate.Chain = c.Chain
	certificate.Key, err = base64.StdEncoding.DecodeString(secrets[hostapi.KeyVariable])
	return certificate, err
}
