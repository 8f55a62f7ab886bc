// Package apitypes has the bodies of requests and responses that the routes and the commands of apps share. The names of its types
// are those of the schemas in the OpenAPI document.
package apitypes

import (
	"cmp"
	"net/netip"
	"strings"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// StoredImage is the answer to an upload.
type StoredImage struct {
	Digest  string   `json:"digest" doc:"For PUT /v1/apps/{name}"`
	Size    int64    `json:"size"`
	Arch    string   `json:"arch" doc:"Processor type that it is for"`
	Ports   []uint16 `json:"ports,omitempty" doc:"Ports that the image exposes"`
	Volumes []string `json:"volumes,omitempty" doc:"Folders that the image declares with VOLUME"`
}

// ImageRequirements is the answer of POST /v1/apps/{name}/check.
type ImageRequirements struct {
	Arch          string `json:"arch" doc:"Processor type of the hosts, such as amd64"`
	MaxImageBytes int64  `json:"max_image_bytes"`
	Port          bool   `json:"port" doc:"The image must say at which port the app listens, because the settings do not"`
	RecordsSource bool   `json:"records_source" doc:"PUT /v1/apps/{name} takes image_source; always true"`

	Base       string   `json:"base,omitempty" doc:"The app's present image, for POST /v1/app-images"`
	BaseLayers []string `json:"base_layers,omitempty" doc:"Digests of its uncompressed layers, which need not be sent again"`
}

// AppRequest is the body of PUT /v1/apps/{name}. A field that is left out keeps its value; in a new app it gets its default.
type AppRequest struct {
	Image       string            `json:"image,omitempty" doc:"Digest of an image that was uploaded"`
	ImageSource string            `json:"image_source,omitempty" maxLength:"800" pattern:"^[!-~]+@sha256:[0-9a-f]{64}$" doc:"REFERENCE@DIGEST from which the client has pulled image. It is only recorded"`
	Account     *string           `json:"account,omitempty" doc:"A block on this account stops the app. Another account than the app has is refused: see POST /v1/apps/{name}/transfer"`
	Fronts      int               `json:"fronts,omitempty" doc:"Number of entry hosts through which visitors reach it; 1 by default"`
	Backs       int               `json:"backs,omitempty" doc:"How many replicas run; 1 by default"`
	Port        uint16            `json:"port,omitempty" doc:"Port at which the app listens; by default the one that the image exposes, or has as PORT"`
	Listen      uint16            `json:"listen,omitempty" doc:"Port for visitors; chosen by the fleet by default"`
	Environment map[string]string `json:"environment,omitzero" doc:"Environment variables. They replace all earlier ones, and are stored encrypted"`
	CPU         float64           `json:"cpu,omitempty" doc:"Cores of each replica; 0.5 by default"`
	Memory      int64             `json:"memory,omitempty" doc:"Bytes for each replica; 256 MiB by default"`
	Disk        int64             `json:"disk,omitempty" doc:"Bytes that each replica can write; 1 GiB by default"`

	SetVariables   map[string]string `json:"set_variables,omitempty" doc:"Environment variables to add or change. The others stay"`
	UnsetVariables []string          `json:"unset_variables,omitempty" maxItems:"1000" doc:"Names of environment variables to remove"`
	Health         string            `json:"health,omitempty" doc:"A path that a healthy replica answers with a status below 400; port if an open port is enough; auto, the default, for the image's HEALTHCHECK or else a status below 500 for /"`
	Timeout        int               `json:"timeout,omitempty" doc:"Seconds that the app may take to begin a response; 60 by default"`
	StopFirst      bool              `json:"stop_first,omitempty" doc:"End all replicas of the old version before the new one starts. The app is down meanwhile"`
	StopTimeout    int               `json:"stop_timeout,omitempty" doc:"Seconds between the stop signal of a replica and its being killed; 30 by default"`

	SetFiles   map[string][]byte `json:"set_files,omitempty" doc:"Read-only files to add or replace: contents in base64, by their paths in the container. They are stored encrypted. An app can have 16, with 64 KiB together"`
	UnsetFiles []string          `json:"unset_files,omitempty" maxItems:"16" doc:"Paths of files to remove"`

	Sticky *bool         `json:"sticky,omitempty" doc:"A cookie keeps each visitor with one replica; true by default"`
	Link   []LinkRequest `json:"link,omitempty" maxItems:"128" doc:"Ports of VMs and workers that the app is to reach. Its other private connections stay"`
	Unlink []string      `json:"unlink,omitempty" maxItems:"8" doc:"Names of private connections to remove"`

	Worker  bool      `json:"worker,omitempty" doc:"The app has no port and no visitors. Only for a new app"`
	Command *[]string `json:"command,omitempty" maxItems:"256" doc:"Replaces the image's ENTRYPOINT and CMD; an empty list goes back to them"`
	Args    []string  `json:"args,omitempty" maxItems:"256" doc:"Replaces only the image's CMD, so that its ENTRYPOINT runs. The field command undoes it"`
	Before  []string  `json:"before,omitempty" maxItems:"256" doc:"A command that runs once with the new version, which starts only if it succeeds"`

	Restart  bool  `json:"restart,omitempty" doc:"Replace all replicas, as in an update, even if nothing else changes"`
	OwnHosts *bool `json:"own_hosts,omitempty" doc:"Run only on the hoster's own hosts. By default true for a new app with a private connection or a volume, if there are any"`

	Volume        *state.VolumeSpec `json:"volume,omitempty" doc:"A folder that stays through updates, for an app with one replica. It can grow; an empty path keeps its folders"`
	VolumeFolders []string          `json:"volume_folders,omitempty" maxItems:"15" doc:"More folders in the volume. With its path, they must include all that it has"`
	NoVolume      bool              `json:"no_volume,omitempty" doc:"Do not keep the folders that the image declares with VOLUME. By default, the volume gets those of each image, except temporary ones. The choice stays for later images"`
	DiscardFiles  bool              `json:"discard_files,omitempty" doc:"Add folders to the volume although what the app has written to them is lost"`
	DailyCopy     *bool             `json:"daily_copy,omitempty" doc:"Copy the volume to the nodes every day; true by default"`
	StopForCopy   *bool             `json:"stop_for_copy,omitempty" doc:"Stop the app for a copy, instead of freezing its volume. By default, an app with the daily copy is not stopped"`
	ImageFiles    string            `json:"image_files,omitempty" enum:"copy,keep" doc:"What happens when an image changes files that the volume hides. copy: the volume is copied, and then gets these files; nothing is deleted. keep: its files stay, with a warning. Until one is chosen, such a change in an automatic folder is refused"`
	Failover      *bool             `json:"failover,omitempty" doc:"For a volume with only temporary folders: if its app host is paused or lost, start elsewhere without its files"`
}

// LinkRequest adds a port of a VM or a worker to the links of an app.
type LinkRequest struct {
	VM      string     `json:"vm" maxLength:"255" doc:"Id or name of a VM of the app's account, or else the name of one of its workers. worker/NAME chooses a worker that has the name of a VM"`
	Port    uint16     `json:"port" minimum:"1" doc:"TCP"`
	Address netip.Addr `json:"address,omitzero" doc:"IPv4 address of the VM; needed if it has several"`
	Name    string     `json:"name,omitempty" maxLength:"255" doc:"Host name at which the app reaches the VM; by default the value of vm"`
}

// WorkerPrefix marks LinkRequest.VM as the name of a worker.
const WorkerPrefix = "worker/"

// HostName returns the name at which the app reaches the VM or worker.
func (r *LinkRequest) HostName() string {
	return strings.ToLower(cmp.Or(r.Name, strings.TrimPrefix(r.VM, WorkerPrefix)))
}

// AppTransfer is the body of POST /v1/apps/{name}/transfer.
type AppTransfer struct {
	Account     string            `json:"account" maxLength:"255" doc:"The new owner; empty for none"`
	Environment map[string]string `json:"environment,omitempty" doc:"The variables of the new owner"`
}

// AppRollback is the body of POST /v1/apps/{name}/rollback.
type AppRollback struct {
	Version    int    `json:"version,omitempty" minimum:"0" doc:"One of the app's earlier_versions; by default the first of them"`
	StopFirst  bool   `json:"stop_first,omitempty" doc:"As in PUT /v1/apps/{name}"`
	ImageFiles string `json:"image_files,omitempty" enum:"copy,keep" doc:"As in PUT /v1/apps/{name}"`
}

// TaskRequest is the body of POST /v1/apps/{name}/tasks.
type TaskRequest struct {
	Command []string `json:"command" nullable:"false" minItems:"1" maxItems:"256" doc:"The program and its arguments, in place of the image's ENTRYPOINT and CMD"`
}

// ExecRequest is the body of POST /v1/apps/{name}/execs.
type ExecRequest struct {
	Command []string `json:"command" nullable:"false" minItems:"1" maxItems:"256" doc:"The program and its arguments"`
	Replica string   `json:"replica,omitempty" maxLength:"64" doc:"Id of one of the app's places; by default any replica that runs"`
	User    string   `json:"user,omitempty" maxLength:"128" doc:"USER or USER:GROUP, as names or ids; by default the user of the replica"`
}

// ErrNoApp is also the answer about the app of another account.
func ErrNoApp(name string) error {
	return api.Refuse(wire.CodeNotFound, "there is no app %s", api.Echo(name))
}
