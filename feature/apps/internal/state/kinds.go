// Package state has what the replicated state stores about apps: the kinds of objects, their types and validation, and Catalog,
// which joins them.
package state

// The kinds of this feature's objects in the replicated state.
const (
	KindHost  = "app_host"     // Host, by its id
	KindKey   = "app_host_key" // HostKey, by the hash of a key in hexadecimal digits
	KindApp   = "app"          // App, by its name
	KindPlace = "app_place"    // Place, by its id
	KindUsage = "app_usage"    // Ledger, by month and host
)

// The kinds of objects about host names.
const (
	KindWeb         = "app_web"         // Web, with the id WebID
	KindDomain      = "app_domain"      // Domain, by its name
	KindCertificate = "app_certificate" // Certificate, by the name that it is for
	WebID           = "fleet"
)

// KindEnded is the kind of the objects with an App that was stopped, by its name. They have no variables.
const KindEnded = "app_ended"

// KindRelease is the kind of the objects that have a Release, by the name of the app.
const KindRelease = "app_release"

// KindVersion is the kind of the objects that have the earlier releases of apps, see VersionID.
const KindVersion = "app_version"

// KindTask is the kind of the objects with an AppTask. A task has the same id as the place in which it runs.
const KindTask = "app_task"

// KindVolume is the kind of the objects with a volume, by the name of the app or by KeptID.
const KindVolume = "app_volume"

// KindLinkKey is the kind of the objects with a LinkKey, see LinkID.
const KindLinkKey = "app_link_key"

// KindQuota is the kind of the objects with a StoredQuota, by account.
const KindQuota = "app_quota"

// One object of KindCreated is written whenever a customer creates an app. No op can require that an object does not exist, so without it,
// two customers could create the same name at a time, and the second one would get the app of the first.
const KindCreated, CreatedID = "app_created", "by_customers"

// AppsFormat is the command format of the first release that knows apps.
const AppsFormat = 5

// LifecycleFormat is the command format of the first release that knows stop timeouts, restarts, ended apps, kept volumes and own hosts.
const LifecycleFormat = 8
