package apitypes

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// AppList is the body of GET /v1/apps.
type AppList struct {
	Items []AppStatus `json:"items" nullable:"false"`
}

// AppStatus is an app, and how it runs now.
type AppStatus struct {
	Name    string `json:"name"`
	Account string `json:"account,omitempty"`
	State   string `json:"state" enum:"starting,running,failed,down,blocked" doc:"running: visitors get responses, maybe from too few replicas. down: it has worked, but all its entry hosts or all its app hosts are unreachable"`
	Reason  string `json:"reason,omitempty" doc:"Why it does not run, or not as it should"`
	// Addresses are URLs. All of them lead to the same copies.
	Addresses []string             `json:"addresses" nullable:"false" doc:"Where visitors reach it"`
	Domains   []AppDomain          `json:"domains,omitempty" doc:"Its host names. The first one is below the fleet's domain"`
	Failed    *state.FailedVersion `json:"failed,omitempty" doc:"A newer version that did not start, so the app went back to this one"`
	Fronts    int                  `json:"fronts" doc:"How many entry hosts it should have"`
	Backs     int                  `json:"backs" doc:"How many replicas should run"`
	Image     string               `json:"image" doc:"Digest of the container image"`
	Version   int                  `json:"version" doc:"Grows with each change that needs new containers"`
	Port      uint16               `json:"port" doc:"Where it listens in its container"`
	Limits    hostapi.Limits       `json:"limits" doc:"Limits of each replica"`
	Variables []string             `json:"variables,omitempty" doc:"Names of its environment variables"`
	Files     []string             `json:"files,omitempty" doc:"Paths of its read-only files"`
	Places    []AppPlace           `json:"places" nullable:"false"`
	Usage     *hostapi.Usage       `json:"usage,omitempty" doc:"What it has used in this month (UTC). Only in the response of GET /v1/apps/{name}"`

	ImageSource string `json:"image_source,omitempty" doc:"Reference and digest of the image in its registry, as the client has reported"`

	Serving []int        `json:"serving" nullable:"false" doc:"The versions that have proven to work and get visitors now, as the entry hosts report"`
	Earlier []AppVersion `json:"earlier_versions,omitempty" doc:"Versions to which it can be rolled back, the newest first"`
	Health  string       `json:"health" doc:"auto, port, or a path"`
	Timeout int          `json:"timeout" doc:"Seconds that it may take to begin a response"`
	Sticky  bool         `json:"sticky,omitempty" doc:"A cookie keeps each visitor with one replica"`
	Links   []AppLink    `json:"links,omitempty" doc:"VMs and workers that it reaches. Only in the response of GET /v1/apps/{name}"`

	Worker  bool            `json:"worker,omitempty" doc:"It has no port and no visitors"`
	Command []string        `json:"command,omitempty" doc:"What it runs in place of the image's ENTRYPOINT and CMD"`
	Tasks   []state.AppTask `json:"tasks,omitempty" doc:"Its last tasks, oldest first"`
	Volume  *AppVolume      `json:"volume,omitempty"`

	Args              []string `json:"args,omitempty" doc:"What replaces the image's CMD. The field command then begins with the image's ENTRYPOINT"`
	VolumeFolders     []string `json:"volume_folders,omitempty" doc:"The folders of its volume besides volume.path"`
	SkippedEntrypoint []string `json:"skipped_entrypoint,omitempty" doc:"The ENTRYPOINT that command replaces. Only in the response to a new image or command"`

	Warnings []AppWarning `json:"warnings,omitempty" doc:"Except for files_hidden, they are only in the response to the change that causes them"`

	Changes []string `json:"changes,omitempty" enum:"image,variables,files,command,port,limits,health,other" doc:"How this version differs from the first of earlier_versions"`

	OwnHosts    bool `json:"own_hosts,omitempty" doc:"It is kept to the hoster's own hosts"`
	StopTimeout int  `json:"stop_timeout,omitempty" doc:"Seconds that a replica has to end; missing for the default of 30"`
}

// AppVersion is a version of an app that has worked.
type AppVersion struct {
	Version     int       `json:"version"`
	Image       string    `json:"image"`
	ImageSource string    `json:"image_source,omitempty"`
	Since       time.Time `json:"since,omitzero"`

	Changes []string `json:"changes,omitempty" enum:"image,variables,files,command,port,limits,health,other" doc:"How it differs from the next earlier version; missing if none is kept. other: it was restarted, or its volume was changed"`
}

// VersionList returns the numbers of versions for people, as in "8, 7, 5".
func VersionList(versions []AppVersion) string {
	var numbers []string
	for _, v := range versions {
		numbers = append(numbers, strconv.Itoa(v.Version))
	}
	return strings.Join(numbers, ", ")
}

// FailureText describes the version that failed; now is the version that runs.
func FailureText(f *state.FailedVersion, now int) string {
	return fmt.Sprintf("version %d does not start, so version %d keeps running: %s", f.Version, now, f.Reason)
}

// AppPlace is an app on one host.
type AppPlace struct {
	ID       string       `json:"id"`
	Host     string       `json:"host"`
	HostName string       `json:"host_name,omitempty"`
	Role     string       `json:"role" enum:"back,front"`
	State    string       `json:"state" enum:"waiting,starting,fetching,running,failed,paused,blocked,silent,ending" doc:"waiting: its host has not reported it yet"`
	Reason   string       `json:"reason,omitempty"`
	Version  int          `json:"version,omitempty" doc:"Version of the app that an app host runs"`
	Used     hostapi.Used `json:"used" doc:"What it uses, as its host reports"`
}

// AppDomain is a host name at which visitors reach an app over HTTPS.
type AppDomain struct {
	Name   string `json:"name"`
	State  string `json:"state" enum:"waiting,ready"`
	Reason string `json:"reason,omitempty" doc:"What it waits for, or why its certificate can't be renewed"`
	Record string `json:"record,omitempty" doc:"The DNS record that its owner must set, while it is not there"`
}

// AppLink is a VM or a worker that an app reaches.
type AppLink struct {
	Name    string       `json:"name" doc:"Host name in the app's containers"`
	VM      string       `json:"vm" doc:"Empty for a worker"`
	Worker  string       `json:"worker,omitempty" doc:"Name of the app, if it leads to a worker"`
	Address netip.Addr   `json:"address" doc:"Of the VM. For a worker, the address of the host name in the app's containers"`
	Ports   []uint16     `json:"ports" nullable:"false"`
	From    netip.Prefix `json:"from,omitzero" doc:"Where the app's connections come from, as the VM or worker sees them. For a VM, no other app has these addresses"`
	State   string       `json:"state" enum:"waiting,ready,blocked"`
	Reason  string       `json:"reason,omitempty"`
}
