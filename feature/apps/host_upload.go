package apps

import (
	"context"
	"time"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// lockUpload lets this node take one upload at a time for a host's job or exec, because each may store as much as the job allows. It
// waits instead of refusing: a host may retry before this node has noticed that the first connection is dead.
func (s *service) lockUpload(ctx context.Context, host, job string) (unlock func(), _ error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	key, done := [2]string{host, job}, make(chan struct{})
	for {
		other, busy := s.hostUploads.LoadOrStore(key, done)
		if !busy {
			return func() {
				s.hostUploads.Delete(key)
				close(done)
			}, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, api.Refuse(wire.CodeConflict, "an earlier upload for this job has not ended")
		}
	}
}

// afterUpload returns the context for recording an upload. A host that hangs up must not keep its job open for another file.
func afterUpload(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
}
