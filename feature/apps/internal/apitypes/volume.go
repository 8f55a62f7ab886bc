package apitypes

import (
	"time"

	"github.com/palisade/palisade/feature/apps/internal/state"
)

// AppVolume is the volume in the status of an app.
type AppVolume struct {
	Path      string              `json:"path"`
	Size      int64               `json:"size" doc:"Bytes"`
	Job       string              `json:"job,omitempty" doc:"Id of the job that saves, loads or moves it now"`
	Restoring bool                `json:"restoring,omitempty" doc:"The job is a restore or a load, and can be cancelled"`
	Last      *state.VolumeResult `json:"last,omitempty" doc:"The last job that has ended"`
	Reused    bool                `json:"reused,omitempty" doc:"The app has begun with the data of a stopped app of the same name"`
	Replaced  string              `json:"replaced,omitempty" doc:"Id of the kept volume that an archive has replaced. It may have data that this one lacks"`

	Used       *int64 `json:"used,omitempty" doc:"Bytes, as its host reports; missing if that is unknown"`
	Percent    int    `json:"percent,omitempty" doc:"How full it is: its space or its inodes, whichever is higher"`
	NearlyFull bool   `json:"nearly_full,omitempty"`
	ActualSize int64  `json:"actual_size,omitempty" doc:"Bytes, while it has not grown to its size"`

	DailyCopy    bool                `json:"daily_copy,omitempty"`
	LiveCopy     bool                `json:"live_copy,omitempty" doc:"The volume is frozen for a copy. Otherwise the app is stopped, by its setting or because its host is too old or too slow"`
	Copied       time.Time           `json:"copied,omitzero" doc:"Time of the newest copy on the nodes; missing if it has no copy"`
	PreviousCopy time.Time           `json:"previous_copy,omitzero" doc:"Time of the copy before that one"`
	CopyOverdue  bool                `json:"copy_overdue,omitempty"`
	CopyJob      string              `json:"copy_job,omitempty" doc:"Id of the job that makes a copy now"`
	LastCopyJob  *state.VolumeResult `json:"last_copy_job,omitempty" doc:"The last such job that has ended"`

	LiveDailyCopy bool `json:"live_daily_copy,omitempty" doc:"The daily copy fails rather than stop the app, because an upgrade has turned it on"`

	Automatic  []string `json:"automatic,omitempty" doc:"The folders that it has because an image declares them. Missing for a volume of 0.11 until its next image"`
	ImageFiles string   `json:"image_files,omitempty" enum:"copy,keep" doc:"As in PUT /v1/apps/{name}; missing until it is chosen"`
	Temporary  bool     `json:"temporary,omitempty" doc:"It has only temporary folders, such as /tmp"`
	Failover   bool     `json:"failover,omitempty" doc:"As in PUT /v1/apps/{name}"`
}

// VolumeRestore is the body of POST /v1/apps/{name}/volume/restore.
type VolumeRestore struct {
	Previous bool `json:"previous,omitempty" doc:"Take the copy before the newest one"`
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
	Folders  []string  `json:"folders,omitempty" doc:"Its folders besides path"`
	Since    time.Time `json:"since"`
	Until    time.Time `json:"until,omitzero" doc:"When it is deleted; missing until its host is heard from"`
	Replaced bool      `json:"replaced,omitempty" doc:"The app has gone on with an archive or a copy. Otherwise the app was stopped"`
	Saved    bool      `json:"saved,omitempty" doc:"A node has a copy"`
	Saving   bool      `json:"saving,omitempty" doc:"Its host was asked to send a copy"`
	Fault    string    `json:"fault,omitempty" doc:"Why the last save has failed"`
	AtRisk   bool      `json:"at_risk,omitempty" doc:"Always false"`
}
