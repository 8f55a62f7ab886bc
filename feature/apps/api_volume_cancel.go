package apps

import (
	"context"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

type cancelRestoreInput struct {
	Name string `path:"name" maxLength:"255"`
	Job  string `path:"job" maxLength:"64"`
}

// cancelRestore ends a restore or a load. It also succeeds if that job has failed already.
func (s *service) cancelRestore(ctx context.Context, f api.Fleet, in *cancelRestoreInput) (*noOutput, error) {
	c, a, err := existingApp(ctx, f, in.Name)
	if err != nil {
		return nil, err
	}
	switch v := c.VolumeOf(a); {
	case v.Restoring() && v.Job.ID == in.Job:
		why := "it was cancelled"
		if v.Old == "" && !v.Job.Restore { // a load in place ends on the host, which hears of this later
			why += ", but its app host may just have replaced the data"
		}
		v.End(s.node.Now(), why)
		_, err = s.commitVolume(ctx, f, a, &v)
	case v.Last.Job != in.Job || v.Last.Fault == "":
		err = api.Refuse(wire.CodeConflict, `it has ended already, or is neither a restore nor a load; see "palisade app show %s"`, a.ID)
	}
	return &noOutput{}, err
}
