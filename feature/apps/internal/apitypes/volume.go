package apitypes

import (
	"time"

	"github.com/palisade/palisade/feature/apps/internal/state"
)

// AppVolume is the volume in the status of an app.
type AppVolume struct {
	Path     string              `json:"path"`
	Size     int64               `json:"size" doc:"Bytes"`
	Job      string              `json:"job,omitempty" doc:"Id of the job that saves, loads or moves it now. The app is stopped meanwhile"`
	Last     *state.VolumeResult `json:"last,omitempty" doc:"The last job that has ended"`
	Reused   bool                `json:"reused,omitempty" doc:"The app has begun with the data of a stopped app of the same name"`
	Replaced string              `json:"replaced,omitempty" doc:"Id of the kept volume of a host that was lost. It may have data that this one lacks"`
}

// KeptPath is the route of kept volumes.
const KeptPath = "/v1/app-volumes"

// KeptVolumeList is the body of GET /v1/app-volumes.
type KeptVolumeList struct {
	Items []KeptVolumeStatus `json:"items" nullable:"false" doc:"The newest first"`
}

// KeptVolumeStatus is a volume that no app uses.
type KeptVolumeStatus struct {
	ID       string    `json:"id"`
	App      string    `json:"app"`
	Account  string    `json:"account,omitempty"`
	Path     string    `json:"path"`
	Size     int64     `json:"size" doc:"Bytes"`
	Since    time.Time `json:"since"`
	Until    time.Time `json:"until,omitzero" doc:"When it is deleted; missing until its host is heard from"`
	Replaced bool      `json:"replaced,omitempty" doc:"Its host was lost, and the app has gone on with an archive. Otherwise the app was stopped"`
	Saved    bool      `json:"saved,omitempty" doc:"A node has a copy"`
	Fault    string    `json:"fault,omitempty" doc:"Why the last save has failed"`
	AtRisk   bool      `json:"at_risk,omitempty" doc:"The upgrade is not final, and a node with the earlier version would delete it"`
}
