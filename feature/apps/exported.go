package apps

import (
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// Programs outside this module may use these names. App, Host and Place are not aliases, so that their methods stay internal.

// App is a container image, and how many hosts run it.
type App state.App

// AppDomain is a host name at which visitors reach an app over HTTPS.
type AppDomain = apitypes.AppDomain

// AppLine is a line that an app has written.
type AppLine = apitypes.AppLine

// AppLines is the body of GET /v1/apps/{name}/logs.
type AppLines = apitypes.AppLines

// AppList is the body of GET /v1/apps.
type AppList = apitypes.AppList

// AppPlace is an app on one host.
type AppPlace = apitypes.AppPlace

// AppRequest is the body of PUT /v1/apps/{name}.
type AppRequest = apitypes.AppRequest

// AppStatus is an app, and how it runs now.
type AppStatus = apitypes.AppStatus

// AppVersion is a version of an app that has worked.
type AppVersion = apitypes.AppVersion

// Certificate is a certificate with its key.
type Certificate = state.Certificate

// Domain is a host name of a customer that leads to an app.
type Domain = state.Domain

// Entry is an app of an account on a host.
type Entry = state.Entry

// FailedVersion is a version of an app that did not start, so that the app has gone back to the one before.
type FailedVersion = state.FailedVersion

// Host is a machine that somebody lends to the fleet.
type Host state.Host

// HostList is the body of GET /v1/hosts.
type HostList = apitypes.HostList

// Invitation is the body of POST /v1/hosts: the role, owner and address of a new host.
type Invitation = apitypes.Invitation

// Invited is a token for one machine.
type Invited = apitypes.Invited

// Ledger has what apps have used on one host in one month.
type Ledger = state.Ledger

// ListedHost is a machine that somebody lends to the fleet.
type ListedHost = apitypes.ListedHost

// Place is an app's front or back on a host.
type Place state.Place

// Release is the newest version of an app that has worked.
type Release = state.Release

// Role is what a host does.
type Role = state.Role

// StoredImage is the answer to an upload.
type StoredImage = apitypes.StoredImage

// UsageList is the body of GET /v1/app-usage.
type UsageList = apitypes.UsageList

// UsedThere is what an app of an account has used on a host.
type UsedThere = apitypes.UsedThere

// Web has the settings about host names that all nodes must agree on.
type Web = state.Web
